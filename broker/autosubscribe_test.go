package broker_test

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// losingStore fails subscriptions while loses is set, as when their shard has just moved.
type losingStore struct {
	store.Store
	loses atomic.Bool
}

func (s *losingStore) Commit(tx *store.Tx) {
	subscribes := func(c store.Command) bool { return c.Op == store.Subscribe }
	if s.loses.Load() && slices.ContainsFunc(tx.Commands, subscribes) {
		tx.Done(store.ErrNotOwner)
		return
	}
	s.Store.Commit(tx)
}

func TestNoConnackUnlessAnAutomaticSubscriptionIsStored(t *testing.T) {
	s := &losingStore{Store: memory.New()}
	_, l := serve(t, broker.Options{
		Store: s, AutoSubscribe: func(*broker.Client) []mqtt.Subscription {
			return []mqtt.Subscription{{Filter: "t", Options: 1}}
		},
	})
	for id, loses := range map[string]bool{"kept": false, "lost": true} {
		s.loses.Store(loses)
		nc, err := l.Dial()
		if err != nil {
			t.Fatal(err)
		}
		ack, err := servertest.NewClient(t, nc, mqtt.V311).
			TryConnect(mqtt.Connect{Version: mqtt.V311, ClientID: id})
		if accepted := err == nil && ack.Reason == mqtt.Success; accepted == loses {
			t.Errorf("%s: %v, %v", id, ack.Reason, err)
		}
	}
}
