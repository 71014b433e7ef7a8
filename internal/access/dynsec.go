package access

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/control"
	"github.com/uniomq/unio/internal/access/dynsec"
	"github.com/uniomq/unio/internal/lib/files"
)

// dynamicSecurity is the dynamic security of all listeners. It combines the rules that commands can
// change with those from the other files. It also finds the right file for a client that sends a
// command.
type dynamicSecurity struct {
	log    *slog.Logger
	gate   *auth.Gate
	acl    *acl.Authorizer
	broker *broker.Broker
	shared files.Shared
	dry    bool // only check the files
	// deleted is dynsec.Options.Deleted.
	deleted func(by *broker.Client, usernames []string)

	// passwordSet is dynsec.Options.PasswordSet.
	passwordSet func(user string)
	// listeners holds a map that is never changed after it was stored.
	listeners atomic.Pointer[map[string]*dynsec.Security]

	mu      sync.Mutex // guards the rest; also held while rules are combined
	current *security
	extra   *acl.Rules // of the Console; nil: none
}

func newDynamicSecurity(
	log *slog.Logger, gate *auth.Gate, rules *acl.Authorizer, b *broker.Broker,
	endpoints *control.Endpoints,
) *dynamicSecurity {
	d := &dynamicSecurity{log: log, gate: gate, acl: rules, broker: b}
	d.listeners.Store(&map[string]*dynsec.Security{})
	endpoints.HandleThen(dynsec.Topic, d.handle)
	return d
}

// of returns the Security of a listener, or nil.
func (d *dynamicSecurity) of(listener string) *dynsec.Security {
	return (*d.listeners.Load())[listener]
}

// handle handles a request with commands.
func (d *dynamicSecurity) handle(c *broker.Client, payload []byte) ([]byte, func() error) {
	s := d.of(c.Listener)
	if s == nil {
		return control.NotAvailable(), nil
	}
	return s.Handle(c, payload)
}

// use applies a loaded security.
func (d *dynamicSecurity) use(s *security) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.useRereads()
	d.current = s
	listeners := maps.Clone(s.dynsec)
	d.listeners.Store(&listeners)
	d.acl.Set(s.rules(d.extra))
}

// changed applies the rules after a command has changed them.
func (d *dynamicSecurity) changed() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current != nil {
		d.acl.Set(d.current.rules(d.extra))
	}
	d.broker.RecheckLogins()
}

// clients returns the connected clients of the listeners that use this Security.
func (d *dynamicSecurity) clients(s *dynsec.Security) []*broker.Client {
	return slices.DeleteFunc(d.broker.Clients(), func(c *broker.Client) bool {
		return d.of(c.Listener) != s
	})
}

func (d *dynamicSecurity) disconnect(c *broker.Client, cause error) {
	d.broker.DisconnectClient(c, cause)
}

// An opener opens files of dynamic security, and reads those that all machines of a cluster share.
type opener struct {
	options dynsec.Options
	opened  map[string]*dynsec.Security // by path; at first the files in use
	reread  map[string]bool             // by path: whether the file must be read again
	dynamic *dynamicSecurity            // nil if the files are only checked
	dry     bool                        // a missing file causes a warning and is not created
}

// read returns what is in force of a file that all machines of a cluster share.
func (o *opener) read(path string) (text []byte, ok bool) {
	if o.options.Shared == nil {
		return nil, false
	}
	return o.options.Shared.Read(path)
}

func (o *opener) passwords(path string) (*auth.Passwords, error) {
	if text, ok := o.read(path); ok {
		return auth.ParsePasswords(path, text)
	}
	return auth.LoadPasswords(path)
}

