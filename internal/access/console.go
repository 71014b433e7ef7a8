package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/devicelines"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/part"
)

const (
	// Document is the name of the text with the users and rules that operators have made.
	Document = "access"
	// ConsoleFile stands for it where users and rules have a file name.
	ConsoleFile = "(console)"
)

// The errors of changes.
var (
	ErrChanged    = errors.New("somebody else has changed the rules: copy your text, and reload")
	ErrUserExists = errors.New("a user with this name exists")
	ErrNoUser     = errors.New("there is no user with this name")
	ErrLinesStay  = errors.New("the login is deleted, but not the device's lines")
	ErrRulesFull  = errors.New("the console's rules are full. For many devices, one rule does: " +
		"allow read,write topic=%u/#")
	ErrOldNodes = errors.New("some nodes of the cluster run release 0.6.0, which would accept " +
		"the certificate after its removal: upgrade all nodes first")
	ErrNoListener = errors.New("no listener takes users from the console: the listeners have " +
		"several password files, or only other authentication")
)

// Console is the part of a server with the users and rules that operators have made.
type Console struct {
	// Level returns the level of the cluster, and 0 for a single broker.
	Level func() int

	review   *Review
	alone    func(func() error) error
	document *state.Document
	current  atomic.Pointer[managed]
	devices  atomic.Pointer[map[string]bool] // These have lines in the current rules.
	names    atomic.Pointer[knownNames]
	explain  bool // explain_to_client

	// editingFiles is held while a device is added or removed, which takes several steps.
	editingFiles sync.Mutex
	isStarted    atomic.Bool
	yielding     sync.WaitGroup
}

// managed is the content of the Document.
type managed struct {
	Users string `json:"users"` // This is the text of a password file.
	Rules string `json:"rules"` // This is the text of a rules file.
	// Removed has the names that have had a user, and have none now. It is sorted.
	Removed []string `json:"removed,omitempty"`
	// Keys has the SHA-256 of the public key of each user with a certificate. The entry stays with
	// an empty value when the certificate ends, so that no later user of the name revives it.
	Keys map[string]string `json:"keys,omitempty"`
	// SpentSecrets names the secrets of first logins that must not be used any more.
	SpentSecrets []string `json:"spent_secrets,omitempty"`
}

var managedJSON = state.JSON[managed]{Version: format.Console}

// NewConsole returns a Console. alone calls a function while no reload runs.
func NewConsole(r *Review, alone func(func() error) error) *Console {
	c := &Console{Level: func() int { return 0 }, review: r, alone: alone}
	c.names.Store(new(knownNames))
	local := state.Value{Store: r.broker.Store, Table: format.ConsoleTable, Key: Document}
	c.document = state.New(r.access.shared, state.Named(Document), local, c.Use)
	r.usersChanged = c.yieldToFiles
	return c
}

// Prepare implements part.Part. A node begins with its copy of the Document, because other nodes
// pass clients on before Start.
func (c *Console) Prepare(cfg *config.Config) (p part.Prepared, err error) {
	use := func() {}
	if c.current.Load() == nil {
		text, _ := c.review.access.shared.Read(Document)
		use, err = c.compile(text)
	}
	return part.Prepared{Use: func() {
		c.explain = cfg.ExplainToClient
		use()
	}}, err
}

// Load puts the Document of a single broker in force. Stored wills need it before Start.
func (c *Console) Load() error {
	_, err := c.load()
	return err
}

func (c *Console) load() (text []byte, _ error) {
	err := c.alone(func() (err error) {
		if c.document.Shared() {
			return nil
		}
		if text, err = c.document.Read(); err != nil || len(text) == 0 {
			return err
		}
		use, err := c.compile(text)
		if err == nil {
			use()
		}
		return err
	})
	return text, err
}

// Start implements part.Part.
func (c *Console) Start() error {
	text, err := c.load()
	if err == nil && len(text) > 0 { // the broker may have been alone before
		if err := c.document.Share(); err != nil {
			c.review.log.Warn("Other nodes lack the console's users and rules: " + err.Error())
		}
	}
	if err != nil {
		return err
	}
	c.isStarted.Store(true)
	return c.alone(func() error {
		c.yieldToFiles()
		return nil
	})
}

// Close implements part.Part.
func (c *Console) Close(context.Context) error {
	c.yielding.Wait()
	return nil
}

// Use puts another Document in force, and checks the connected clients again.
func (c *Console) Use(text []byte) error {
	use, err := c.compile(text)
	if err != nil {
		return err
	}
	return c.alone(func() error {
		before := c.Rules()
		if use(); c.Rules() == before {
			c.review.Users(c.explain)
		} else {
			c.review.Rules(c.explain)
		}
		return nil
	})
}

