// Package accounts has the people and the programs that may use the admin listener: users with
// roles, keys with scopes, and the sessions of browsers.
//
// Users and keys are in one JSON file, which is replaced as a whole with each change. Without a
// file they are only in memory. Sessions and setup links are always only in memory. Passwords are
// in it as Argon2id hashes, and keys as SHA-256 hashes: a key is random, so a fast hash is enough.
//
// The package checks no passwords: package auth does, with the same protection from guessing as for
// MQTT clients.
package accounts

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/state"
)

// The limits of one broker. Users and keys of tenants count apart, so that they cannot use up those
// of the broker's own operators.
const (
	MaxUsers = 1000
	MaxKeys  = 1000

	MaxOfTenant  = 20   // users of one tenant, and as many keys
	maxOfTenants = 5000 // of all tenants together
)

// Errors of changes.
var (
	ErrUnknown   = errors.New("there is no such user or key")
	ErrExists    = errors.New("the name is taken")
	ErrLastAdmin = errors.New("this is the only admin; create another one first")
	ErrTooMany   = errors.New("there are too many of them; delete one first")
	ErrName      = errors.New("the name cannot be used")
	ErrNotSaved  = errors.New("the accounts cannot be saved")
	ErrSetup     = errors.New("the setup link is no longer valid")
)

// User is somebody who logs in with a password.
type User struct {
	Name    string    `json:"name"`
	Role    Role      `json:"role"`
	Created time.Time `json:"created"`
	Hash    string    `json:"hash"` // as in a password file
	Tenant  string    `json:"tenant,omitempty"`
}

// Key lets a program in.
type Key struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Owner   string    `json:"owner"` // the user who has made it; see ForeignOwner
	Scopes  []Scope   `json:"scopes"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"` // zero: never
	Hash    []byte    `json:"hash"`             // SHA-256 of the secret
	Tenant  string    `json:"tenant,omitempty"`
}

// content is what the file holds.
type content struct {
	Users []User `json:"users"`
	Keys  []Key  `json:"keys"`
}

// Accounts are the accounts of one broker. Any number of goroutines may use them.
type Accounts struct {
	shared   files.Shared
	document *state.Document

	// changing is held while the accounts change, also while the file is written. Nobody waits for
	// that who only asks.
	changing sync.Mutex
	changes  int                   // counts the files written
	changed  func(*auth.Passwords) // gets the users after each change

	mu       sync.Mutex // guards the fields below
	path     string     // of the file
	data     content
	sessions map[tokenHash]*session
	setup    setupLink
	login    loginLink
}

// New returns accounts without any user. changed gets the users of each later change, for package
// auth. shared has the file if all nodes of a cluster share it. Both may be nil.
func New(changed func(*auth.Passwords), shared files.Shared) *Accounts {
	if changed == nil {
		changed = func(*auth.Passwords) {}
	}
	if shared == nil {
		shared = files.Alone{}
	}
	a := &Accounts{sessions: map[tokenHash]*session{}, changed: changed, shared: shared}
	a.document = state.New(shared, a.file, local{a},
		func(text []byte) error { return a.Use(a.file(), text) })
	return a
}

// Users returns all users, by name.
func (a *Accounts) Users() []User {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(slices.Values(a.data.Users),
		func(x, y User) int { return cmp.Compare(x.Name, y.Name) })
}

// User returns a user.
func (a *Accounts) User(name string) (User, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.user(name)
}

// Unchanged reports whether a user still exists, with the same role and password.
func (a *Accounts) Unchanged(u User) bool {
	now, known := a.User(u.Name)
	return known && now.same(u)
}

func (a *Accounts) user(name string) (User, bool) {
	if i := a.data.indexOf(name); i >= 0 {
		return a.data.Users[i], true
	}
	return User{}, false
}

func (c *content) indexOf(name string) int {
	return slices.IndexFunc(c.Users, func(u User) bool { return u.Name == name })
}

// Add adds a user.
func (a *Accounts) Add(name string, role Role, h *auth.Hash) error {
	return a.AddIn("", name, role, h)
}

// AddIn adds a user of a tenant. Names are unique across all tenants.
func (a *Accounts) AddIn(tenant, name string, role Role, h *auth.Hash) error {
	a.changing.Lock()
	defer a.changing.Unlock()
	return a.add(tenant, name, role, h)
}

