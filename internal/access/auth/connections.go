package auth

import (
	"context"
	"fmt"
)

// Connections lets addresses and tenants take turns at the connections of a backend. It is for a
// backend that is not Bounded, because it computes hashes between its requests.
type Connections struct{ turns *turns }

// NewConnections returns n Connections.
func NewConnections(n int) Connections { return Connections{newTurns(int64(n))} }

// partyKey is the key of the party in the context that Remote passes to its backend.
type partyKey struct{}

// Acquire waits for the turn of the client that ctx is about. The caller calls Release unless there
// is an error.
func (c Connections) Acquire(ctx context.Context) error {
	from, _ := ctx.Value(partyKey{}).(party)
	if _, err := c.turns.enter(ctx, from, 1); err != nil {
		return fmt.Errorf("wait for a connection: %w", context.Cause(ctx))
	}
	return nil
}

// Release frees a connection.
func (c Connections) Release() { c.turns.leave(1) }
