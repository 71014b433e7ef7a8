package admin

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"reflect"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/oidc"
	"github.com/uniomq/unio/internal/lib/files"
)

// Provider is the identity provider of the configuration.
type Provider struct {
	*oidc.Provider
	Label       string
	RedirectURL string // empty: the name under which the browser has reached the broker

	options oidc.Options
}

// configured reads what a configuration says about the identity provider.
type configured struct {
	cfg      *config.Config
	mistakes config.Errors
	warnings []config.Warning
}

// provider returns the identity provider; nil for none. old is the one in use: it stays if only the
// label or the redirect URL change.
func (c *configured) provider(old *Provider, log *slog.Logger) *Provider {
	o := &c.cfg.Admin.OIDC
	if o.Issuer == "" {
		for _, other := range config.Options() {
			given := c.cfg.Origin(other.Name, -1).File != ""
			if given && strings.HasPrefix(other.Name, "admin_oidc_") {
				c.warn(other.Name, "has no effect without admin_oidc_issuer")
			}
		}
		return nil
	}
	p := &Provider{
		Label: cmp.Or(o.Label, "Single sign-on"), RedirectURL: o.RedirectURL,
		options: oidc.Options{
			Issuer: o.Issuer, ClientID: o.ClientID, Scopes: o.Scopes, RoleClaims: o.RoleClaims,
			CA: c.file("admin_oidc_cafile", o.CAFile),
		},
	}
	secret := c.file("admin_oidc_client_secret_file", o.SecretFile)
	p.options.Secret = strings.TrimRight(string(secret), "\r\n")
	for _, r := range o.Roles {
		p.options.Roles = append(p.options.Roles,
			oidc.Role{Role: accounts.Role(r.Role), Value: r.Value})
	}
	c.checkURLs(o)
	if old != nil && reflect.DeepEqual(old.options, p.options) {
		p.Provider = old.Provider
		return p
	}
	var err error
	if p.Provider, err = oidc.New(p.options, log); err != nil {
		c.wrong("admin_oidc_issuer", err)
	}
	return p
}

// checkURLs finds a redirect URL that leads elsewhere, and secrets that others can read.
func (c *configured) checkURLs(o *config.OIDC) {
	if o.RedirectURL != "" {
		u, err := url.Parse(o.RedirectURL)
		if err != nil || u.Host == "" || !strings.HasSuffix(u.Path, callbackPath) {
			c.wrong("admin_oidc_redirect_url", fmt.Errorf("expected https://HOST%s", callbackPath))
		}
	}
	c.checkRights("admin_oidc_client_secret_file", o.SecretFile)
	u, err := url.Parse(o.Issuer)
	if err != nil || u.Scheme != "http" {
		return
	}
	ip := net.ParseIP(u.Hostname())
	if u.Hostname() != "localhost" && (ip == nil || !ip.IsLoopback()) {
		c.warn("admin_oidc_issuer", "the broker contacts "+u.Host+
			" without TLS: others on the network can log in as anyone")
	}
}

// checkRights warns about a secret that every user can read.
func (c *configured) checkRights(option, path string) {
	if info, err := os.Stat(path); path != "" && err == nil && files.ReadableByAll(info) {
		c.warn(option, "every user on this host can read "+path+": chmod o-r "+path)
	}
}

// checkListeners warns about listeners that others can listen to.
func (c *configured) checkListeners() {
	for i, l := range c.cfg.Admin.Listeners {
		ip := net.ParseIP(l.Address)
		if l.Port == 0 || l.TLS.On() || l.Address == "localhost" || ip != nil && ip.IsLoopback() {
			continue
		}
		at := c.cfg.ForAdmin().Origin("admin_listener", i)
		c.warnings = append(c.warnings, config.Warning{
			File: at.File, Line: at.Line, Option: "admin_listener",
			Msg: "passwords and keys cross the network unencrypted: add certfile and keyfile " +
				"below this line",
		})
	}
}

// file returns the content of a file; nil if none is named, and after a mistake.
func (c *configured) file(option, path string) []byte {
	if path == "" {
		return nil
	}
	text, err := files.Read(path, files.MaxSecret)
	if err == nil && len(text) == 0 {
		err = fmt.Errorf("expected a file of 1 to %d bytes", files.MaxSecret)
	}
	if err != nil {
		c.wrong(option, err)
	}
	return text
}

func (c *configured) wrong(option string, err error) {
	at := c.cfg.Origin(option, -1)
	c.mistakes = c.mistakes.Add(err, cmp.Or(at.File, "configuration"), at.Line, option)
}

func (c *configured) warn(option, text string) {
	at := c.cfg.Origin(option, -1)
	c.warnings = append(c.warnings,
		config.Warning{File: at.File, Line: at.Line, Option: option, Msg: text})
}
