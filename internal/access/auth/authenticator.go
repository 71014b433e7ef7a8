package auth

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/mqtt"
)

// Listener says how an Authenticator authenticates the clients of a listener. The zero value
// accepts every client.
type Listener struct {
	// Chain holds the backends in the order in which they are asked. If it is nil, the chain is
	// Transport, followed by the password file if Passwords is not nil.
	Chain []Backend
	// Passwords are the users of the listener's password file. They are used only if Chain is nil.
	// nil means that there is no password file.
	Passwords *Passwords
	// RefuseAnonymous is the opposite of allow_anonymous. It refuses clients without a user name
	// that no backend accepts. It also refuses clients with a user name if no backend checks user
	// names, as Mosquitto does: such a name proves nothing.
	RefuseAnonymous bool
	// GoAuth asks the backends as mosquitto-go-auth does: only about clients with a user name and a
	// password, and after a denial the next one, too.
	GoAuth bool
	// DenySpecialChars gives no rights to clients with + or # in their user name or client id.
	DenySpecialChars bool
	// TakesExtra says that the users of Options.Extra may log in.
	TakesExtra bool
	// Tenants says where the clients name their tenant.
	Tenants config.TenantSource
	// TopicPrefix is put before the topics that an Asker is asked about.
	TopicPrefix string
}

// Options configures an Authenticator.
type Options struct {
	Listener                      // for the listeners that are not in Listeners
	Listeners map[string]Listener // by broker.ListenerOptions.Name, for per_listener_settings

	// Extra are users who count as if the password file had them last. nil: none.
	Extra *Passwords

	// Screen may be nil.
	Screen Screen

	// Tenants may be nil if no listener has any.
	Tenants Tenants
	// Policies is nil without things.
	Policies Policies
	// TenantAttributes name a tenant at any listener. Such a login counts only for that tenant.
	TenantAttributes []string
	// Gate limits how many hashes of password files are computed at the same time. If it is nil,
	// New makes one.
	Gate *Gate
	// Guard bans clients that guess passwords. It may be nil.
	Guard Guard
	// Decided is called with each decision, in the goroutine of the connection. It may be nil.
	Decided func(c *broker.Client, d *Decision)
	// Skipped is called with the invalid entries of a client's fetched ACL, at its login and when
	// that ACL changes. It may be nil.
	Skipped func(err error)
}

// An Authenticator authenticates clients with the backends of each listener's chain. Set may be
// called at any time.
type Authenticator struct {
	mu      sync.RWMutex // guards current; use holds it until the generation counts the new user
	current *generation
	gate    *Gate
	closing sync.WaitGroup // the goroutines that wait for replaced generations
}

var (
	_ broker.Authenticator = (*Authenticator)(nil)
	_ broker.Revalidator   = (*Authenticator)(nil)
)

// New returns an Authenticator with these options.
func New(o Options) *Authenticator {
	a := &Authenticator{gate: o.Gate}
	if a.gate == nil {
		a.gate = NewGate()
	}
	a.Set(o)
	return a
}

// Set replaces all options, for the clients that connect from now on. Valid and Recheck report
// which of the connected clients would now be refused. If a backend is no longer in any chain and
// has a method Close, it is closed after the last call that uses it has returned. The Guard
// forgives the users who are new or have another hash.
func (a *Authenticator) Set(o Options) {
	g := newGeneration(o, a.gate)
	g.owner = a
	a.mu.Lock()
	old := a.current
	a.current = g
	a.mu.Unlock()
	if old != nil {
		if g.Guard != nil {
			g.Guard.Forgive("", g.usersChangedSince(old))
		}
		a.closing.Go(func() { old.retire(g) })
	}
}

// ReplacePasswords makes the listeners that use the users old use next instead, and changes nothing
// else. Otherwise it is like Set, and must not be called at the same time.
func (a *Authenticator) ReplacePasswords(old, next *Passwords) {
	g := a.use()
	defer g.users.Done()
	o := g.Options
	o.Listener = o.replace(old, next)
	o.Listeners = make(map[string]Listener, len(g.Listeners))
	for name, l := range g.Listeners {
		o.Listeners[name] = l.replace(old, next)
	}
	a.Set(o)
}

