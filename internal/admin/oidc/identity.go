package oidc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/uniomq/unio/internal/access/auth/jwt"
	"github.com/uniomq/unio/internal/admin/accounts"
)

// maxName is the longest name of somebody, in bytes.
const maxName = 200

// Identity is somebody whom the provider knows.
type Identity struct {
	Subject string // identifies the person at the provider, for ever
	Name    string // for people to read; the person may be able to change it
	Role    accounts.Role
	// Due is when the provider must vouch for the person again; see Renew. Zero: it does so only at
	// the next login.
	Due time.Time

	refresh string
}

// vouch notes how long a token holds, and what to ask for the next one with.
func (i *Identity) vouch(token *oauth2.Token) {
	i.Due, i.refresh = time.Time{}, token.RefreshToken
	if i.refresh != "" && !token.Expiry.IsZero() {
		i.Due = token.Expiry
	}
}

// RoleError is the error for somebody who has no role here.
type RoleError struct {
	Identity
	Claims string // what the provider says, to find out which role is missing
}

// Error implements error.
func (e *RoleError) Error() string {
	return fmt.Sprintf("%q may log in at the provider, but no admin_oidc_role matches: %s",
		e.Name, e.Claims)
}

// claims returns what the provider says about somebody. Some providers say less in the token than
// when they are asked. id may be nil.
func (p *Provider) claims(
	ctx context.Context, d *description, subject string, id *gooidc.IDToken, token *oauth2.Token,
) (map[string]any, error) {
	claims := map[string]any{"sub": subject}
	if id != nil {
		if err := id.Claims(&claims); err != nil {
			return nil, err
		}
	}
	complete := claims["preferred_username"] != nil
	for _, claim := range p.o.RoleClaims {
		complete = complete && jwt.Values(claims, claim) != nil
	}
	if complete || d.UserInfoEndpoint() == "" {
		return claims, nil
	}
	more, err := d.UserInfo(ctx, oauth2.StaticTokenSource(token))
	if err != nil {
		return nil, fmt.Errorf("ask the provider about the user: %w", err)
	}
	if more.Subject != subject {
		return nil, errors.New("the provider responded about another user")
	}
	all := map[string]any{}
	if err := more.Claims(&all); err != nil {
		return nil, err
	}
	maps.Copy(all, claims) // what is signed counts
	return all, nil
}

// values returns the values that decide about the role. An address that the provider has not
// verified is none: at some providers users write what they like there.
func (p *Provider) values(claims map[string]any) (all []string) {
	verified := slices.Equal(jwt.Values(claims, "email_verified"), []string{"true"})
	for _, claim := range p.o.RoleClaims {
		if claim == "email" && !verified {
			continue
		}
		all = append(all, jwt.Values(claims, claim)...)
	}
	return all
}

// identify returns who somebody is, and the role.
func (p *Provider) identify(
	ctx context.Context, d *description, subject string, id *gooidc.IDToken, token *oauth2.Token,
) (Identity, error) {
	claims, err := p.claims(ctx, d, subject, id, token)
	if err != nil {
		return Identity{}, err
	}
	values := p.values(claims)
	i := Identity{Subject: subject, Role: p.o.roleOf(values)}
	i.vouch(token)
	for _, claim := range []string{"preferred_username", "email", "sub"} {
		if name, _ := claims[claim].(string); i.Name == "" && isName(name) {
			i.Name = name
		}
	}
	switch {
	case i.Name == "":
		return i, errors.New("the provider does not say who it is: neither preferred_username, " +
			"email nor sub is a name of printable characters")
	case i.Role == "":
		return i, &RoleError{i, fmt.Sprintf("%s: %.500q", strings.Join(p.o.RoleClaims, " and "),
			values)}
	}
	return i, nil
}

// isName reports whether a text can be a name in a log.
func isName(text string) bool {
	return text != "" && len(text) <= maxName && strings.TrimSpace(text) == text &&
		strings.IndexFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) < 0
}
