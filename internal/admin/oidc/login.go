package oidc

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// Login is a login that has begun.
type Login struct {
	URL    string // where the browser goes
	State  string // what it comes back with
	Secret string // what it keeps meanwhile, for Finish; nobody else may know it
}

// Begin begins a login. redirect is the URL to which the provider sends the browser back.
func (p *Provider) Begin(ctx context.Context, redirect string) (Login, error) {
	d, err := p.describe(ctx)
	if err != nil {
		return Login{}, err
	}
	secret := rand.Text()
	state := StateOf(secret)
	return Login{
		Secret: secret, State: state,
		URL: d.oauth.AuthCodeURL(state, gooidc.Nonce(derive(secret, "nonce")),
			oauth2.S256ChallengeOption(derive(secret, "verifier")), redirectTo(redirect)),
	}, nil
}

// StateOf returns the state with which the browser must come back that keeps a secret.
func StateOf(secret string) string { return derive(secret, "state") }

// derive makes one of the random texts of a login from its secret. Nobody can tell the secret or
// another text from it.
func derive(secret, purpose string) string {
	h := hmac.New(sha256.New, []byte(secret))
	h.Write([]byte(purpose))
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}

// redirectTo sets the URL in requests. It is not in the oauth2.Config, because browsers may reach
// the broker under several names.
func redirectTo(url string) oauth2.AuthCodeOption {
	return oauth2.SetAuthURLParam("redirect_uri", url)
}

// Finish ends a login: it exchanges the code, with which the browser has come back, for the
// identity. The caller has compared the state. redirect is as for Begin. The error is a *RoleError
// for somebody who has no role.
func (p *Provider) Finish(ctx context.Context, redirect, secret, code string) (Identity, error) {
	d, err := p.describe(ctx)
	if err != nil {
		return Identity{}, err
	}
	ctx = gooidc.ClientContext(ctx, p.client)
	token, err := d.oauth.Exchange(ctx, code, redirectTo(redirect),
		oauth2.VerifierOption(derive(secret, "verifier")))
	if err != nil {
		return Identity{}, fmt.Errorf("exchange the code: %w", err)
	}
	id, err := p.verify(ctx, d, token)
	if err != nil {
		return Identity{}, err
	}
	if !hmac.Equal([]byte(id.Nonce), []byte(derive(secret, "nonce"))) {
		return Identity{}, errors.New("the token of the provider belongs to another login")
	}
	return p.identify(ctx, d, id.Subject, id, token)
}

// ErrOver is the error if the provider does not vouch for somebody any more.
var ErrOver = errors.New("the provider no longer confirms the user")

// Renew asks the provider again about somebody, when i.Due has come. The error is ErrOver or a
// *RoleError if the session must end. Any other error means that the provider does not answer now.
func (p *Provider) Renew(ctx context.Context, i Identity) (Identity, error) {
	d, err := p.describe(ctx)
	if err != nil {
		return Identity{}, err
	}
	ctx = gooidc.ClientContext(ctx, p.client)
	token, err := d.oauth.TokenSource(ctx, &oauth2.Token{RefreshToken: i.refresh}).Token()
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		switch refusal.Response.StatusCode {
		case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden:
			return Identity{}, fmt.Errorf("%w: %w", ErrOver, err)
		}
	}
	if err != nil {
		return Identity{}, err
	}
	var id *gooidc.IDToken // a provider may leave it out
	if token.Extra("id_token") != nil {
		if id, err = p.verify(ctx, d, token); err != nil {
			return Identity{}, err
		}
		if id.Subject != i.Subject {
			return Identity{}, fmt.Errorf("%w: it has answered about another one", ErrOver)
		}
	} else if d.UserInfoEndpoint() == "" {
		i.vouch(token)
		return i, nil
	}
	return p.identify(ctx, d, i.Subject, id, token)
}

// verify checks the token that says who somebody is.
func (p *Provider) verify(
	ctx context.Context, d *description, token *oauth2.Token,
) (*gooidc.IDToken, error) {
	text, _ := token.Extra("id_token").(string)
	id, err := d.verifier.Verify(ctx, text)
	if err != nil {
		return nil, fmt.Errorf("the token of the provider is not accepted: %w", err)
	}
	var party struct {
		Name *string `json:"azp"`
	}
	// The token may be for several clients, but it must have been made for this one.
	if err := id.Claims(&party); err != nil || party.Name != nil && *party.Name != p.o.ClientID {
		return nil, errors.New("the provider's token was issued for another client")
	}
	return id, nil
}
