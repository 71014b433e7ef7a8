package auth

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/uniomq/unio/broker"
)

// A Directory is a Backend that can tell whether it has a user, without the password.
type Directory interface {
	// FindUser reports whether a client's username exists. The error is ErrNoDirectory if the
	// backend cannot tell with its options.
	FindUser(ctx context.Context, c *broker.Client) (exists bool, _ error)
}

// ErrNoDirectory is the error for a backend that tells nothing about a user without the password.
var ErrNoDirectory = errors.New("it cannot be asked without a password")

// A Finding is what a backend says about a username.
type Finding struct {
	Backend string
	Exists  bool
	Err     error // It says why Exists is not known.
}

// FindUser asks the backends of all listeners about a username, each one once. It leaves out the
// transport and tenants, and the backends whose names are in skipped.
func (a *Authenticator) FindUser(ctx context.Context, name string, skipped ...string) []Finding {
	g := a.use()
	defer g.users.Done()
	skipped = append([]string{TransportName, TenantsName, PoliciesName}, skipped...)
	var findings []Finding
	isAsked := map[Backend]bool{}
	for _, listener := range slices.Sorted(maps.Keys(g.Listeners)) {
		for _, b := range g.Listeners[listener].Chain {
			if isAsked[b] || slices.Contains(skipped, b.Name()) {
				continue
			}
			isAsked[b] = true
			c := &broker.Client{ID: name, Username: name, HasUsername: true, Listener: listener}
			exists, err := findUser(ctx, b, c)
			findings = append(findings, Finding{b.Name(), exists, err})
		}
	}
	return findings
}

func findUser(ctx context.Context, b Backend, c *broker.Client) (exists bool, _ error) {
	if d, ok := b.(Directory); ok {
		return d.FindUser(ctx, c)
	}
	return false, ErrNoDirectory
}

// FindUser implements Directory.
func (r *remote) FindUser(ctx context.Context, c *broker.Client) (exists bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeout)
	defer cancel()
	return findUser(context.WithValue(ctx, partyKey{}, partyOf(c, true)), r.Backend, c)
}
