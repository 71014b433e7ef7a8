package goauth

import (
	"path/filepath"
	"strings"

	"github.com/uniomq/unio/internal/lib/hasher"
)

// passwordFile is the option for a password file, and its link in auth_chain.
const passwordFile = "password_file"

// aclFormat is the first line of an ACL file that Unio reads as go-auth does.
const aclFormat = "format go-auth"

func (c *converter) files(asked checks) backend {
	b := backend{link: passwordFile}
	passwords, rules := c.pathOption("password_path"), c.pathOption("acl_path")
	var users map[string]int // It stays nil without a password file.
	if passwords != "" {
		f := c.readLines(passwords)
		users = f.convertPasswords(c.hasher("files"))
		if asked.user {
			b.login = []Line{f.line(passwordFile)}
		}
	}
	switch {
	case !asked.acl:
	case rules != "":
		f := c.readLines(rules)
		f.disableUnknownUsers(users)
		f.lines = append([]string{aclFormat}, f.lines...)
		b.rights = []Line{f.line("acl_file")}
	case len(c.names) == 1:
		b.allowsAll = "files_acl_path"
	}
	return b
}

// pathOption returns the name of the option for a file, or "" if there is none. Older releases of
// go-auth have these options without the prefix files_, and newer ones ignore those.
func (c *converter) pathOption(old string) string {
	switch {
	case c.has("files_" + old):
		return "files_" + old
	case !c.has(old):
		return ""
	case c.has("files_password_path") || c.has("files_acl_path"):
		c.fail(old, "no release of go-auth reads both this name and those with files_; rename it "+
			"to auth_opt_files_%s, or delete it", old)
	default:
		c.note(old, "is taken over, although only older releases of go-auth read this option")
	}
	return old
}

// A textFile is a file of go-auth that is being converted. Its lines keep their numbers.
type textFile struct {
	c     *converter
	path  string
	lines []string // without line ends and trailing blanks
}

// readLines reads the file that an option names.
func (c *converter) readLines(option string) *textFile {
	f := &textFile{c: c, path: c.take(option)}
	text, err := c.setup.ReadFile(f.path)
	if err != nil {
		c.fail(option, "%v", err)
	}
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		f.lines = append(f.lines, strings.TrimRight(line, " \t\r\n"))
	}
	return f
}

// line returns the option that names the converted file.
func (f *textFile) line(option string) Line {
	return Line{
		Option: option, Value: filepath.Base(f.path), From: f.path,
		Text: []byte(strings.Join(f.lines, "\n") + "\n"),
	}
}

func (f *textFile) place(i int) Option { return Option{File: f.path, Line: i + 1} }

// disable turns a line that has no effect in go-auth into a comment.
func (f *textFile) disable(i int, reason string, args ...any) {
	if !strings.HasPrefix(f.lines[i], "#") {
		f.lines[i] = "# " + f.lines[i]
		f.c.noteAt(f.place(i), "is now a comment, because "+reason, args...)
	}
}

// convertPasswords keeps the lines by which a user can log in. It returns the index of each user's
// line, also for those who cannot.
func (f *textFile) convertPasswords(h hasher.Hasher) map[string]int {
	users := map[string]int{}
	for i, line := range f.lines {
		if line == "" || line[0] == '#' {
			continue
		}
		user, hash, found := strings.Cut(line, ":")
		if !found || user == "" || strings.Contains(hash, ":") {
			f.disable(i, "go-auth skips a line that is not USER:HASH")
			continue
		}
		if earlier, twice := users[user]; twice {
			f.disable(earlier, "line %d replaces it", i+1)
		}
		users[user] = i
		converted, ok := h.Convert(hash)
		switch {
		case !ok:
			f.disable(i, "%q cannot log in: the hash is not one of the configured hasher", user)
		case strings.TrimSpace(user) != user:
			f.c.failAt(f.place(i), "expected a user name without spaces around it, not %q", user)
		default:
			f.lines[i] = user + ":" + converted
		}
	}
	return users
}

// disableUnknownUsers disables the topic lines of users who are not in the password file. go-auth
// skips them, even if another backend knows the user. Without a password file, users is nil.
func (f *textFile) disableUnknownUsers(users map[string]int) {
	if users == nil {
		return
	}
	known := true
	for i, line := range f.lines {
		words := strings.Fields(line)
		switch {
		case len(words) < 2:
		case words[0] == "user":
			user := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(line), "user"))
			_, known = users[user]
		case words[0] == "topic" && !known:
			f.disable(i, "go-auth skips the topics of a user who is not in its password file")
		}
	}
}
