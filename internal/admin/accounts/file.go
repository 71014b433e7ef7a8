package accounts

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

// Version 2 has tenants. A release that ignored them would let their operators do everything. A
// file without any keeps version 1.
const fileVersion, withoutTenants format.Version = 2, 1

// Prepare reads a file. use puts its content in force. A file that does not exist has no accounts.
// An empty path stands for memory.
func (a *Accounts) Prepare(path string) (use func(), err error) {
	if text, shared := a.shared.Read(path); shared {
		return a.prepareShared(path, text)
	}
	a.changing.Lock()
	defer a.changing.Unlock()
	c, err := read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	changes := a.changes
	return func() {
		a.changing.Lock()
		defer a.changing.Unlock()
		if !a.setPath(path) && (path == "" || a.changes != changes) {
			return // what is in memory is as new as the file, or newer
		}
		a.use(c)
	}, nil
}

// prepareShared is Prepare for a file that all machines of a cluster share. It does not wait for
// a.changing: who has that waits for the cluster, which may wait until the broker has read its
// files.
func (a *Accounts) prepareShared(path string, text []byte) (use func(), err error) {
	c, err := parse(path, text)
	if err != nil {
		return nil, err
	}
	return func() {
		if a.setPath(path) { // otherwise Use says what has changed
			a.use(c)
		}
	}, nil
}

// setPath sets the path of the file, and reports whether it was another one.
func (a *Accounts) setPath(path string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	other := a.path != path
	a.path = path
	return other
}

func (a *Accounts) file() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.path
}

// read reads a file of accounts. The error of a file that does not exist is fs.ErrNotExist.
func read(path string) (c content, err error) {
	if path == "" {
		return c, fs.ErrNotExist
	}
	text, err := files.Read(path, files.MaxText)
	if errors.Is(err, syscall.ENOTDIR) {
		return c, fs.ErrNotExist // a folder that is wrong is reported when something is written
	}
	if err != nil {
		return c, err
	}
	return parse(path, text)
}

// Check returns what is wrong with the text of a file of accounts.
func Check(path string, text []byte) error {
	_, err := parse(path, text)
	return err
}

func parse(path string, text []byte) (c content, err error) {
	if err := fileVersion.Unmarshal(text, &c); errors.Is(err, format.ErrNewer) {
		return c, fmt.Errorf("%s: %w", path, err)
	} else if err != nil {
		return c, fmt.Errorf("%s is not a file of accounts: %w", path, err)
	}
	for i := range c.Users {
		u := &c.Users[i]
		_, wrongHash := auth.ParseHash(u.Hash)
		_, wrongRole := ParseRole(string(u.Role))
		err := errors.Join(auth.CheckName(u.Name), wrongHash, wrongRole)
		if c.indexOf(u.Name) != i {
			err = ErrExists
		}
		if err != nil {
			return c, fmt.Errorf("%s: user %q: %w", path, u.Name, err)
		}
	}
	return c, nil
}

// change changes the content with f, and saves it. If that fails, nothing has changed. The caller
// holds a.changing.
func (a *Accounts) change(f func(*content) error) error {
	var refused error // by f
	err := a.document.Change(func(text []byte) ([]byte, error) {
		next, err := parse(a.file(), text)
		if err != nil {
			return nil, err
		}
		if refused = f(&next); refused != nil {
			return nil, refused
		}
		return next.text()
	})
	if err != nil && refused == nil {
		err = fmt.Errorf("%w: %w", ErrNotSaved, err)
	}
	return err
}

// local is the state.Local of Accounts: their file, or else memory.
type local struct{ *Accounts }

// Load implements state.Local. It reads the file, so that a change undoes none that was made there.
func (l local) Load() ([]byte, error) {
	c, err := read(l.file())
	if errors.Is(err, fs.ErrNotExist) {
		c = l.copy()
	} else if err != nil {
		return nil, err
	}
	return c.text()
}

// Save implements state.Local.
func (l local) Save(text []byte) error {
	path := l.file()
	if path == "" {
		return nil
	}
	if err := files.Replace(path, text); err != nil {
		return files.Explain(err)
	}
	l.changes++
	return nil
}

func (c *content) text() ([]byte, error) {
	version := fileVersion
	if c.count("") == len(c.Users)+len(c.Keys) {
		version = withoutTenants
	}
	text, err := version.Marshal(c)
	var indented bytes.Buffer
	if err == nil {
		err = json.Indent(&indented, append(text, '\n'), "", "  ")
	}
	return indented.Bytes(), err
}

// Use puts the text of the file in force, after it was changed here or on another node.
// Whoever changes accounts waits for that with a.changing held.
func (a *Accounts) Use(path string, text []byte) error {
	c, err := parse(path, text)
	if err == nil {
		a.use(c)
	}
	return err
}

func (a *Accounts) copy() content {
	a.mu.Lock()
	defer a.mu.Unlock()
	return content{slices.Clone(a.data.Users), slices.Clone(a.data.Keys)}
}

// use puts accounts in force, and ends the sessions of users who have changed. Only one goroutine
// calls it at a time.
func (a *Accounts) use(next content) {
	a.mu.Lock()
	old := a.data
	a.data = next
	for _, was := range old.Users {
		if is, _ := a.user(was.Name); !is.same(was) {
			a.endSessions(was.Name)
		}
	}
	a.mu.Unlock()
	users := make(map[string]*auth.Hash, len(next.Users))
	for _, u := range next.Users {
		if h, err := auth.ParseHash(u.Hash); err == nil {
			users[u.Name] = h
		}
	}
	a.changed(auth.NewPasswords(users))
}

// same reports whether nothing has changed that counts for a login.
func (u User) same(old User) bool {
	return u.Hash == old.Hash && u.Role == old.Role && u.Tenant == old.Tenant
}

// ForeignOwner returns the owner of a key that somebody makes who needs no account, such as root
// over the Unix socket. No account can have such a name. from says how they come.
func ForeignOwner(from, name string) string { return from + ":" + name }

func isForeign(owner string) bool { return strings.Contains(owner, ":") }
