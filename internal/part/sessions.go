package part

import (
	"context"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// ChangeSessions calls change, which changes or removes sessions, and waits until that is durable.
// The methods of broker.Session do not wait, so a crash could undo what an operator was told.
func ChangeSessions(
	ctx context.Context, b *broker.Broker, change func() error, sessions ...broker.Session,
) error {
	// Deleting a value that never exists is a write that the store syncs, and with it all earlier
	// writes of the key's shard.
	done := make(chan error, 1)
	barrier := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
	for _, s := range sessions {
		if s.Stored() {
			barrier.Delete(format.BarrierTable, store.Key(s.Key()))
		}
	}
	if err := change(); err != nil || len(barrier.Commands) == 0 {
		return err
	}
	b.Store().Commit(barrier)
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
