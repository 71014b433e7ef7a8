package routing_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// The owner can commit nothing, and then loses its shards. The next owner still has the sessions.
func TestACleanStartEndsASessionThatItsOwnerFailsToRemove(t *testing.T) {
	t.Parallel()
	endSession := new(mqtt.Disconnect)
	endSession.Properties.SetSessionExpiry(0)
	for name, disconnect := range map[string]*mqtt.Disconnect{
		"the client is still connected":    nil,
		"the client has left":              {},
		"the client has ended its session": endSession,
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) { startCleanAtAFailingOwner(t, w, disconnect) })
		})
	}
}

func startCleanAtAFailingOwner(t *testing.T, w *world, disconnect *mqtt.Disconnect) {
	owner, nextOwner := w.nodes[0].p, w.nodes[1].p
	var shards store.ShardSet
	var devices sync.WaitGroup
	failing := make(chan struct{})
	for i := range 60 {
		id := w.nameAt(owner, fmt.Sprint("device", i, "-"))
		device := sensor{id: id, stored: true, noWill: true}
		shards.Add(store.ShardOf(id))
		first := device.connect(t, owner)
		devices.Go(func() {
			defer first.Close()
			<-failing
			if disconnect != nil {
				if err := first.Disconnect(t.Context(), disconnect); err != nil {
					t.Error(err)
				}
			}
			pause(100 * time.Millisecond)
			node := i % len(w.nodes)
			clean := sensor{id: id, noWill: true, retries: 20, backoff: 10 * time.Millisecond}
			_ = clean.connect(t, w.nodes[node].p).Close()
			pause(5 * time.Second)
			last := device.connect(t, nextOwner)
			defer last.Close()
			if last.Connack().SessionPresent {
				t.Errorf("%s still has its session after a Clean Start at node %d", id, node)
			}
		})
	}
	for shard := range shards.All {
		w.orders.hear(shard, nil)
	}
	owner.lossDelay.Store(int64(time.Millisecond))
	close(failing)
	pause(time.Second)
	for shard := range shards.All {
		owner.s.Lose(shard)
	}
	pause(100 * time.Millisecond)
	for shard := range shards.All {
		w.orders.give(shard, nextOwner.member)
	}
	devices.Wait()
}
