package routing_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/store"
)

// handover is how a node whose disk hangs gives up its shards.
type handover struct {
	commits bool          // Its proposals are still committed, but for those to the watcher.
	unaware time.Duration // It learns this much later than the next owner that a shard has left.
}

// A will waits for a subscriber's shard, or for its own commit, while the client's shard moves.
func TestAWillComesBeforeTheNextConnackWhenItsShardMoves(t *testing.T) {
	t.Parallel()
	for name, h := range map[string]handover{
		"the will is in the outbox":    {commits: true},
		"the will is not committed":    {},
		"the earlier owner is unaware": {commits: true, unaware: time.Second},
	} {
		t.Run(name, func(t *testing.T) { inWorld(t, h.test) })
	}
}

func (h handover) test(t *testing.T, w *world) {
	v := w.watch()
	watcherShard := store.ShardOf("watcher")
	victim := w.ownerOf(watcherShard)
	isVictim := func(m *machine) bool { return m.p == victim }
	others := slices.DeleteFunc(slices.Clone(w.nodes), isVictim)
	var shards store.ShardSet
	var all sync.WaitGroup
	want := map[string]string{}
	for i := range 120 {
		old := sensor{id: w.nameAt(victim, fmt.Sprint("device", i, "-")), qos: 2, stored: i%2 == 0}
		if store.ShardOf(old.id) == watcherShard {
			continue
		}
		shards.Add(store.ShardOf(old.id))
		want[old.id] = "offline online"
		first := old.connect(t, w.nodes[i/2%3].p)
		defer first.Close()
		all.Go(func() {
			pause(5*time.Second + w.within(time.Second))
			next := sensor{id: old.id, qos: 2, noWill: true, retries: 2}
			_ = next.online(t, w.nodes[i/6%3].p).Close()
		})
	}
	pause(4 * time.Second)
	w.orders.hear(watcherShard, nil)
	for shard := range shards.All {
		if !h.commits {
			w.orders.hear(shard, nil)
		}
		all.Go(func() {
			pause(1500*time.Millisecond + w.within(grace))
			w.orders.hear(shard, nil)
			w.orders.give(shard, others[w.intN(len(others))].p.member)
			pause(h.unaware)
			victim.s.Lose(shard)
		})
	}
	pause(1500*time.Millisecond + grace)
	victim.s.Lose(watcherShard)
	w.orders.give(watcherShard, others[0].p.member)
	all.Wait()
	v.expect(want)
}
