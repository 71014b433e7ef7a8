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

// The state 0 is retained for a day, and only for the last maxDisconnected clients. It is not
// retained for the clients of tenants, so that nothing outlives a deleted tenant, and no tenant
// evicts the states of others.
const (
	disconnectedRetention = 24 * time.Hour
	maxDisconnected       = 100_000
)

// statePublisher publishes the state of each client, which is a retained message that says whether
// the client is connected.
type statePublisher struct {
	// broker is the MQTT broker of this node.
	broker *broker.Broker
	// roster lists the clients of this node, and records which clients of any node have connected
	// or disconnected lately.
	roster *roster
	// lost counts the states that the broker refused to publish.
	lost atomic.Int64

	// mu guards the fields below, and keeps the messages in order. Only this package's goroutines
	// take it.
	mu sync.Mutex
	// nodeCounts is the number of nodes to which each client is connected, by client id and tenant
	// prefix (change.ID).
	nodeCounts map[string]int
	// disconnected has the retained messages that say that a client is not connected, oldest first.
	disconnected fifo.Queue[*store.Message]
}

// A changeSource is the way in which this node has learned of a change.
type changeSource int

const (
	// reported means that the client's node has reported the change to all nodes.
	reported changeSource = iota
	// inferred means that a snapshot or the silence of a node implies the change, so other nodes
	// may not know it.
	inferred
	// initial means that the change is in the first snapshot of a node, so it may have happened
	// long ago.
	initial
)

// set publishes the state that follows from a change, and deletes the retained state that it makes
// obsolete.
func (s *statePublisher) set(c change, from changeSource) {
	if old := s.publish(c, from); old != nil {
		// Delete leaves a newer message of the topic alone. It cannot fail, because $SYS is not
		// in the store.
		_, _ = s.broker.Retained().Local().Delete([]*store.Message{old})
	}
}

// publish publishes a client's state if the change alters it. It returns a retained state that the
// caller must delete, or nil.
func (s *statePublisher) publish(c change, from changeSource) (obsolete *store.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !countChange(s.nodeCounts, c) {
		return nil
	}
	if from != initial {
		s.roster.recent.add(c.ID)
	}
	if from == inferred {
		s.roster.announce(c.ID)
	}
	_, prefix := store.SplitKey(c.ID)
	m := stateMessage(c)
	err := s.broker.Publish(m)
	retained := s.broker.Retained().Local().Get(m.Topic)
	switch {
	case err != nil:
		s.lost.Add(1)
		// The old state is wrong now, so it is deleted.
		return retained
	case !c.Connected && prefix != "":
		return retained
	case !c.Connected:
		s.disconnected.Push(retained)
	}
	if s.disconnected.Len() > maxDisconnected {
		obsolete = *s.disconnected.At(0)
		s.disconnected.Pop()
	}
	return obsolete
}

// stateMessage returns the retained message for a change: 1 for connected, and 0 for disconnected.
func stateMessage(c change) *store.Message {
	id, prefix := store.SplitKey(c.ID)
	m := &store.Message{
		Topic:   prefix + "$SYS/broker/connection/client/" + id + "/state",
		Payload: []byte("1"), QoS: 1, Retain: true,
	}
	if !c.Connected {
		m.Payload = []byte("0")
		m.Expires = clock.Now().Add(disconnectedRetention).UnixMilli()
	}
	return m
}

// repeat sends the current state of a client to the stored sessions of some shards. If this node
// loses a shard meanwhile, the shard's next owner repeats the state.
func (s *statePublisher) repeat(id string, shards store.ShardSet) (sent *broker.Arrival) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := stateMessage(change{id, s.nodeCounts[id] > 0})
	m.Origin = store.OriginEmbedder
	m.Accepted = clock.Now().UnixMilli()
	a := &broker.Arrival{Message: m, Shards: shards}
	s.broker.Deliver(a, nil)
	return a
}
