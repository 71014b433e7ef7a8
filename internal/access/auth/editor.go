package auth

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/lib/files"
)

// credentialsPrefix is how SCRAM credentials begin in a credentials file, in the place of a hash;
// see internal/access/auth/scram.
const credentialsPrefix = "$scram-"

// An Editor changes a password file. It keeps the order of the lines. It also keeps every line that
// it does not have to change, even if it does not understand the line.
type Editor struct {
	path  string
	lines []string // each with its line end; the last one may have none

	read fs.FileInfo // It describes the file before OpenEditor read it, and is nil otherwise.
}

// NewEditor returns an Editor for a file without users. Save creates or replaces the file.
func NewEditor(path string) *Editor { return &Editor{path: path} }

// OpenEditor returns an Editor for an existing file.
func OpenEditor(path string) (*Editor, error) {
	before, statErr := os.Stat(path)
	text, err := files.Read(path, files.MaxUsers)
	if err != nil {
		return nil, err
	}
	e := EditText(path, text)
	if statErr == nil && before.Mode().IsRegular() {
		e.read = before
	}
	return e, nil
}

// OpenOrNewEditor returns an Editor for a file that need not exist.
func OpenOrNewEditor(path string) (*Editor, error) {
	e, err := OpenEditor(path)
	if errors.Is(err, fs.ErrNotExist) {
		return NewEditor(path), nil
	}
	return e, err
}

// EditText returns an Editor for the text of a file.
func EditText(path string, text []byte) *Editor {
	e := NewEditor(path)
	e.lines = slices.Collect(strings.Lines(string(text)))
	if bytes.Contains(text, []byte(changePrefix)) {
		e.lines = foldChanges(e.lines)
	}
	return e
}

// Algorithm returns the algorithm for new hashes: see Passwords.Algorithm. Plain text and what else
// is no hash do not count.
func (e *Editor) Algorithm() Algorithm {
	for _, line := range e.lines {
		if _, rest, kind := splitLine(line); kind == lineUser && !strings.HasPrefix(rest, "$7$") {
			if h, err := parseLineHash(rest); err == nil && !h.isReadByMosquitto() {
				return Argon2id
			}
		}
	}
	return PBKDF2
}

// HashOf returns the hash of a user. It is nil if there is no such user, or no readable hash.
func (e *Editor) HashOf(user string) *Hash {
	at := e.find(user, 0)
	if at < 0 {
		return nil
	}
	_, rest, _ := splitLine(e.lines[at])
	h, _ := parseLineHash(rest)
	return h
}

// Names returns the users in the order of their lines, also those without a readable hash.
func (e *Editor) Names() (names []string) {
	for _, line := range e.lines {
		if name, _, kind := splitLine(line); kind == lineUser {
			names = append(names, name)
		}
	}
	return names
}

// Merge appends the lines of another file. They replace the lines of the same users, and all equal
// lines, so that a repetition changes nothing.
func (e *Editor) Merge(other *Editor) {
	identity := func(line string) string {
		if name, _, kind := splitLine(line); kind == lineUser {
			return name + ":"
		}
		return strings.TrimSpace(line)
	}
	replaced := map[string]bool{}
	for _, line := range other.lines {
		replaced[identity(line)] = true
	}
	e.lines = slices.DeleteFunc(e.lines, func(line string) bool { return replaced[identity(line)] })
	e.endLastLine()
	e.lines = append(e.lines, other.lines...)
}

// CheckName returns an error if a user name cannot be in a password file.
func CheckName(name string) error {
	switch {
	case name == "":
		return errors.New("username must not be empty")
	case len(name) > maxName:
		return fmt.Errorf("username must be less than %d characters long", maxName+1)
	case strings.ContainsFunc(name, unicode.IsControl):
		return errors.New("username must not contain control characters")
	case strings.Contains(name, ":"):
		return errors.New("username must not contain the ':' character")
	case strings.HasPrefix(name, "#"):
		return errors.New("username must not begin with '#', which makes the line a comment")
	case strings.TrimSpace(name) != name:
		return errors.New("username must not begin or end with a space")
	}
	return nil
}

