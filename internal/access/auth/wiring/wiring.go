package wiring

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/scram"
)

// Maker creates backends. It remembers the ones in use.
type Maker struct {
	// KeysSkipped is called with reports about unusable keys in a JWKS. It may be nil.
	KeysSkipped func(string)

	gate   *auth.Gate
	failed func(error) // called with errors of background work; may be nil
	kept   map[[sha256.Size]byte]auth.Backend
}

// NewMaker returns a Maker. gate limits how many hashes are computed at the same time. failed is
// called with errors of background work, such as a failed download of keys. It may be nil.
func NewMaker(gate *auth.Gate, failed func(error)) *Maker {
	return &Maker{gate: gate, failed: failed}
}

// Build holds the backends for one configuration. Only one goroutine may use it. The caller ends it
// with Keep or Discard.
type Build struct {
	maker *Maker
	cfg   *config.Config
	// The keys of made are hashes of the backends' options and files.
	made     map[[sha256.Size]byte]auth.Backend
	wrapped  map[wrapKey]auth.Backend
	mistakes config.Errors
	warnings []config.Warning
}

// wrapKey identifies a backend together with its limits.
type wrapKey struct {
	auth.Backend
	auth.RemoteOptions
}

// Begin starts a Build for a configuration.
func (m *Maker) Begin(cfg *config.Config) *Build {
	return &Build{
		maker: m, cfg: cfg, made: map[[sha256.Size]byte]auth.Backend{},
		wrapped: map[wrapKey]auth.Backend{},
	}
}

// Keep puts the backends into use. The auth.Authenticator closes the ones that are no longer used.
func (b *Build) Keep() { b.maker.kept = b.made }

// Discard closes the backends of this Build that are not in use.
func (b *Build) Discard() {
	for key, backend := range b.made {
		if c, ok := backend.(io.Closer); ok && b.maker.kept[key] == nil {
			_ = c.Close() // the backend was never used, so an error loses nothing
		}
	}
}

// Mistakes returns the mistakes in the options of all listeners that Chain has handled.
func (b *Build) Mistakes() config.Errors { return b.mistakes }

// Warnings returns what may surprise the operator in these options.
func (b *Build) Warnings() []config.Warning { return b.warnings }

// Chain returns the chain of the listener with index i. passwords are the users of its password
// file, or nil.
func (b *Build) Chain(i int, passwords *auth.Passwords) []auth.Backend {
	l := &b.cfg.Listeners[i]
	x := &listener{Build: b, index: i, auth: l.Auth}
	makers := map[string]func(){
		"jwt": x.jwt, "sql": x.sql, "redis": x.redis, "ldap": x.ldap, "http": x.http,
		"scram": x.scram, "user_token": x.userToken,
	}
	x.checkACL(l.Links())
	x.checkPlainText()
	x.checkGoAuth(l.Links())
	chain := []auth.Backend{}
	for _, name := range l.Links() {
		x.backend = nil
		switch name {
		case auth.TransportName:
			x.backend = auth.Transport()
		case auth.PasswordFileName:
			if l.PasswordFile == "" {
				x.wrong("auth_chain", errors.New("expected a password_file for password_file"))
			} else if passwords != nil {
				// If it is nil, the mistake in the file is already reported.
				x.backend = auth.PasswordFile(passwords, b.maker.gate)
			}
		default:
			makers[name]()
		}
		if x.backend != nil {
			chain = append(chain, x.backend)
		}
	}
	return chain
}

// listener creates the chain of one listener.
type listener struct {
	*Build
	index   int
	auth    *config.Auth
	backend auth.Backend // the most recently created backend
}

// wrong records a mistake in an option.
func (x *listener) wrong(option string, err error) {
	at := x.cfg.Origin(option, x.index)
	if at.File == "" {
		at.File = "configuration"
	}
	m := &config.Error{File: at.File, Line: at.Line, Option: option, Msg: err.Error()}
	// Two listeners may share the line.
	if !slices.ContainsFunc(x.mistakes, func(old *config.Error) bool { return *old == *m }) {
		x.mistakes = append(x.mistakes, m)
	}
}

func (x *listener) warn(option, msg string) {
	at := x.cfg.Origin(option, x.index)
	w := (config.Warning{File: at.File, Line: at.Line, Option: option, Msg: msg})
	if !slices.Contains(x.warnings, w) {
		x.warnings = append(x.warnings, w)
	}
}

// use returns the existing backend that was made from the same parts. If there is none, it calls
// make.
func (x *listener) use(
	option string, parts string, make func() (auth.Backend, error),
) auth.Backend {
	key := sha256.Sum256([]byte(parts))
	b := x.made[key]
	if b == nil {
		b = x.maker.kept[key]
	}
	if b == nil {
		var err error
		if b, err = make(); err != nil {
			if about, ok := errors.AsType[*broker.OptionError](err); ok {
				option, err = about.Option, about.Err
			}
			x.wrong(option, err)
			return nil
		}
	}
	x.made[key] = b
	return b
}

// remote is like use, for a backend that asks a server. It wraps the backend in an auth.Remote.
func (x *listener) remote(option, parts string, make func() (auth.Backend, error)) {
	b := x.use(option, parts, make)
	if b == nil {
		return
	}
	key := wrapKey{b, auth.RemoteOptions{
		Timeout: x.auth.Timeout, CacheSize: x.auth.CacheSize, CacheTime: x.auth.CacheTime,
		CacheTimeFailed: x.auth.CacheTimeFailed,
	}}
	if x.wrapped[key] == nil {
		x.wrapped[key] = auth.Remote(b, key.RemoteOptions)
	}
	x.backend = x.wrapped[key]
}

// scram reads the credentials file at each reload, because the backend consists only of its
// contents.
func (x *listener) scram() {
	path := x.auth.SCRAMFile
	if path == "" {
		x.wrong("auth_chain", errors.New("expected an auth_scram_file for scram"))
		return
	}
	f, err := scram.Load(path)
	var mistakes config.Errors
	switch {
	case err == nil:
		x.backend = scram.New(f)
		for _, w := range f.Warnings() {
			x.warn("auth_scram_file", path+": "+w)
		}
	case errors.As(err, &mistakes) && len(mistakes) > 0 && mistakes[0].Line > 0:
		x.mistakes = append(x.mistakes, mistakes...)
	default:
		x.wrong("auth_scram_file", err)
	}
}

// given reports whether a required option of a backend is set. If it is not, given records a
// mistake.
func (x *listener) given(name, option string, there bool) bool {
	if !there {
		x.wrong("auth_chain", fmt.Errorf("expected an %s for %s", option, name))
	}
	return there
}
