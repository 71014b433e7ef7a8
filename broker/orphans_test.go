package broker_test

import (
	"sync"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// sizes is a store that counts what is enqueued, and notes the largest transaction.
type sizes struct {
	store.Store
	mu       sync.Mutex
	enqueued int
	largest  int
}

func (s *sizes) Commit(tx *store.Tx) {
	s.mu.Lock()
	s.largest = max(s.largest, len(tx.Commands))
	for i := range tx.Commands {
		if tx.Commands[i].Op == store.Enqueue {
			s.enqueued++
		}
	}
	s.mu.Unlock()
	s.Store.Commit(tx)
}

func (s *sizes) enqueues() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.enqueued
}

// TestLongQueueIsPassedOnInParts ends a session that has a long queue for a shared subscription.
// The client starts a new session, and must not wait until the queue is passed on. No transaction
// is large.
func TestLongQueueIsPassedOnInParts(t *testing.T) {
	const messages = 900
	kept := &sizes{Store: memory.New()}
	b, l := serve(t, broker.Options{Store: kept})
	leave := func(c *client) {
		n := b.Stats().Connections
		_ = c.nc.Close()
		testenv.Until(t, "the client is gone", func() bool { return b.Stats().Connections != n })
	}
	a, _ := connect(t, l, stored("a"))
	a.subscribe("$share/g/t")
	leave(a)
	for range messages {
		_ = b.Publish(&store.Message{Topic: "t", QoS: 1})
	}
	heir, _ := connect(t, l, stored("b"))
	heir.subscribe("$share/g/t")
	leave(heir)
	p := stored("a")
	p.CleanStart = true
	if _, ack := connect(t, l, p); ack.SessionPresent {
		t.Error("the session is still there")
	}
	testenv.Until(t, "all is enqueued", func() bool { return kept.enqueues() >= 2*messages })
	if kept.enqueues() > 2*messages || kept.largest > 200 {
		t.Errorf("%d messages were enqueued, want %d; the largest transaction has %d commands",
			kept.enqueues(), 2*messages, kept.largest)
	}
}

// TestShutdownPassesOnMessagesOfAMember has a member that has not acknowledged a message when
// Shutdown ends its session. A member with a stored session must get the message.
func TestShutdownPassesOnMessagesOfAMember(t *testing.T) {
	kept := &sizes{Store: memory.New()}
	b := newBroker(t, broker.Options{Store: kept})
	l := memnet.Listen()
	shutdown := serveOn(t, b, l)
	away, _ := connect(t, l, stored("stored"))
	away.subscribe("$share/g/t")
	_ = away.nc.Close()
	testenv.Until(t, "the client is gone", func() bool { return b.Stats().Connections == 0 })
	here, _ := connect(t, l, clean("clean"))
	here.subscribe("$share/g/t")
	_ = b.Publish(&store.Message{Topic: "t", QoS: 1})
	if p, ok := here.read().(*mqtt.Publish); !ok || kept.enqueues() > 0 {
		t.Fatalf("the member that is there got %+v", p)
	}
	shutdown()
	if n := kept.enqueues(); n != 1 {
		t.Errorf("%d messages were enqueued, want 1", n)
	}
}
