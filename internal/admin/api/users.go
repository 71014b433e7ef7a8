package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"sort"
	"strconv"
	"strings"
	"syscall"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/lib/files"
)

// FileUser is a user of a password file. Those of dynamic security have a list of their own.
type FileUser struct {
	Name string `json:"name"`
	File string `json:"file"`
}

type fileUsers struct {
	Body struct {
		Items   []FileUser `json:"items"`
		Files   []string   `json:"files" doc:"all password files, also those without users"`
		Console string     `json:"console,omitempty" doc:"the file name for users that the broker stores itself, if a listener takes them"`
		Next    string     `json:"next,omitempty" doc:"the cursor for the next page"`
	}
}

type fileUsersQuery struct {
	Limit  int    `query:"limit" minimum:"1" maximum:"10000" doc:"the number of users; without it, all"`
	Cursor string `query:"cursor" doc:"the value of next from the previous page"`
}

// after returns the place of the cursor: the index of a file, and the last name that was listed.
func (q *fileUsersQuery) after() (file int, name string, err error) {
	number, name, _ := strings.Cut(cmp.Or(q.Cursor, "0"), ":")
	file, err = strconv.Atoi(number)
	if err != nil {
		return 0, "", admin.Invalid("query.cursor", "expected the value of next from a page")
	}
	return file, name, nil
}

type newFileUser struct {
	Body struct {
		File     string `json:"file" doc:"a password_file of the configuration, or (console)"`
		Name     string `json:"name" minLength:"1" maxLength:"65535"`
		Password string `json:"password" minLength:"1" maxLength:"65535"`
	}
}

type fileUserName struct {
	File string `query:"file" required:"true"`
	Name string `query:"name" required:"true"`
}

type userName struct {
	Name string `query:"name" required:"true" maxLength:"65535"`
}

type userPlaces struct{ Body *access.UserPlaces }

// mountUsers adds what is about the users of password files.
func (s *Sources) mountUsers(a *admin.API) {
	const tag, path = "Users", "/users"
	admin.Add(a, accounts.ReadAccess, admin.Describe(http.MethodGet, path, "list-users", tag,
		"List the users of all password files"), s.users)
	admin.Add(a, accounts.WriteAccess, admin.Describe(http.MethodPut, path, "set-user", tag,
		"Add a user to a password file, or change the password. Clients with the old one are "+
			"disconnected"),
		func(ctx context.Context, in *newFileUser) (*struct{}, error) {
			return nil, s.setUser(ctx, in)
		})
	admin.Add(a, accounts.WriteAccess, admin.Describe(http.MethodDelete, path, "delete-user", tag,
		"Delete a user from a password file, and end its sessions and delayed messages"), s.deleteUser)
	admin.Add(a, accounts.ReadAccess, admin.Describe(http.MethodGet, path+"/places", "find-user",
		tag, "Ask the console, the files and the backends which of them have a username"),
		func(ctx context.Context, in *userName) (*userPlaces, error) {
			return &userPlaces{s.Console.FindUser(ctx, s.Config(), in.Name)}, nil
		})
}

func (s *Sources) users(_ context.Context, q *fileUsersQuery) (*fileUsers, error) {
	firstFile, lastName, err := q.after()
	if err != nil {
		return nil, err
	}
	out := &fileUsers{}
	out.Body.Items, out.Body.Files = []FileUser{}, append([]string{}, s.files("password_file")...)
	if s.Console.TakesUsers() {
		out.Body.Console = access.ConsoleFile
	}
	lastFile := firstFile
	for i, file := range append(s.files("password_file"), access.ConsoleFile) {
		if i < firstFile {
			continue
		}
		names, err := s.userNames(file)
		if err != nil {
			return nil, userProblem(err)
		}
		if i == firstFile {
			names = names[sort.SearchStrings(names, lastName+"\x00"):]
		}
		for _, name := range names {
			if q.Limit > 0 && len(out.Body.Items) == q.Limit {
				out.Body.Next = fmt.Sprintf("%d:%s", lastFile, out.Body.Items[q.Limit-1].Name)
				return out, nil
			}
			out.Body.Items, lastFile = append(out.Body.Items, FileUser{name, file}), i
		}
	}
	return out, nil
}

