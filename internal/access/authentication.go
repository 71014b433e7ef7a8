// Package access authenticates and authorizes the clients of a server. It combines the passwords,
// backends, bans, rules and dynamic security that a configuration asks for, and replaces them after
// a reload. It also writes the audit log. The individual features are in packages of their own.
package access

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/guard"
	"github.com/uniomq/unio/internal/access/auth/wiring"
	"github.com/uniomq/unio/internal/access/control"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/part"
)

// Access is the part of a server that authenticates and authorizes clients, and reports its
// decisions.
type Access struct {
	Authenticator *auth.Authenticator
	Authorizer    *acl.Authorizer
	Audit         *AuditLog // a separate part, which must be closed before Access
	// Operators authenticates those who log in at an admin listener. See UseOperators.
	Operators *auth.Authenticator
	// Gate computes all password hashes of the server.
	Gate *auth.Gate

	// Tenants must be set before a configuration with tenants is used.
	Tenants auth.Tenants
	// Screen refuses the names that the Console has removed. It may be nil.
	Screen auth.Screen
	// Policies is nil without things: see UsePolicies.
	Policies Policies
	// Reserved reports whether the device services refuse a client's message. It may be nil.
	Reserved func(topic []byte, retain bool) bool
	// Imposed has the bans by operators. Nobody reads it before the broker has started.
	Imposed *guard.List

	log     *slog.Logger
	maker   *wiring.Maker
	guard   *guard.Guard // counts the failed logins of clients
	logins  *guard.Guard // and those of operators, who may have the same names and addresses
	dynamic *dynamicSecurity
	program program
	shared  files.Shared

	loaded  atomic.Pointer[loadedFiles]
	watcher fileWatcher

	outcomes   outcomes
	extra      *auth.Passwords // the users of the Console; nil: none
	takesExtra atomic.Bool     // some listener does
	passwords  passwordFiles

	mu     sync.Mutex           // guards faults
	faults map[string]time.Time // by backend: the time of the last logged error
}

// New returns an Access that refuses all clients until it uses a configuration. Requests to dynamic
// security arrive through endpoints. shared has the files that all nodes of a cluster share.
func New(
	log *slog.Logger, b *broker.Broker, endpoints *control.Endpoints, shared files.Shared,
) *Access {
	gate := auth.NewGate()
	a := &Access{
		log: log, guard: guard.New(guard.Options{}), Authorizer: acl.New(acl.Options{}),
		faults: map[string]time.Time{}, Imposed: guard.NewList(shared), shared: shared, Gate: gate,
		logins: guard.New(guard.Options{}),
	}
	a.passwords.log = log
	a.watcher.turn = make(chan struct{}, 1)
	a.loaded.Store(new(loadedFiles))
	a.maker = wiring.NewMaker(gate, func(err error) { a.fault("background", err) })
	a.maker.KeysSkipped = func(report string) { a.log.Warn(report) }
	a.Authenticator = auth.New(auth.Options{
		Listener: auth.Listener{RefuseAnonymous: true}, Gate: gate,
	})
	a.Operators = auth.New(auth.Options{Listener: auth.Listener{RefuseAnonymous: true}, Gate: gate})
	a.dynamic = newDynamicSecurity(log, gate, a.Authorizer, b, endpoints)
	a.dynamic.shared = shared
	a.dynamic.passwordSet = func(user string) { a.PasswordSet("", user) }
	a.Audit = &AuditLog{log: log, failed: func(err error) { a.fault("audit", err) }}
	return a
}

// Check returns an Access that only checks the files of a configuration, with Prepare. It creates
// no missing files.
func Check(shared files.Shared) *Access {
	b := broker.Make()
	a := New(slog.New(slog.DiscardHandler), b, control.New(b), shared)
	a.dynamic.dry = true
	return a
}

// Prepare implements part.Part.
func (a *Access) Prepare(cfg *config.Config) (part.Prepared, error) {
	if err := a.awaitVolumes(); err != nil {
		return part.Prepared{}, err
	}
	build, loaded := a.maker.Begin(cfg), stampFiles(cfg)
	s, err := loadSecurity(cfg, build, a.dynamic.opener())
	if err != nil {
		return part.Prepared{}, err
	}
	discard := func() {
		s.discard()
		build.Discard()
	}
	use := func() {
		a.Gate.SetMemory(cfg.HashMemory, cfg.MemoryLimit)
		a.use(s, build)
		a.passwords.use(s.users, loaded, a.shared)
		a.loaded.Store(loaded)
		a.checkMounts()
	}
	warnings := append(s.warnings, largeHashes(s.users, cfg.MemoryLimit)...)
	return part.Prepared{Warnings: warnings, Use: use, Discard: discard}, nil
}

