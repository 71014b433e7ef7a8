package auth

import (
	"context"
	"errors"

	"github.com/uniomq/unio/broker"
)

// PoliciesName is the name of the chain link that checks registered certificates and access keys.
const PoliciesName = "things"

// Policies are the principals and policies of things.
type Policies interface {
	// Backend checks certificates and signatures, and comes first in each chain.
	Backend
	// Govern returns the policies of a client that any backend has accepted, for PoliciesOf.
	Govern(ctx context.Context, c *broker.Client) (any, error)
}

// A DenialError is the error by which Policies.Govern refuses a client. Any other error counts as a
// failure of the backend.
type DenialError struct {
	// Reason says why the client is refused.
	Reason string
}

// Error returns the reason.
func (e *DenialError) Error() string { return e.Reason }

// governed replaces the proof of a client while there are Policies.
type governed struct {
	proof
	policies any
}

// PoliciesOf returns the result of Policies.Govern, or nil if the client has not logged in.
func PoliciesOf(c *broker.Client) any {
	if g, ok := c.Auth.(*governed); ok {
		return g.policies
	}
	return nil
}

func proofOf(c *broker.Client) proof {
	if g, ok := c.Auth.(*governed); ok {
		return g.proof
	}
	p, _ := c.Auth.(proof)
	return p
}

// govern gives an accepted client its policies, or refuses it.
func (g *generation) govern(ctx context.Context, c *broker.Client, d *Decision) {
	policies, err := g.Policies.Govern(ctx, c)
	if denial, ok := errors.AsType[*DenialError](err); ok {
		d.Allowed = false
		d.add(PoliciesName, Denied(denial.Reason), nil)
		return
	}
	if err != nil {
		d.Allowed = false
		d.add(PoliciesName, Answer{}, err)
		return
	}
	c.Auth = &governed{proofOf(c), policies}
}
