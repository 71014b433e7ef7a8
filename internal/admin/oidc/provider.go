package oidc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// When the provider is asked again for its description: after refresh, and after a failure not
// before pause is over.
const (
	refresh = time.Hour
	pause   = 5 * time.Second
)

// Provider is an identity provider. Any number of goroutines may use it.
type Provider struct {
	o       Options
	network *network
	client  *http.Client
	keys    *keyFilter

	known atomic.Pointer[description] // nil until the provider has answered
	turn  chan struct{}               // full while somebody asks, who owns the fields below
	asked time.Time
	err   error // of the last request
}

// description is what the provider says about itself.
type description struct {
	*gooidc.Provider
	at       time.Time
	verifier *gooidc.IDTokenVerifier
	oauth    *oauth2.Config
}

// New returns a provider. It does not ask the provider for anything.
func New(o Options, log *slog.Logger) (*Provider, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	base, err := o.transport()
	if err != nil {
		return nil, err
	}
	n := newNetwork(base)
	return &Provider{
		o: o, network: n, client: n.client(), turn: make(chan struct{}, 1),
		keys: &keyFilter{network: n, log: log},
	}, nil
}

// Close ends all requests to the provider, and waits for them. After it each login fails.
func (p *Provider) Close() { p.network.close() }

// describe returns the provider's description of itself. It asks the provider, if that has to be.
func (p *Provider) describe(ctx context.Context) (*description, error) {
	if d := p.known.Load(); d != nil && time.Since(d.at) < refresh {
		return d, nil
	}
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	d := p.known.Load()
	if d != nil && time.Since(d.at) < refresh {
		return d, nil // somebody else has asked meanwhile
	}
	if p.err == nil || time.Since(p.asked) >= pause {
		// the answer is for all, so it does not end with the one who waits for it
		p.err = p.discover(context.WithoutCancel(ctx))
		p.asked = time.Now()
	}
	if d := p.known.Load(); d != nil {
		return d, nil // perhaps an old one, which is better than none
	}
	return nil, p.err
}

func (p *Provider) discover(ctx context.Context) error {
	found, err := gooidc.NewProvider(gooidc.ClientContext(ctx, p.client), p.o.Issuer)
	if err != nil {
		return fmt.Errorf("fetch the provider's discovery document: %w", err)
	}
	var more struct {
		Methods []string `json:"token_endpoint_auth_methods_supported"`
	}
	if err := found.Claims(&more); err != nil {
		return err
	}
	endpoint := found.Endpoint()
	if endpoint.AuthURL == "" || endpoint.TokenURL == "" {
		return errors.New("the provider's discovery document has no login endpoints")
	}
	endpoint.AuthStyle = authStyle(p.o.Secret != "", more.Methods)
	keyClient := p.network.client()
	keyClient.Transport = p.keys
	p.known.Store(&description{
		Provider: found, at: time.Now(),
		verifier: found.VerifierContext(gooidc.ClientContext(ctx, keyClient),
			&gooidc.Config{ClientID: p.o.ClientID}),
		oauth: &oauth2.Config{
			ClientID: p.o.ClientID, ClientSecret: p.o.Secret, Endpoint: endpoint,
			Scopes: p.o.Scopes,
		},
	})
	return nil
}

// authStyle returns how the broker sends its secret. The library finds it out with a second request
// if the provider knows both ways, because a client may be set to one of them.
func authStyle(secret bool, methods []string) oauth2.AuthStyle {
	basic, post := len(methods) == 0, false
	for _, m := range methods {
		basic = basic || m == "client_secret_basic"
		post = post || m == "client_secret_post"
	}
	switch {
	case !secret || post && !basic:
		return oauth2.AuthStyleInParams
	case basic && !post:
		return oauth2.AuthStyleInHeader
	}
	return oauth2.AuthStyleAutoDetect
}