func (a *Accounts) add(tenant, name string, role Role, h *auth.Hash) error {
	if err := auth.CheckName(name); err != nil {
		return fmt.Errorf("%w: %w", ErrName, err)
	}
	return a.change(func(c *content) error {
		switch {
		case c.indexOf(name) >= 0:
			return ErrExists
		case full(c.Users, tenant, MaxUsers):
			return ErrTooMany
		}
		c.Users = append(c.Users,
			User{Name: name, Role: role, Created: now(), Hash: h.String(), Tenant: tenant})
		return nil
	})
}

// AddFirst adds an admin if there is no user yet, and reports whether it has. Of several nodes
// that do so at once, only one succeeds.
func (a *Accounts) AddFirst(name string, h *auth.Hash) (isAdded bool, _ error) {
	if err := auth.CheckName(name); err != nil {
		return false, fmt.Errorf("%w: %w", ErrName, err)
	}
	a.changing.Lock()
	defer a.changing.Unlock()
	err := a.change(func(c *content) error {
		if len(c.Users) > 0 {
			return ErrExists
		}
		c.Users = []User{{Name: name, Role: Admin, Created: now(), Hash: h.String()}}
		return nil
	})
	if errors.Is(err, ErrExists) {
		return false, nil
	}
	return err == nil, err
}

// SetUp adds an admin for somebody with the token of a setup link, which then ends.
func (a *Accounts) SetUp(token, name string, h *auth.Hash) error {
	return a.SetUpAfter(token, name, h, func() error { return nil })
}

// SetUpAfter is SetUp, but first calls a function while nobody else can use the token. If that
// fails, the token stays valid.
func (a *Accounts) SetUpAfter(token, name string, h *auth.Hash, first func() error) error {
	a.changing.Lock()
	defer a.changing.Unlock()
	if !a.MaySetUp(token) {
		return ErrSetup
	}
	if err := first(); err != nil {
		return err
	}
	err := a.add("", name, Admin, h)
	if err == nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.setup = setupLink{}
	}
	return err
}

// Change changes the role of a user, unless it is empty, and the password, unless h is nil. It ends
// the sessions of the user.
func (a *Accounts) Change(name string, role Role, h *auth.Hash) error {
	return a.ChangeIn("", name, role, h)
}

// ChangeIn is Change for somebody who knows only the users of a tenant, unless that is empty.
func (a *Accounts) ChangeIn(tenant, name string, role Role, h *auth.Hash) error {
	a.changing.Lock()
	defer a.changing.Unlock()
	err := a.change(func(c *content) error {
		i := c.indexOf(name)
		if i < 0 || !Sees(tenant, c.Users[i].Tenant) {
			return ErrUnknown
		}
		had := c.hasAdmin()
		c.Users[i].Role = cmp.Or(role, c.Users[i].Role)
		if h != nil {
			c.Users[i].Hash = h.String()
		}
		return c.checkAdmins(had)
	})
	if err == nil {
		a.endAll(name)
	}
	return err
}

// Delete deletes a user with all keys and sessions.
func (a *Accounts) Delete(name string) error { return a.DeleteIn("", name) }

// DeleteIn is to Delete what ChangeIn is to Change.
func (a *Accounts) DeleteIn(tenant, name string) error {
	a.changing.Lock()
	defer a.changing.Unlock()
	return a.change(func(c *content) error {
		i := c.indexOf(name)
		if i < 0 || !Sees(tenant, c.Users[i].Tenant) {
			return ErrUnknown
		}
		had := c.hasAdmin()
		c.Users = slices.Delete(c.Users, i, i+1)
		c.Keys = slices.DeleteFunc(c.Keys, func(k Key) bool { return k.Owner == name })
		return c.checkAdmins(had)
	})
}

func (c *content) hasAdmin() bool { return slices.ContainsFunc(c.Users, User.ManagesAll) }

// ManagesAll reports whether the user is an admin of the whole broker.
func (u User) ManagesAll() bool { return u.Role == Admin && u.Tenant == "" }

// checkAdmins returns an error if a change has left users, but none that may manage them. had says
// that there was one before: with 'unio admin', operators may begin with any role.
func (c *content) checkAdmins(had bool) error {
	if !had || count(c.Users, "") == 0 || c.hasAdmin() {
		return nil
	}
	return ErrLastAdmin
}

// now returns the time without what JSON would lose.
func now() time.Time { return time.Now().UTC().Truncate(time.Second) }