// largeHashes warns of password files whose hashes need more than half of memory_limit.
func largeHashes(users map[string]*auth.Passwords, limit int64) (warnings []config.Warning) {
	for path, p := range users {
		if limit > 0 && p != nil && p.Memory() > limit/2 {
			warnings = append(warnings, config.Warning{File: path, Msg: fmt.Sprintf(
				"a password hash needs %d MiB, so a login may take more than memory_limit; set the "+
					"passwords again with 'unio passwd', whose hashes need less", p.Memory()>>20)})
		}
	}
	return warnings
}

// Start implements part.Part.
func (a *Access) Start() error {
	a.watcher.Start(time.Second, a.checkFiles)
	return nil
}

// Close implements part.Part. No clients may log in any more.
func (a *Access) Close(context.Context) error {
	go a.watcher.Stop() // It may be waiting for a volume that hangs, and it writes no file.
	a.Authenticator.Close()
	a.Operators.Close()
	return nil
}

// use applies the new configuration.
func (a *Access) use(s *security, build *wiring.Build) {
	build.Keep()
	s.auth.Guard, s.auth.Decided = a.forClients(), a.decided
	s.auth.Skipped, s.auth.Screen = a.skippedRules, a.Screen
	a.program.ask(&s.auth)
	s.auth.Extra, s.auth.Tenants, s.auth.Policies = a.extra, a.Tenants, a.Policies
	a.takesExtra.Store(s.offerExtra())
	for _, g := range a.guards() {
		s.bans.Banned = func(b guard.Ban) { a.banned(g, b) }
		s.bans.Forgiven = func(b guard.Ban) { a.lifted(g, b, ", because the users have changed") }
		g.Set(s.bans)
	}
	a.Authenticator.Set(s.auth)
	a.dynamic.use(s)
	a.guard.ForgiveExternal()
}

// PasswordSet lifts the bans that the failed logins of a user have led to, after it has got a
// password in dynamic security or in a tenant. tenant is empty for the former.
func (a *Access) PasswordSet(tenant, user string) {
	a.guard.Forgive(tenant, slices.Values([]string{user}))
}

func (a *Access) guards() []*guard.Guard { return []*guard.Guard{a.guard, a.logins} }

func (a *Access) forClients() guard.ForClients {
	return guard.ForClients{Guard: a.guard, List: a.Imposed}
}

// UseOperators replaces the operators. Whoever guesses their passwords is banned from the admin
// listeners, and only there.
func (a *Access) UseOperators(p *auth.Passwords) {
	a.Operators.Set(auth.Options{
		Listener: auth.Listener{Passwords: p, RefuseAnonymous: true}, Guard: a.logins,
		Decided: a.decided,
	})
}

// Denied writes an event to the audit log: what a client may not do, and why.
func (a *Access) Denied(d broker.Access) {
	if !a.Audit.On() {
		return
	}
	attrs := append(describe(d.Client), slog.String("action", d.Action.String()),
		slog.String("topic", string(d.Topic)))
	a.Audit.Write("denied", append(attrs, slog.Any("reason", because{a, d}))...)
}

// because is the reason why a client may not do something. Finding the reason is more expensive
// than the refusal itself. Therefore it is computed only for events that are written.
type because struct {
	access *Access
	denied broker.Access
}

// LogValue implements slog.LogValuer.
func (b because) LogValue() slog.Value { return slog.StringValue(b.access.Why(b.denied).Text) }

// bans returns the options for bans.
func bans(cfg *config.Config) guard.Options {
	b := cfg.Ban
	return guard.Options{
		Attempts: b.Attempts, Window: b.Window, Time: b.Time, Delay: b.Delay, Exempt: b.Exempt,
	}
}

// decided logs a decision about a client, with the errors of the backends.
func (a *Access) decided(c *broker.Client, d *auth.Decision) {
	a.outcomes.add(d)
	for _, s := range d.Said {
		if s.Err != nil {
			a.fault(s.Backend, s.Err)
		}
	}
	if a.log.Enabled(context.Background(), slog.LevelDebug) {
		a.log.Debug(fmt.Sprintf("Authentication of %s: %s (%v).",
			c.ID, d, d.Took.Round(time.Microsecond)))
	}
	if d.Allowed {
		return
	}
	a.hintAtStaleFile(c, d)
	event := "login_failed"
	switch {
	case d.Banned:
		event = "login_banned"
	case d.Failed():
		event = "login_error"
	}
	a.Audit.Write(event, append(describe(c), slog.String("reason", d.String()))...)
}

// skippedRules logs the invalid entries of an ACL that a backend has for a client.
func (a *Access) skippedRules(err error) { a.fault("a backend with ACLs", err) }