// replace returns l with next instead of old.
func (l Listener) replace(old, next *Passwords) Listener {
	if l.Passwords == old {
		l.Passwords = next
	}
	l.Chain = slices.Clone(l.Chain)
	for i, b := range l.Chain {
		if f, ok := b.(*passwordFile); ok && f.users == old {
			l.Chain[i] = PasswordFile(next, f.gate)
		}
	}
	return l
}

// Close closes all backends. No other method may be called after it. Close waits until the backends
// that Set replaced are closed, too.
func (a *Authenticator) Close() {
	a.mu.Lock()
	old := a.current
	a.current = newGeneration(Options{Listener: Listener{RefuseAnonymous: true}}, a.gate)
	a.mu.Unlock()
	old.retire(nil)
	a.closing.Wait()
}

// use returns the options in force. They stay usable until the caller calls users.Done.
func (a *Authenticator) use() *generation {
	a.mu.RLock()
	defer a.mu.RUnlock()
	a.current.users.Add(1)
	return a.current
}

// Authenticate accepts a client if a backend of the listener's chain accepts it, or if the client
// needs no authentication. Its error is a *Refusal.
func (a *Authenticator) Authenticate(ctx context.Context, c *broker.Client, password []byte) error {
	c.Auth, c.Granted = nil, false
	g := a.use()
	defer g.users.Done()
	login := LoginOf(c)
	guess := c.HasUsername || password != nil
	if guess {
		login.Credential = credential(login.User, password)
	}
	if c.Tenant != nil && a.gate.knows(c) {
		ctx = context.WithValue(ctx, knownTenantKey{}, true)
	}
	return g.judge(ctx, c, login, guess, func() *Decision {
		return g.listenerOf(c).ask(ctx, &Request{c, password})
	})
}

// Valid reports whether a connected client would still be accepted. It does no I/O and does not
// know the password, so it checks only what it can. With a password file, the user must exist and
// must still have the hash that the password matched. After Set, the caller disconnects the clients
// for which Valid returns false.
func (a *Authenticator) Valid(c *broker.Client) bool {
	g := a.use()
	defer g.users.Done()
	l := g.listenerOf(c)
	p := proofOf(c)
	if !p.fits(l) || c.Tenant != nil && (l.Tenants.Kind == "" || !g.Tenants.Active(c.Tenant)) {
		return false
	}
	if g.screen(c, p.backend) != "" {
		return false
	}
	if p.backend == "" {
		return l.needsNone(c) && !l.RefuseAnonymous
	}
	switch b := l.link(p.backend).(type) {
	case nil:
		return false
	case Validator:
		return b.Valid(c, p.value)
	}
	return true
}

// Recheck is like Valid, but for backends that have to ask a server. An error means that the
// backend could not find out.
func (a *Authenticator) Recheck(ctx context.Context, c *broker.Client) (bool, error) {
	g := a.use()
	defer g.users.Done()
	p := proofOf(c)
	if b, ok := g.listenerOf(c).link(p.backend).(Rechecker); ok {
		return b.Recheck(ctx, c, p.value)
	}
	return true, nil
}

// Revalidate checks a client that was accepted before Set but is not connected yet. It combines
// Valid and Recheck. If the backend cannot find out whether the client is still valid, the client
// is refused, as at any login.
func (a *Authenticator) Revalidate(ctx context.Context, c *broker.Client) error {
	valid, err := a.Valid(c), error(nil)
	if valid {
		valid, err = a.Recheck(ctx, c)
	}
	if valid && err == nil {
		return nil
	}
	d := &Decision{}
	d.add(chainName, Denied("its credentials are no longer valid"), err)
	g := a.use()
	defer g.users.Done()
	g.report(c, d)
	return &Refusal{d}
}

// asReason returns the reason code that err is or wraps.
func asReason(err error) (mqtt.ReasonCode, bool) {
	var code mqtt.ReasonCode
	ok := errors.As(err, &code)
	return code, ok
}
