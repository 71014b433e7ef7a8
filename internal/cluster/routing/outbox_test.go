package routing

import (
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// heldStore keeps the transactions that it gets, and commits none.
type heldStore struct {
	store.Store
	held []*store.Tx
}

func (s *heldStore) Commit(tx *store.Tx) { s.held = append(s.held, tx) }

func TestAWillIsOnItsWayUntilItHasLeftTheOutbox(t *testing.T) {
	for _, result := range []error{nil, store.ErrNotOwner} {
		n, s := linkedNode(2, Options{Timeout: time.Hour}), new(heldStore)
		s.Store = memory.New()
		if err := n.view.broker.Start(broker.Options{Store: s}); err != nil {
			t.Fatal(err)
		}
		s.held = nil // The start has stored its date.
		n.view.shards[0].owner = n.view.id
		hasEnded := false
		n.Relayed(0, 1, func(error) { hasEnded = true })
		will := &store.Message{Topic: "status", QoS: 1, Origin: store.OriginWill}
		n.Relay(0, 1, &broker.Parcel{Message: will, Nodes: []uint64{2}})
		receive(t, n, 2, replyFrame(1, new(store.ShardSet), true))
		if hasEnded || len(s.held) != 1 {
			t.Fatalf("the wait has ended: %t, with %d transactions", hasEnded, len(s.held))
		}
		s.held[0].Done(result)
		if hasEnded != (result == nil) {
			t.Errorf("the wait has ended after the result %v: %t", result, hasEnded)
		}
		if err := n.view.broker.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
