package oidc

import (
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/failover"
	"github.com/uniomq/unio/internal/transport/certs"
)

// Options are what a [Provider] works with. Issuer, ClientID and Roles are necessary.
type Options struct {
	Issuer   string // the URL, exactly as the provider writes it in its tokens
	ClientID string
	Secret   string   // empty for a public client
	CA       []byte   // PEM; nil for the authorities of the operating system
	Scopes   []string // nil: openid, profile and email
	// RoleClaims are the claims that Roles compare; nil: groups and roles. A dot selects a member
	// of an object.
	RoleClaims []string
	Roles      []Role
}

// Role gives a role to those who have a value in one of the claims. Everybody has the value "*".
type Role struct {
	Role  accounts.Role
	Value string
}

// check completes the options.
func (o *Options) check() error {
	u, err := url.Parse(o.Issuer)
	switch {
	case err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" ||
		u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return errors.New("expected the URL of a provider, such as https://id.example.com")
	case o.ClientID == "":
		return errors.New("expected a client id as well")
	case len(o.Roles) == 0:
		return errors.New("expected a role for somebody as well: without one nobody can log in")
	}
	if o.Scopes == nil {
		o.Scopes = []string{"openid", "profile", "email"}
	}
	if !slices.Contains(o.Scopes, "openid") {
		o.Scopes = append([]string{"openid"}, o.Scopes...)
	}
	if o.RoleClaims == nil {
		o.RoleClaims = []string{"groups", "roles"}
	}
	return nil
}

// transport returns what requests to the provider use.
func (o *Options) transport() (*http.Transport, error) {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DialContext = new(failover.Dialer).DialContext
	t.MaxConnsPerHost = maxConnections
	var err error
	if t.TLSClientConfig, err = certs.Trusting(o.CA); err != nil {
		return nil, err
	}
	return t, nil
}

// roleOf returns the highest role for the values of the claims; empty for none.
func (o *Options) roleOf(values []string) accounts.Role {
	best := -1
	for _, r := range o.Roles {
		if r.Value == "*" || slices.Contains(values, r.Value) {
			best = max(best, slices.Index(accounts.Roles, r.Role))
		}
	}
	if best < 0 {
		return ""
	}
	return accounts.Roles[best]
}
