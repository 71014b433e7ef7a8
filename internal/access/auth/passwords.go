package auth

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/terminal"
)

// Passwords are the users of a password file. They do not change, so any number of goroutines may
// use them.
type Passwords struct {
	users    map[string]*Hash
	dummy    *Hash // checked for unknown users; nil if the file has no users
	warnings []mistake.Warning
	// hasChanges says that the file has appended changes: see appended.go.
	hasChanges bool

	sorting sync.Once
	names   []string
}

// LoadPasswords reads a password file. Its error is a mistake.Errors with all mistakes of the file.
// A file that cannot be read is an error, too. It never counts as an empty password file.
func LoadPasswords(path string) (*Passwords, error) {
	text, err := files.Read(path, files.MaxUsers)
	if err != nil {
		msg := "the password file cannot be read: " + err.Error()
		if errors.Is(err, fs.ErrNotExist) {
			msg += "; 'unio passwd -c " + terminal.Quote(path) +
				" USER' creates it with its first user"
		}
		return nil, mistake.Errors{{File: path, Msg: msg}}
	}
	p, err := ParsePasswords(path, text)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && files.ReadableByAll(info) {
		p.warnings = append(p.warnings, mistake.Warning{
			File: path, Msg: "every user on this host can read the password file: chmod o-r",
		})
	}
	return p, nil
}

// NewPasswords returns users that come from no password file. It keeps the map, which must not
// change any more.
func NewPasswords(users map[string]*Hash) *Passwords {
	p := &Passwords{users: users}
	p.chooseDummy()
	return p
}

// Warnings returns what may surprise the operator: lines that have no effect, and a file that every
// user of the machine may read.
func (p *Passwords) Warnings() []mistake.Warning { return p.warnings }

// Names returns the names of all users, in order. The caller must not change them.
func (p *Passwords) Names() []string {
	p.sorting.Do(func() { p.names = slices.Clip(slices.Sorted(maps.Keys(p.users))) })
	return p.names
}

// HashOf returns the hash of a user, or nil. p may be nil.
func (p *Passwords) HashOf(user string) *Hash {
	if p == nil {
		return nil
	}
	return p.users[user]
}

// Len returns the number of users.
func (p *Passwords) Len() int { return len(p.users) }

// Memory returns how many bytes the check of a password needs, at most.
func (p *Passwords) Memory() (bytes int64) {
	for _, h := range p.users {
		bytes = max(bytes, int64(h.memory)<<10)
	}
	return bytes
}

// Algorithm returns the algorithm for new hashes. A file that Mosquitto can read stays so.
func (p *Passwords) Algorithm() Algorithm {
	for _, h := range p.users {
		if !h.isReadByMosquitto() {
			return Argon2id
		}
	}
	return PBKDF2
}

// maxName is the longest user name in MQTT, in bytes.
const maxName = 65535

// ParsePasswords reads the text of a password file. Its error is a mistake.Errors.
func ParsePasswords(path string, text []byte) (*Passwords, error) {
	p := &Passwords{users: map[string]*Hash{}}
	lines := map[string]int{} // the line number of each user
	var mistakes mistake.Errors
	wrong := func(line int, format string, args ...any) {
		mistakes = append(mistakes,
			&mistake.Error{File: path, Line: line, Msg: fmt.Sprintf(format, args...)})
	}
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	var changes []numberedChange
	n := 0
	for line := range strings.Lines(string(text)) {
		if n++; mistakes.Full(path, n) {
			break
		}
		user, rest, kind := splitLine(line)
		switch kind {
		case lineIgnored:
			if c, ok := parseChange(line); ok {
				changes = append(changes, numberedChange{c, n})
			}
			continue
		case lineStray:
			p.warnings = append(p.warnings,
				mistake.Warning{File: path, Line: n, Msg: "ignored: expected USER:HASH"})
			continue
		case lineUser:
		}
		if user == "" || len(user) > maxName {
			wrong(n, "expected a user name of 1 to %d bytes before the colon", maxName)
			continue
		}
		if first, twice := lines[user]; twice {
			wrong(n, "user %q is in line %d already", user, first)
			continue
		}
		lines[user] = n
		h, err := parseLineHash(rest)
		if err != nil {
			wrong(n, "user %q: %v", user, err)
			continue
		}
		p.users[user] = h
	}
	for _, c := range changes {
		if _, err := p.apply(c.change); err != nil {
			wrong(c.number, "user %q: %v", c.user, err)
		}
	}
	if len(mistakes) > 0 {
		return nil, mistakes
	}
	p.chooseDummy()
	return p, nil
}

// parseLineHash parses what follows the user's name in a line.
func parseLineHash(rest string) (*Hash, error) {
	if !colonHash.MatchString(rest) {
		rest, _, _ = strings.Cut(rest, ":") // Other programs may add more fields.
	}
	return parseFileHash(strings.TrimSpace(rest))
}

// lineKind is the kind of a line in a password file.
type lineKind uint8

const (
	lineIgnored lineKind = iota // blank, or a comment
	// lineStray is none of the others. Mosquitto skips such a line without a message.
	lineStray
	lineUser
)

// splitLine splits a line at its first colon. Only a # in the first column begins a comment.
func splitLine(line string) (user, rest string, kind lineKind) {
	if strings.HasPrefix(line, "#") || strings.TrimSpace(line) == "" {
		return "", "", lineIgnored
	}
	user, rest, found := strings.Cut(line, ":")
	if !found {
		return "", "", lineStray
	}
	return strings.TrimSpace(user), strings.TrimSpace(rest), lineUser
}

// chooseDummy makes the hash that is checked for unknown users. It has the parameters that most
// hashes of the file have, so that the response time does not reveal whether a user exists. If a
// file mixes algorithms, the time does reveal which algorithm a user has.
func (p *Passwords) chooseDummy() {
	// Each line of a file has a Scheme of its own, so Schemes are compared by their texts.
	type cost struct {
		params params
		scheme string
	}
	count, most := map[cost]int{}, 0
	var likely *Hash
	for _, h := range p.users {
		c := cost{params: h.params}
		if h.scheme != nil {
			c.params.scheme, c.scheme = nil, h.scheme.text
		}
		count[c]++
		if count[c] > most {
			likely, most = h, count[c]
		}
	}
	if likely == nil {
		return
	}
	p.dummy = likely.decoy()
}

// Verify reports whether the file has a user with this password. It takes as long for an unknown
// user as for a wrong password. A NUL byte in the password has no special meaning.
func (p *Passwords) Verify(user string, password []byte) bool {
	_, ok := p.verify(user, password)
	return ok
}

// verify returns the hash that the password matches.
func (p *Passwords) verify(user string, password []byte) (*Hash, bool) {
	h, known := p.candidate(user)
	if h == nil || !h.Matches(password) || !known {
		return nil, false
	}
	return h, true
}

// candidate returns the hash to check for a user. For an unknown user that is the dummy.
func (p *Passwords) candidate(user string) (h *Hash, known bool) {
	if h, known = p.users[user]; !known {
		h = p.dummy
	}
	return h, known
}
