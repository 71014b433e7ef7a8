package auth

import (
	"context"
	"fmt"

	"github.com/uniomq/unio/internal/lib/limits/fairpool"
)

// Connections lets addresses and tenants take turns at the connections of a backend. It is for a
// backend that is not Bounded, because it computes hashes between its requests.
type Connections struct{ turns *fairpool.Slots }

// NewConnections returns n Connections.
func NewConnections(n int) Connections { return Connections{newSlots(n)} }

// partyKey is the key of the party in the context that Remote passes to its backend.
type partyKey struct{}

// Acquire waits for the turn of the client that ctx is about. The caller calls release unless there
// is an error.
func (c Connections) Acquire(ctx context.Context) (release func(), _ error) {
	from, _ := ctx.Value(partyKey{}).(party)
	release, _, err := from.enter(ctx, c.turns, 1)
	if err != nil {
		return nil, fmt.Errorf("wait for a connection: %w", context.Cause(ctx))
	}
	return release, nil
}
