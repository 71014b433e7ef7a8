package part_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// slowStore reports no commit as durable while it is held.
type slowStore struct {
	store.Store
	isHeld  atomic.Bool
	release chan struct{}
}

func (s *slowStore) Commit(tx *store.Tx) {
	if !s.isHeld.Load() {
		s.Store.Commit(tx)
		return
	}
	go func() {
		<-s.release
		s.Store.Commit(tx)
	}()
}

func TestAChangeOfSessionsEndsWhenItIsDurable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := &slowStore{Store: memory.New(), release: make(chan struct{})}
		b := brokertest.Start(t, broker.Options{Store: slow}, memnet.Listen())
		c, err := b.Consume(t.Context(), broker.MailboxOptions{ID: "a", Stored: true})
		if err != nil {
			t.Fatal(err)
		}
		c.Close(false)
		s, _ := b.Session("a", "")
		slow.isHeld.Store(true)
		ended := make(chan error, 1)
		go func() {
			remove := func() error { return s.Remove(t.Context(), nil) }
			ended <- part.ChangeSessions(t.Context(), b, remove, s)
		}()
		synctest.Wait()
		if len(ended) > 0 {
			t.Error("the change has ended before the store had it")
		}
		slow.isHeld.Store(false)
		close(slow.release)
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