// userNames returns the users of a file, sorted.
func (s *Sources) userNames(file string) ([]string, error) {
	if file == access.ConsoleFile {
		return s.Console.Names(), nil
	}
	users, err := s.Access.CurrentUsers(file)
	if err != nil {
		return nil, err
	}
	return users.Names(), nil
}

func (s *Sources) setUser(ctx context.Context, in *newFileUser) error {
	b := &in.Body
	admin.Note(ctx, slog.String("file", b.File), slog.String("user", b.Name))
	if err := auth.CheckName(b.Name); err != nil {
		return admin.Invalid("body.name", err.Error())
	}
	if err := s.Access.CheckReachable(b.File, b.Name); err != nil {
		return admin.Invalid("body.name", err.Error())
	}
	algorithm := auth.Argon2id
	if b.File == access.ConsoleFile {
		admin.NoteStored(ctx, "this user")
		if err := s.checkConsoleUser(ctx, b.Name); err != nil {
			return err
		}
	} else {
		algorithm = s.Access.AlgorithmOf(b.File)
	}
	if algorithm == auth.PBKDF2 && strings.HasSuffix(b.Password, "\x00") {
		return admin.Invalid("body.password", "expected a password that does not end in NUL")
	}
	from, old := &broker.Client{RemoteAddr: admin.AddressOf(ctx)}, s.Access.HashOf(b.File, b.Name)
	h, err := s.Access.Gate.ReplaceHash(ctx, from, old, algorithm, []byte(b.Password))
	if err != nil {
		return err
	}
	return userProblem(s.ChangeUsers(b.File, func(e *auth.Editor) error {
		added, err := e.Set(b.Name, h)
		admin.Note(ctx, slog.Bool("added", added))
		return err
	}))
}

// checkConsoleUser refuses a user who could not log in, and a new one who would lock out another.
func (s *Sources) checkConsoleUser(ctx context.Context, name string) error {
	if !s.Console.TakesUsers() {
		return admin.NewProblem(http.StatusConflict, "no_listener", access.ErrNoListener.Error())
	}
	isNew := !s.Console.HasUser(name)
	for _, place := range s.Console.FindUser(ctx, s.Config(), name).Places {
		decides := place.Backend == auth.PasswordFileName && place.File != access.ConsoleFile
		if decides || isNew {
			return admin.Invalid("body.name", place.String()+" has this user: change it there")
		}
	}
	return nil
}

// userProblem says why a password file cannot be read or changed.
func userProblem(err error) error {
	conflict := func(code, detail string) error {
		return admin.NewProblem(http.StatusConflict, code, detail)
	}
	mistakes, wrong := errors.AsType[config.Errors](err)
	switch {
	case errors.Is(err, access.ErrLinesStay):
		return conflict("not_writable", err.Error())
	case admin.Disagreement(err) != nil:
		return admin.Disagreement(err)
	case errors.Is(err, access.ErrNoPasswordFile):
		return admin.NotFound("unknown_file", err.Error())
	case wrong:
		return conflict("mistakes", mistakes.Error())
	case errors.Is(err, fs.ErrPermission), errno.Is(err, syscall.EROFS):
		return conflict("not_writable", "the broker may not write the file: "+err.Error()+
			". Move it to the broker's data directory, such as /var/lib/unio, give it to the "+
			"broker's user, and leave a link in its place ('sed -i' replaces such a link with a "+
			"file). Or use 'unio passwd' and 'unio reload'")
	case errno.IsDiskFull(err):
		return conflict("not_writable", "the disk of the file is full: "+err.Error()+
			". Free some space, and repeat the request")
	case errors.Is(err, files.ErrBehindMount), errors.Is(err, access.ErrVolumeHangs):
		return conflict("not_writable", err.Error())
	case errors.Is(err, files.ErrChanged):
		return conflict("not_writable", err.Error()+". Repeat the request")
	case errors.Is(err, fs.ErrNotExist):
		return conflict("no_file", err.Error())
	}
	return err
}
