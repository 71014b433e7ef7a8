package access

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// passwordFile is a password file in force.
type passwordFile struct {
	passwordFiles
	t    *testing.T
	path string
	hash *auth.Hash
}

// withFile runs a test in virtual time, with a file that has bob and ann.
func withFile(t *testing.T, test func(*passwordFile)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &passwordFile{t: t, path: filepath.Join(t.TempDir(), "passwd")}
		f.log = slog.New(slog.DiscardHandler)
		var err error
		f.hash, err = auth.NewHash(auth.PBKDF2, 101, []byte("secret"))
		f.check(err)
		f.reload(fmt.Sprintf("bob:%s\nann:%[1]s\n", f.hash))
		test(f)
	})
}

// edit makes one change, as the API does.
func (f *passwordFile) edit(change func(*auth.Editor) error) error {
	queued := f.queue(f.path, change)
	f.changeQueued(func(_, _ *auth.Passwords) {})
	return queued.err
}

func (f *passwordFile) adding(user string) func(*auth.Editor) error {
	return func(e *auth.Editor) error {
		_, err := e.Set(user, f.hash)
		return err
	}
}

func (f *passwordFile) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *passwordFile) text() string {
	text, err := os.ReadFile(f.path)
	f.check(err)
	return string(text)
}

func (f *passwordFile) reload(text string) {
	f.check(os.WriteFile(f.path, []byte(text), 0o600))
	loaded := stampFiles(&config.Config{Listeners: []config.Listener{{PasswordFile: f.path}}})
	users, err := auth.LoadPasswords(f.path)
	f.check(err)
	f.use(map[string]*auth.Passwords{f.path: users}, loaded, files.Alone{})
}

// expectLines expects the file to have an ordinary line for each user, and nothing else.
func (f *passwordFile) expectLines(users ...string) {
	f.t.Helper()
	want := ""
	for _, user := range users {
		want += fmt.Sprintf("%s:%s\n", user, f.hash)
	}
	if got := f.text(); got != want {
		f.t.Errorf("the file has\n%s\nwant\n%s", got, want)
	}
}

func TestChangesThatWaitShareOneRewrite(t *testing.T) {
	withFile(t, func(f *passwordFile) {
		var all []*UserChange
		for _, user := range []string{"eve", "a:b", "joe"} {
			all = append(all, f.queue(f.path, f.adding(user)))
		}
		rewrites := 0
		f.changeQueued(func(_, _ *auth.Passwords) { rewrites++ })
		if rewrites != 1 || all[0].err != nil || all[1].err == nil || all[2].err != nil {
			f.t.Errorf("%d rewrites, and %v, %v, %v", rewrites, all[0].err, all[1].err, all[2].err)
		}
		f.expectLines("bob", "ann", "eve", "joe")
		if f.loaded[f.path].check() {
			f.t.Error("the rewritten file counts as stale")
		}
	})
}

func TestALargeFileHasOnlyOrdinaryLinesWhenAChangeIsAnswered(t *testing.T) {
	withFile(t, func(f *passwordFile) {
		comment := strings.Repeat("#", 5<<20) + "\n"
		f.reload(comment + f.text())
		f.check(f.edit(f.adding("eve")))
		f.reload(strings.TrimPrefix(f.text(), comment))
		f.expectLines("bob", "ann", "eve")
		if users := f.users[f.path]; users.HasAppendedChanges() {
			f.t.Error("the change was appended")
		}
	})
}

func TestAppendedChangesAreRewrittenWhenTheFileIsLoaded(t *testing.T) {
	released := string(testenv.ReadFile(t, "auth/testdata/changes-1.txt"))
	withFile(t, func(f *passwordFile) {
		torn := "#unio-change 00000000 00000000 bob:-"
		f.reload(released + torn)
		if got := f.users[f.path].Names(); !slices.Equal(got, []string{"ann", "bob"}) {
			f.t.Errorf("the users are %q", got)
		}
		if text := f.text(); strings.Contains(text, "#") || strings.Count(text, "\n") != 2 {
			f.t.Errorf("the file has\n%s", text)
		}
		if f.loaded[f.path].check() {
			f.t.Error("the rewritten file counts as stale")
		}
	})
}

func TestALaterEditOfAUserWinsOverAnAppendedChange(t *testing.T) {
	released := string(testenv.ReadFile(t, "auth/testdata/changes-1.txt"))
	withFile(t, func(f *passwordFile) {
		changes := released[strings.Index(released, "#unio-change"):]
		f.reload(fmt.Sprintf("old:%s\nbob:%[1]s\n%sann:%[1]s\n", f.hash, changes))
		f.expectLines("old", "bob", "ann")
	})
}
