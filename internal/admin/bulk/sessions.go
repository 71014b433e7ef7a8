package bulk

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/part"
)

// Disconnect returns work that closes the connections of sessions, for a cause as with
// broker.Session.Disconnect. It sets o.Kind. Sessions of the program itself do not belong to the
// selection, here and below.
func Disconnect(
	o Order, all func() iter.Seq[broker.Session], cause error,
) Bulk[broker.Session] {
	o.Kind = "sessions.disconnect"
	return sessions(o, all, func(_ context.Context, s broker.Session) (skipped int, err error) {
		if !s.Disconnect(cause) {
			return 1, nil
		}
		return 0, nil
	})
}

// Remove returns work that ends sessions with everything that waits in them, as
// broker.Session.Remove does.
func Remove(
	o Order, b *broker.Broker, all func() iter.Seq[broker.Session], cause error,
) Bulk[broker.Session] {
	o.Kind = "sessions.remove"
	return durably(b, sessions(o, all, func(ctx context.Context, s broker.Session) (int, error) {
		return gone(s.Remove(ctx, cause))
	}))
}

// Clear returns work that removes the messages which wait in sessions, as broker.Session.ClearQueue
// does.
func Clear(o Order, b *broker.Broker, all func() iter.Seq[broker.Session]) Bulk[broker.Session] {
	o.Kind = "sessions.clear"
	return durably(b, sessions(o, all, func(_ context.Context, s broker.Session) (int, error) {
		_, err := s.ClearQueue()
		return gone(err)
	}))
}

// durably makes work count a session as done only when its change is durable.
func durably(b *broker.Broker, work Bulk[broker.Session]) Bulk[broker.Session] {
	const perSync = 200
	do := work.Do
	work.Batch = perSync
	work.Do = func(ctx context.Context, some []broker.Session) (skipped int, err error) {
		err = part.ChangeSessions(ctx, b, func() (err error) {
			skipped, err = do(ctx, some)
			return err
		}, some...)
		return skipped, err
	}
	return work
}

// gone returns the result of an action on one session. A session that has ended is no error.
func gone(err error) (skipped int, _ error) {
	if errors.Is(err, broker.ErrNoSession) {
		return 1, nil
	}
	return 0, err
}

func sessions(
	o Order, all func() iter.Seq[broker.Session],
	do func(context.Context, broker.Session) (skipped int, err error),
) Bulk[broker.Session] {
	return Bulk[broker.Session]{
		Order: o, Name: broker.Session.ID,
		Items: func() iter.Seq[broker.Session] {
			return func(yield func(broker.Session) bool) {
				for s := range all() {
					if !part.IsMailbox(s) && !yield(s) {
						return
					}
				}
			}
		},
		Do: func(ctx context.Context, some []broker.Session) (skipped int, err error) {
			for _, s := range some {
				n, failure := do(ctx, s)
				skipped += n
				err = cmp.Or(err, failure)
			}
			return skipped, err
		},
	}
}
