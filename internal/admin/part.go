package admin

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/host"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/transport"
)

// Part is the part of a server that listens for operators.
type Part struct {
	*API
	accounts  *accounts.Accounts
	listening *transport.Listening
	// linkHost is the first name of admin_host. It is nil if there is none.
	linkHost atomic.Pointer[string]
}

// NewPart returns a part whose API has only the operations about accounts. failed is called with
// the error of a listener that stopped before Close. A caller that only calls Prepare may leave all
// arguments empty.
func NewPart(o Options, b *broker.Broker, failed func(error)) *Part {
	if o.Accounts == nil {
		o.Accounts = accounts.New(nil, nil)
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	p := &Part{API: New(o), accounts: o.Accounts}
	p.API.site = func() string {
		at, _ := p.site()
		return at
	}
	p.listening = transport.New(transport.Options{
		Log: o.Log, Broker: b, Failed: failed, Network: o.Network,
		Admin: func(l config.Listener) transport.HTTPServer { return p.Server(l) },
	})
	return p
}

// Prepare implements part.Part. It reads the file of accounts, and the files of TLS.
func (p *Part) Prepare(cfg *config.Config) (part.Prepared, error) {
	use, warnings, err := p.prepare(cfg)
	if err != nil {
		return part.Prepared{}, err
	}
	prepared, err := p.listening.Prepare(cfg.ForAdmin())
	if err != nil {
		return part.Prepared{}, err
	}
	prepared.Warnings = append(warnings, prepared.Warnings...)
	useListening := prepared.Use
	prepared.Use = func() {
		use()
		useListening()
	}
	return prepared, nil
}

// prepare reads what does not concern the sockets.
func (p *Part) prepare(cfg *config.Config) (use func(), warnings []config.Warning, err error) {
	c := configured{cfg: cfg}
	useAccounts, err := p.accounts.Prepare(cfg.AccountsFile())
	if err != nil {
		c.wrong("admin_file", err)
	}
	c.checkRights("admin_file", cfg.AccountsFile())
	c.checkListeners()
	if proxy := cfg.Admin.Proxy; len(proxy.Admins) > 0 && proxy.Header == "" {
		c.warn("admin_proxy_admin", "has no effect without admin_proxy_auth")
	}
	old := p.settings.Load().Provider
	provider := c.provider(old, p.o.Log)
	if len(c.mistakes) > 0 {
		return nil, nil, c.mistakes
	}
	return func() {
		useAccounts()
		p.linkHost.Store(firstName(cfg.Admin.Hosts))
		p.Use(Settings{
			Hosts: append(host.Names(), cfg.Admin.Hosts...), Locked: cfg.Admin.SettingsLocked,
			FrameAncestors: cfg.Admin.FrameAncestors, Provider: provider,
			Proxy: cfg.Admin.Proxy, Volatile: cfg.AccountsFile() == "",
			HasNoStore: !cfg.Persistence, MemoryLimit: cfg.MemoryLimit,
		})
		if old != nil && (provider == nil || provider.Provider != old.Provider) {
			p.accounts.EndGuests() // the new provider or its roles may not let them in
			old.Close()
		}
	}, c.warnings, nil
}

// Open opens the sockets. Clients wait until Start.
func (p *Part) Open(cfg *config.Config, keyLog io.Writer) error {
	use, warnings, err := p.prepare(cfg)
	if err != nil {
		return err
	}
	for _, w := range warnings {
		p.o.Log.Warn(w.String())
	}
	use()
	return p.listening.Open(cfg.ForAdmin(), nil, keyLog)
}

// Start implements part.Part.
func (p *Part) Start() error { return p.listening.Start() }

// Close implements part.Part.
func (p *Part) Close(ctx context.Context) error {
	p.API.Close()
	if provider := p.settings.Load().Provider; provider != nil {
		provider.Close()
	}
	defer p.renewing.Wait() // after the last request
	return p.listening.Close(ctx)
}

// CertificateEnds is as for [listening.Listening].
func (p *Part) CertificateEnds(fn func(listener string, end time.Time)) {
	p.listening.CertificateEnds(fn)
}

// TPMFailures is as for [transport.Listening].
func (p *Part) TPMFailures(fn func(listener string, err error)) { p.listening.TPMFailures(fn) }

// Unloaded describes the admin listeners whose new TLS files are broken.
func (p *Part) Unloaded() []string { return p.listening.Unloaded() }

// SkippedKeys reports the keys of the identity provider that cannot be used.
func (p *Part) SkippedKeys() []string {
	if provider := p.settings.Load().Provider; provider != nil && provider.SkippedKeys() != "" {
		return []string{provider.SkippedKeys()}
	}
	return nil
}

// SetupLink returns a link with which somebody on this machine makes the first operator. It is
// empty if there are operators, or if browsers on this machine reach no port by a loopback address.
func (p *Part) SetupLink() string {
	nobody := func() bool { return len(p.accounts.Users()) == 0 }
	if !nobody() {
		return ""
	}
	at, isLocal := p.site()
	if !isLocal {
		return ""
	}
	return setupLink(at, p.accounts.Setup("", nobody))
}

// ConsoleURL returns where browsers reach the console, or "".
func (p *Part) ConsoleURL() string { return p.API.site() }

// setupLink returns the link to the page of the console that makes the first operator. Browsers do
// not send the part after #, so the token is in no log of a proxy.
func setupLink(site, token string) string { return site + "/#/setup/" + token }

// site returns the URL at which browsers reach the broker. It prefers one for this machine, and
// reports whether it has found that. The URL is empty if no port is open for operators.
func (p *Part) site() (at string, isLocal bool) {
	open := map[int]bool{} // an optional listener may be missing
	for _, a := range p.listening.Addrs() {
		if tcp, ok := a.(*net.TCPAddr); ok {
			open[tcp.Port] = true
		}
	}
	for _, l := range p.listening.Listeners() {
		if !open[int(l.Port)] {
			continue
		}
		host, scheme := l.Address, "http"
		if l.TLS.On() {
			scheme = "https"
		}
		ip := net.ParseIP(host)
		switch {
		case ip.IsUnspecified() && l.TLS.On():
			host = p.hostOnNetwork()
		case ip.IsUnspecified(): // Without TLS, no link may send a secret over the network.
			host = "localhost"
		}
		at = scheme + "://" + net.JoinHostPort(host, strconv.Itoa(int(l.Port)))
		if host == "localhost" || ip.IsLoopback() || ip.IsUnspecified() {
			return at, true
		}
	}
	return at, false
}

// hostOnNetwork returns the name or address by which browsers on other hosts come.
func (p *Part) hostOnNetwork() string {
	if name := p.linkHost.Load(); name != nil {
		return *name
	}
	return host.Preferred()
}

// firstName returns the first host that is no pattern of a certificate, or nil.
func firstName(hosts []string) *string {
	for _, name := range hosts {
		if !strings.Contains(name, "*") {
			return &name
		}
	}
	return nil
}