// compile returns the function that puts a Document in force.
func (c *Console) compile(text []byte) (use func(), _ error) {
	m, damaged := managedJSON.Decode(text)
	rules, _, wrong := compileRules(m.Rules)
	users, err := auth.ParsePasswords(ConsoleFile, []byte(m.Users))
	if err = cmp.Or(damaged, wrong, err); err != nil {
		return nil, fmt.Errorf("the users and rules that operators created: %w", err)
	}
	names := &knownNames{passwords: users, removed: m.Removed, keys: m.Keys}
	if users.Len() == 0 {
		users = nil
	}
	devices := devicelines.Names(m.Rules)
	return func() {
		c.devices.Store(&devices)
		c.names.Store(names)
		a := c.review.access
		a.extra = users
		a.Authenticator.SetExtra(users)
		if old := c.current.Swap(m); old != nil && old.Rules == m.Rules {
			return // sessions refer to their limits
		}
		a.dynamic.mu.Lock()
		defer a.dynamic.mu.Unlock()
		a.dynamic.extra = rules
		a.Authorizer.Set(a.dynamic.current.rules(rules))
	}, nil
}

// compileRules returns no rules for an empty text. An empty rules file would deny everything.
func compileRules(text string) (*acl.Rules, []config.Warning, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil, nil
	}
	f, err := acl.ParseRules(ConsoleFile, []byte(text))
	if err != nil {
		return nil, nil, err
	}
	return f.Compile(), f.Warnings(), nil
}

// offerExtra marks the listeners that take the users of the Console, and reports whether there are
// any: those with the only password file or, if there is none, those without authentication.
// Several files keep users apart, and so does a backend.
func (s *security) offerExtra() (some bool) {
	for name, l := range s.auth.Listeners {
		switch len(s.users) {
		case 0:
			l.TakesExtra = len(l.Chain) == 1 && l.Chain[0].Name() == auth.TransportName
		case 1:
			l.TakesExtra = slices.ContainsFunc(l.Chain,
				func(b auth.Backend) bool { return b.Name() == auth.PasswordFileName })
		}
		s.auth.Listeners[name], some = l, some || l.TakesExtra
	}
	return some
}

// TakesUsers reports whether the users count at some listener.
func (c *Console) TakesUsers() bool { return c.review.access.takesExtra.Load() }

// Users returns the users that have passwords, as a password file.
func (c *Console) Users() string { return c.current.Load().Users }

// AllUsers returns the users of the Console, and those of each password file that is in force.
func (c *Console) AllUsers() ([]*auth.Passwords, error) {
	own, err := auth.ParsePasswords(ConsoleFile, []byte(c.Users()))
	return append(slices.Collect(maps.Values(c.review.access.passwords.all())), own), err
}

// Rules returns the rules as a rules file.
func (c *Console) Rules() string { return c.current.Load().Rules }

// Export returns both files, by name, unless they are empty.
func (c *Console) Export() (map[string]string, error) {
	all := map[string]string{"passwd": c.Users(), "rules": c.Rules()}
	maps.DeleteFunc(all, func(_, text string) bool { return strings.TrimSpace(text) == "" })
	return all, nil
}

// Draft returns an Authorizer that decides as if the rules were replaced by a text.
func (c *Console) Draft(text string) (*acl.Authorizer, []config.Warning, error) {
	rules, warnings, err := compileRules(text)
	d := c.review.access.dynamic
	d.mu.Lock()
	defer d.mu.Unlock()
	return acl.New(d.current.rules(rules)), warnings, err
}

// SetRules replaces the rules, unless they differ from previous, which may be nil. The error about
// a mistake is a config.Errors.
func (c *Console) SetRules(text string, previous *string) error {
	if _, _, err := compileRules(text); err != nil {
		return err
	}
	return c.edit(func(m *managed) error {
		if previous != nil && *previous != m.Rules {
			return ErrChanged
		}
		m.Rules = text
		return nil
	})
}

// ChangeUsers is Access.ChangeUsers for the users of the Console.
func (c *Console) ChangeUsers(change func(*auth.Editor) error) error {
	return c.edit(func(m *managed) error { return m.changeUsers(change) })
}

func (m *managed) changeUsers(change func(*auth.Editor) error) error {
	e := auth.EditText(ConsoleFile, []byte(m.Users))
	if err := change(e); err != nil {
		return err
	}
	m.Users = string(e.Text())
	_, err := e.Passwords()
	return err
}

func (c *Console) edit(change func(*managed) error) error {
	hasOldNodes := c.hasOldNodes()
	return state.Edit(c.document, managedJSON, func(m *managed) error {
		if err := change(m); err != nil {
			return err
		}
		return c.settleNames(m, hasOldNodes)
	})
}