// Set gives a user a password, and reports whether the user is new. If the file has several lines
// for the user, Set replaces the first line and removes the others, so that no old password stays
// valid.
func (e *Editor) Set(user string, h fmt.Stringer) (added bool, err error) {
	if err := CheckName(user); err != nil {
		return false, err
	}
	line := user + ":" + h.String() + "\n"
	at := e.find(user, 0)
	if at < 0 {
		e.endLastLine()
		e.lines = append(e.lines, line)
		return true, nil
	}
	e.lines[at] = line
	e.remove(user, at+1)
	return false, nil
}

// AddComment inserts a comment line, made of prefix and text, at the top of the file. It does
// nothing if a line with the prefix exists already. The prefix must begin with #.
func (e *Editor) AddComment(prefix, text string) {
	if !slices.ContainsFunc(e.lines, func(line string) bool {
		return strings.HasPrefix(line, prefix)
	}) {
		e.lines = slices.Insert(e.lines, 0, prefix+text+"\n")
	}
}

// Delete removes a user, and reports whether the user existed.
func (e *Editor) Delete(user string) bool { return e.remove(user, 0) }

// Upgrade hashes the passwords that are in the file as plain text. It returns how many there were.
// It does not change existing hashes, and refuses those that it cannot read. Its error is a
// mistake.Errors; after an error nothing has changed.
func (e *Editor) Upgrade(hash func(password []byte) (*Hash, error)) (int, error) {
	lines := append([]string(nil), e.lines...)
	var mistakes mistake.Errors
	upgraded := 0
	for i, line := range lines {
		user, text, kind := splitLine(line)
		if kind != lineUser {
			continue
		}
		err := CheckName(user)
		switch {
		case err != nil:
		case text == "":
			err = errors.New("the password is missing")
		case strings.HasPrefix(text, credentialsPrefix):
		case looksHashed(text):
			_, err = parseFileHash(text)
		case commonDigest.MatchString(text):
			err = errCommonDigest
		default:
			var h *Hash
			if h, err = hash([]byte(text)); err == nil {
				lines[i] = user + ":" + h.String() + "\n"
				upgraded++
			}
		}
		if err != nil {
			mistakes = append(mistakes, &mistake.Error{File: e.path, Line: i + 1, Msg: err.Error()})
		}
	}
	if len(mistakes) > 0 {
		return 0, mistakes
	}
	e.lines = lines
	return upgraded, nil
}

// find returns the index of the user's first line, starting at index from, or -1.
func (e *Editor) find(user string, from int) int {
	for i := from; i < len(e.lines); i++ {
		if name, _, kind := splitLine(e.lines[i]); kind == lineUser && name == user {
			return i
		}
	}
	return -1
}

// remove removes the user's lines, starting at index from.
func (e *Editor) remove(user string, from int) (removed bool) {
	for i := e.find(user, from); i >= 0; i = e.find(user, i) {
		e.lines = append(e.lines[:i], e.lines[i+1:]...)
		removed = true
	}
	return removed
}

func (e *Editor) endLastLine() {
	if n := len(e.lines); n > 0 && !strings.HasSuffix(e.lines[n-1], "\n") {
		e.lines[n-1] += "\n"
	}
}

// Passwords returns the users of the file as it is now. Its error is a mistake.Errors with the
// mistakes of all lines.
func (e *Editor) Passwords() (*Passwords, error) { return ParsePasswords(e.path, e.Text()) }

// WriteTo writes the file as it is now.
func (e *Editor) WriteTo(w io.Writer) (int64, error) { return e.buffer().WriteTo(w) }

// Save writes the file to its path, like [files.Replace]. Only the owner can read a new file. An
// existing file keeps its owner and its mode where possible, so that the broker can still read it.
// If another program has changed the file since OpenEditor, the error wraps files.ErrChanged.
func (e *Editor) Save() error {
	if e.read == nil {
		return files.Replace(e.path, e.Text())
	}
	if err := files.ReplaceUnchanged(e.path, e.Text(), e.read); err != nil {
		return err
	}
	e.read = nil
	return nil
}

// Text returns the file as it is now.
func (e *Editor) Text() []byte { return e.buffer().Bytes() }

func (e *Editor) buffer() *bytes.Buffer {
	var b bytes.Buffer
	for _, line := range e.lines {
		b.WriteString(line)
	}
	return &b
}
