package firstlogin

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// maxPassword is the length of the longest password, in characters, as in the admin API.
const maxPassword = 1000

// A source is a variable of the environment with logins. With the suffix _FILE it names a file.
type source struct {
	variable    string
	maxLogins   int // Each login costs a password hash at each start.
	minPassword int // It counts characters.
}

var (
	userSource     = source{variable: "UNIO_FIRST_USERS", maxLogins: 100, minPassword: 1}
	operatorSource = source{variable: "UNIO_FIRST_OPERATOR", maxLogins: 1, minPassword: 8}
)

// A secret is what a source has.
type secret struct {
	variable string // It is the variable that was set, for messages.
	logins   []login
}

type login struct {
	line           int
	name, password string
}

// furtherLogin matches NAME:PASSWORD after what people write instead of a line break.
var furtherLogin = lazyregexp.New(`(?:[\s,;|]|\\n)[\pL\pN_.@-]+:\S`)

// checkQuotes refuses a quote in a name, which is also where those around a whole secret begin. It
// is only for a secret that is about to be used, so a broker that has its logins keeps starting.
func (s secret) checkQuotes() error {
	for _, l := range s.logins {
		if strings.ContainsAny(l.name, `"'`) {
			return fmt.Errorf("line %d: expected NAME:PASSWORD without quotes around it or in the "+
				"name. Remove them: a list in a Compose file, and --env-file, pass quotes on",
				l.line)
		}
	}
	return nil
}

// read returns no logins if neither variable is set. An error quotes nothing of the secret.
func (s source) read() (secret, error) {
	fileVariable := s.variable + "_FILE"
	text, hasText := os.LookupEnv(s.variable)
	path, hasPath := os.LookupEnv(fileVariable)
	switch {
	case hasText && hasPath:
		return secret{variable: fileVariable},
			fmt.Errorf("expected only one of it and %s", s.variable)
	case hasText:
		logins, err := s.parse(text)
		return secret{s.variable, logins}, err
	case hasPath:
		logins, err := s.readFile(path)
		return secret{fileVariable, logins}, err
	}
	return secret{}, nil
}

func (s source) readFile(path string) ([]login, error) {
	text, err := files.Read(path, files.MaxSecret)
	if pathErr, ok := errors.AsType[*os.PathError](err); ok {
		err = pathErr.Err // The variable may have the secret itself by mistake.
	}
	if err != nil {
		return nil, fmt.Errorf("expected the path of a file to read: %w", err)
	}
	return s.parse(string(text))
}

// parse reads lines of NAME:PASSWORD. As in a password file, # begins a line with a comment.
func (s source) parse(text string) (all []login, _ error) {
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, password, _ := strings.Cut(line, ":")
		l := login{i + 1, strings.TrimSpace(name), strings.TrimSpace(password)}
		if err := s.check(l, all); err != nil {
			return nil, fmt.Errorf("line %d: %w", l.line, err)
		}
		all = append(all, l)
	}
	if len(all) == 0 {
		return nil, errors.New("the secret is empty; expected NAME:PASSWORD")
	}
	return all, nil
}

// check returns what is wrong with a login that follows others.
func (s source) check(l login, earlier []login) error {
	length := utf8.RuneCountInString(l.password)
	_, notAHash := auth.ParseHash(l.password)
	switch {
	case length == 0:
		return errors.New("expected NAME:PASSWORD")
	case !utf8.ValidString(l.name+l.password) || strings.Contains(l.name+l.password, "\x00"):
		return errors.New("expected text in UTF-8")
	case length < s.minPassword || length > maxPassword:
		return fmt.Errorf("expected a password of %d to %d characters", s.minPassword, maxPassword)
	case notAHash == nil:
		return errors.New("expected a password, not its hash")
	case len(earlier) == s.maxLogins:
		return fmt.Errorf("too many logins; the limit is %d", s.maxLogins)
	case slices.ContainsFunc(earlier, func(e login) bool { return e.name == l.name }):
		return errors.New("an earlier line has the same name")
	}
	return auth.CheckName(l.name)
}