// describe returns the attributes of a client for an event.
func describe(c *broker.Client) []slog.Attr {
	attrs := []slog.Attr{
		slog.String("client", c.ID), slog.String("user", c.Username),
		slog.String("listener", c.Listener),
	}
	if c.Tenant != nil {
		attrs = append(attrs, slog.String("tenant", c.Tenant.Name))
	}
	if c.RemoteAddr != nil {
		attrs = append(attrs, slog.String("address", c.RemoteAddr.String()))
	}
	return attrs
}

// faultPause is the shortest time between two log lines about errors of the same backend.
const faultPause = 10 * time.Second

// fault logs an error of a backend, but at most once every faultPause.
func (a *Access) fault(backend string, err error) {
	now := time.Now()
	a.mu.Lock()
	last := a.faults[backend]
	ok := now.Sub(last) >= faultPause
	if ok {
		a.faults[backend] = now
	}
	a.mu.Unlock()
	if ok {
		a.log.Error("Authentication by " + backend + ": " +
			strings.ReplaceAll(err.Error(), "\n", "; "))
	}
}

// banned logs a ban.
func (a *Access) banned(g *guard.Guard, b guard.Ban) {
	until := b.Until.UTC().Format(time.RFC3339)
	a.log.Warn("Banned " + a.banOf(g, b).String() + " until " + until +
		". Its last login failed for " + b.Cause + ".")
	a.Audit.Write("ban", a.describeBan(g, b)...)
}

func (a *Access) describeBan(g *guard.Guard, b guard.Ban) []slog.Attr {
	attrs := []slog.Attr{slog.String("kind", string(b.Kind)), slog.String("user", b.User)}
	if g == a.logins {
		attrs = append(attrs, slog.Bool("admin", true))
	}
	if b.Address.IsValid() {
		attrs = append(attrs, slog.String("address", a.banOf(g, b).Address))
	}
	return append(attrs, slog.Int("attempts", b.Attempts), slog.Time("until", b.Until.UTC()))
}

// A Ban excludes an address, a user name, or a user name at an address, for some time.
type Ban struct {
	Address  string // an IP address or an IPv6 network; empty means every address
	User     string // empty means every user name
	Since    time.Time
	Until    time.Time
	Attempts int    // number of failures that led to the ban
	Cause    string // why the last of them failed
	Admin    bool   // it applies to logins at the admin listeners, and not to clients
}

// String returns what is banned.
func (b Ban) String() string {
	switch {
	case b.Admin:
		b.Admin = false
		return b.String() + " from the admin listener"
	case b.User == "":
		return "address " + b.Address
	case b.Address == "":
		return fmt.Sprintf("user %q", b.User)
	}
	return fmt.Sprintf("user %q at %s", b.User, b.Address)
}

func (a *Access) banOf(g *guard.Guard, b guard.Ban) Ban {
	text := ""
	if b.Address.IsValid() {
		text = b.Address.String()
		if b.Address.IsSingleIP() {
			text = b.Address.Addr().String()
		}
	}
	return Ban{
		Address: text, User: b.User, Since: b.Since, Until: b.Until, Attempts: b.Attempts,
		Cause: b.Cause, Admin: g == a.logins,
	}
}

// Banned reports whether a login of the client would be refused because of a ban. why is empty if
// the ban is because of failed logins.
func (a *Access) Banned(c *broker.Client) (why string, banned bool) {
	login := auth.LoginOf(c)
	return a.forClients().WhyBanned(login), a.forClients().Banned(login)
}

// Bans returns the bans in force. Those that end first come first.
func (a *Access) Bans() []Ban {
	var all []Ban
	for _, g := range a.guards() {
		for _, b := range g.Bans() {
			all = append(all, a.banOf(g, b))
		}
	}
	slices.SortStableFunc(all, func(x, y Ban) int { return x.Until.Compare(y.Until) })
	return all
}

// LiftBan ends the ban of an address, a user name, or both, as Bans returned them. admin is as in
// the Ban. It reports whether there was such a ban.
func (a *Access) LiftBan(address, user string, admin bool) bool {
	g := a.guard
	if admin {
		g = a.logins
	}
	for _, b := range g.Bans() {
		if o := a.banOf(g, b); o.Address == address && o.User == user && g.Lift(b) {
			a.lifted(g, b, "")
			return true
		}
	}
	return false
}

// lifted logs that a ban has ended early. why continues the sentence, and may be empty.
func (a *Access) lifted(g *guard.Guard, b guard.Ban, why string) {
	a.log.Info("The ban of " + a.banOf(g, b).String() + " was lifted" + why + ".")
	a.Audit.Write("ban_lifted", a.describeBan(g, b)...)
}