// opener returns an opener that keeps using the files in use.
func (d *dynamicSecurity) opener() *opener {
	if d.dry {
		return &opener{dry: true, options: dynsec.Options{Shared: d.shared, OnlyReads: true}}
	}
	o := &opener{
		options: dynsec.Options{
			Log: d.log, LookupEnv: os.LookupEnv, Gate: d.gate, Shared: d.shared,
		},
		opened: map[string]*dynsec.Security{}, reread: map[string]bool{}, dynamic: d,
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current != nil {
		for _, s := range d.current.dynsec {
			if s != nil {
				o.opened[s.Path()] = s
			}
		}
	}
	for path := range o.opened {
		o.reread[path] = true
	}
	return o
}

// openDynsec returns the Security of a file. It opens the file or reads it again, but only once.
func (s *security) openDynsec(o *opener, from config.DynamicSecurity) (*dynsec.Security, error) {
	sec := o.opened[from.ConfigFile]
	switch {
	case sec != nil && o.reread[from.ConfigFile]:
		r, warnings, err := sec.Reread()
		if err != nil {
			return nil, err
		}
		o.reread[from.ConfigFile] = false
		s.rereads = append(s.rereads, r)
		s.warnings = append(s.warnings, warnings...)
		return sec, nil
	case sec != nil:
		return sec, nil
	}
	options := o.options
	options.Path, options.PasswordInitFile = from.ConfigFile, from.PasswordInitFile
	if o.dry {
		if _, err := os.Stat(options.Path); errors.Is(err, fs.ErrNotExist) {
			s.warnings = append(s.warnings, config.Warning{
				File: options.Path,
				Msg:  "the dynamic security file does not exist; the broker will create it",
			})
			return nil, nil
		}
	}
	if d := o.dynamic; d != nil {
		options.Changed, options.Disconnect, options.Deleted = d.changed, d.disconnect, d.deleted
		options.PasswordSet = d.passwordSet
		options.Clients = func() []*broker.Client { return d.clients(sec) }
	}
	sec, warnings, err := dynsec.Open(options)
	if err != nil {
		return nil, err
	}
	s.warnings = append(s.warnings, warnings...)
	if o.opened == nil {
		o.opened = map[string]*dynsec.Security{}
	}
	o.opened[options.Path] = sec
	return sec, nil
}

// useRereads applies the files that were read again.
func (s *security) useRereads() {
	for _, r := range s.rereads {
		r.Use()
	}
	s.rereads = nil
}

// discard drops the files that were read again, unless use has already applied them.
func (s *security) discard() {
	for _, r := range s.rereads {
		r.Discard()
	}
	s.rereads = nil
}

// rules returns the current rules of all listeners, from the files and from dynamic security. All
// rules of a listener must allow an action, and so must extra, which may be nil.
func (s *security) rules(extra *acl.Rules) acl.Options {
	o := s.acl
	if extra != nil {
		o.Rules = []*acl.Rules{extra}
	}
	o.Listeners = make(map[string][]*acl.Rules, len(s.acl.Listeners))
	for listener, rules := range s.acl.Listeners {
		if d := s.dynsec[listener]; d != nil {
			rules = append(slices.Clip(rules), d.Rules())
		}
		o.Listeners[listener] = slices.Concat(rules, o.Rules)
	}
	return shared(o)
}

// MadeFiles returns the files that the broker has created, which are those of dynamic security. If
// the process changes its user, it must give these files to the new user.
func (a *Access) MadeFiles() []string {
	var files []string
	for _, sec := range a.Dynamic() {
		if sec == nil {
			continue
		}
		for _, f := range sec.Made() {
			if !slices.Contains(files, f) {
				files = append(files, f)
			}
		}
	}
	return files
}

// dynsecBackend is the backend for the clients of dynamic security. It is the first backend in the
// chain of a listener, and no later backend is asked about a client that it knows. If a client is
// disabled, or bound to another client identifier, the rules refuse its connection, too. Therefore
// this also applies to clients that the transport has authenticated.
type dynsecBackend struct{ s *dynsec.Security }

// Name implements auth.Backend.
func (*dynsecBackend) Name() string { return DynamicSecurityName }

// Check implements auth.Backend.
func (b *dynsecBackend) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	if t := r.Client.Transport; t != nil && t.Username != "" {
		return auth.Unknown("the transport names the client"), nil
	}
	return b.s.Check(ctx, r.Client, r.Password)
}

// Foresee implements auth.Foreseer.
func (b *dynsecBackend) Foresee(c *broker.Client) (auth.Answer, bool) {
	if t := c.Transport; t != nil && t.Username != "" {
		return auth.Unknown("the transport names the client"), true
	}
	return b.s.Foresee(c)
}

// Valid implements auth.Validator.
func (b *dynsecBackend) Valid(c *broker.Client, proof any) bool {
	return b.s.Valid(c, proof)
}

// OnDeletedClients sets dynsec.Options.Deleted. It must be called before the start.
func (a *Access) OnDeletedClients(fn func(by *broker.Client, usernames []string)) {
	a.dynamic.deleted = fn
}

// Dynamic returns the current dynamic security of each listener. The value is nil for a listener
// without it.
func (a *Access) Dynamic() map[string]*dynsec.Security { return *a.dynamic.listeners.Load() }

// UnwritableFiles describes each file of dynamic security that could not be written.
func (a *Access) UnwritableFiles() (texts []string) {
	for _, s := range a.Dynamic() {
		if err := s.Unwritable(); err != nil {
			texts = append(texts, s.Path()+" cannot be written, and may lack the last changes of "+
				"dynamic security: "+files.Explain(err).Error())
		}
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}

// Rules returns an Access that knows only the files of a configuration: who exists, and what
// everybody may do. It can explain, but not let anybody in.
func Rules(cfg *config.Config) (*Access, error) {
	options := dynsec.Options{MustExist: true, OnlyReads: true}
	s, err := loadSecurity(cfg, nil, &opener{options: options})
	if err != nil {
		return nil, err
	}
	a := Check(files.Alone{})
	a.Authenticator.Set(s.auth)
	a.dynamic.use(s)
	return a, nil
}

// unasked stands for a backend that needs more than the files of a configuration.
type unasked string

// Name implements auth.Backend.
func (u unasked) Name() string { return string(u) }

// Check implements auth.Backend.
func (u unasked) Check(context.Context, *auth.Request) (auth.Answer, error) {
	return auth.Answer{}, errors.New("it is not asked without a broker")
}

// Foresee implements auth.Foreseer.
func (u unasked) Foresee(c *broker.Client) (auth.Answer, bool) {
	return auth.Unknown("no user name"), u == "ldap" && !c.HasUsername
}

// chainOf returns the backends of a listener, as far as its files are enough for them.
func chainOf(l *config.Listener, passwords *auth.Passwords) []auth.Backend {
	var chain []auth.Backend
	for _, name := range l.Links() {
		switch name {
		case auth.TransportName:
			chain = append(chain, auth.Transport())
		case auth.PasswordFileName:
			if passwords != nil {
				chain = append(chain, auth.PasswordFile(passwords, nil))
			}
		default:
			chain = append(chain, unasked(name))
		}
	}
	return chain
}
