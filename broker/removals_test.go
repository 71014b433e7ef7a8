package broker_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

var errWriteFailed = fmt.Errorf("the write has failed: %w", mqtt.UnspecifiedError)

// unwritableStore fails all writes while failing is set.
type unwritableStore struct {
	store.Store
	failing atomic.Bool
}

func (s *unwritableStore) Commit(tx *store.Tx) {
	if s.failing.Load() {
		tx.Done(errWriteFailed)
		return
	}
	s.Store.Commit(tx)
}

func (s *unwritableStore) Attach(
	ctx context.Context, a store.Attach, done func(store.Attached, error),
) {
	if s.failing.Load() {
		done(store.Attached{}, errWriteFailed)
		return
	}
	s.Store.Attach(ctx, a, done)
}

// serveOfflineSession starts a broker with the stored session "device", whose client has left.
func serveOfflineSession(t *testing.T, s store.Store) (*broker.Broker, *memnet.Listener) {
	t.Helper()
	b, l := serve(t, broker.Options{Store: s})
	c, _ := connect(t, l, stored("device"))
	c.send(&mqtt.Disconnect{})
	c.read()
	testenv.Until(t, "the client has left", func() bool {
		session, _ := b.Session("device", "")
		return session.Client() == nil
	})
	return b, l
}

func TestEvictFailsUntilTheStoreHasRemovedTheSession(t *testing.T) {
	s := &unwritableStore{Store: memory.New()}
	b, _ := serveOfflineSession(t, s)
	for i, attempt := range []struct {
		failing bool
		want    error
	}{{true, errWriteFailed}, {true, errWriteFailed}, {false, nil}, {true, nil}} {
		s.failing.Store(attempt.failing)
		if err := b.Evict(store.Key("device", ""), false); !errors.Is(err, attempt.want) {
			t.Errorf("attempt %d: got %v, want %v", i, err, attempt.want)
		}
	}
}

func TestACleanStartIsRefusedUntilTheStoreHasRemovedTheSession(t *testing.T) {
	s := &unwritableStore{Store: memory.New()}
	_, l := serveOfflineSession(t, s)
	for i, attempt := range []struct{ failing, accepted bool }{
		{true, false}, {true, false}, {false, true}, {true, true},
	} {
		s.failing.Store(attempt.failing)
		_, ack := connect(t, l, clean("device"))
		if accepted := ack.Reason == mqtt.Success; accepted != attempt.accepted {
			t.Errorf("attempt %d: CONNACK says %v", i, ack.Reason)
		}
	}
}
