package access

import (
	"context"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
)

// Policies are the policies of things. They and the rules must both allow an action.
type Policies interface {
	auth.Policies
	broker.Authorizer
	// Denial returns why Authorize has said no, or "".
	Denial(broker.Access) string
	// Explain decides about a client that has not logged in, and names the statement.
	Explain(context.Context, broker.Access) (allow bool, why string, _ error)
}

// UsePolicies must be called before Judge and Prepare.
func (a *Access) UsePolicies(p Policies) {
	a.Policies = p
	a.program.backends = append([]auth.Backend{p}, a.program.backends...)
	a.program.authorizers = append(a.program.authorizers, p)
}
