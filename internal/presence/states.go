package presence

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/fifo"
	"github.com/uniomq/unio/store"
)

// The state 0 is retained for a day, and for the last maxGone disconnects. A tenant's is not,
// so nothing outlives a deleted tenant, and no tenant displaces the states of others.
const (
	goneFor = 24 * time.Hour
	maxGone = 100_000
)

// states publishes the retained state of each client.
type states struct {
	broker *broker.Broker
	lost   atomic.Int64

	mu    sync.Mutex     // keeps the messages in order; only this package's goroutines take it
	nodes map[string]int // on how many a client is connected
	gone  fifo.Queue[*store.Message]
}

func (s *states) set(c change) {
	if old := s.publish(c); old != nil {
		// It stays if it was replaced. $SYS is not in the store, so nothing can fail.
		_, _ = s.broker.Retained().Local().Delete([]*store.Message{old})
	}
}

// publish returns a state that must make room, or nil.
func (s *states) publish(c change) (old *store.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !count(s.nodes, c) {
		return nil
	}
	id, prefix := store.SplitKey(c.ID)
	m := &store.Message{
		Topic:   prefix + "$SYS/broker/connection/client/" + id + "/state",
		Payload: []byte("1"), QoS: 1, Retain: true,
	}
	if !c.Up {
		m.Payload, m.Expires = []byte("0"), clock.Now().Add(goneFor).UnixMilli()
	}
	err := s.broker.Publish(m)
	switch kept := s.broker.Retained().Local().Get(m.Topic); {
	case err != nil:
		s.lost.Add(1)
		return kept // no state is better than a wrong one
	case !c.Up && prefix != "":
		return kept
	case !c.Up:
		s.gone.Push(kept)
	}
	if s.gone.Len() > maxGone {
		old = *s.gone.At(0)
		s.gone.Pop()
	}
	return old
}
