package routing_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// vacate takes a shard from its owner, and gives it to nobody.
func (w *world) vacate(shard byte) {
	owner := w.ownerOf(shard)
	w.orders.hear(shard, nil)
	owner.s.Lose(shard)
}

func TestAShardInTransitHoldsUpOnlyItsMessages(t *testing.T) {
	for name, nodeIsDown := range map[string]bool{"all nodes run": false, "a node is down": true} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.orders.lossless.Store(true)
				a, b := w.nodes[0].p, w.nodes[1].p
				if nodeIsDown {
					w.nodes[2].kill(false)
					defer w.nodes[2].boot()
					w.elect()
					pause(4 * grace)
				}
				d := w.device(b, "d", true).subscribe("wanted", 1)
				from := w.device(a, "publisher", false)
				others := []*device{w.device(a, "other", false), w.device(b, "other", false)}
				shard := store.ShardOf(d.ClientID())
				w.vacate(shard)
				pause(time.Millisecond)
				wanted := from.publish("wanted", 0, 1, false)
				for _, other := range others {
					if !within(grace/10, other.publish("unwanted", 0, 1, false)) {
						t.Error("the shard holds up what it does not match")
					}
				}
				if within(grace, wanted) || a.node.Ownerless(shard) {
					t.Error("a message has passed that the shard matches, or no owner is expected")
				}
				w.orders.give(shard, a.member)
				if !within(grace/4, wanted) {
					t.Error("the message waits although the shard has an owner")
				}
				began := time.Now()
				others[1].subscribe("t", 1)
				if waited := time.Since(began); waited > grace/10 {
					t.Errorf("after the move, a SUBACK has taken %v", waited)
				}
				if kept := *w.nodes[0].kept.Load(); len(kept) > 0 {
					t.Errorf("a short move is stored: %v", kept)
				}
			})
		})
	}
}

// TestANewOwnersSubscriberMissesNothing moves shards while links are slow or cut. As early as it
// can, a client subscribes at the new owner, and then all nodes publish for it.
func TestANewOwnersSubscriberMissesNothing(t *testing.T) {
	t.Parallel()
	for seed := *first; seed < *first+max(*seeds, defaultSeeds, 2); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorldOf(t, 3+2*int(seed%2), seed, false)
				defer w.end()
				var publishers []*device
				for _, m := range w.nodes {
					publishers = append(publishers, w.device(m.p, "publisher", false))
				}
				for round := range testenv.Sample(12, 30) {
					w.subscribeInTransit(fmt.Sprint("newcomer", round), publishers)
				}
			})
		})
	}
}

// disturbLinks slows down or cuts some links of a process, so that it still has a quorum.
func (w *world) disturbLinks(p *process) (mend func()) {
	var slow []*wire
	var cut []*port
	for _, m := range w.nodes {
		if m.p != p && len(cut) < len(w.nodes)/2 && w.intN(3) == 0 {
			w.net.cut(p.port, m.p.port)
			cut = append(cut, m.p.port)
		}
	}
	w.net.mu.Lock()
	for _, m := range w.nodes {
		for _, to := range w.nodes {
			if out := m.p.port.out[to.p.port.id]; out != nil && w.intN(3) == 0 {
				out.delay.Store(int64(w.within(2 * grace)))
				slow = append(slow, out)
			}
		}
	}
	w.net.mu.Unlock()
	return func() {
		for _, out := range slow {
			out.delay.Store(0)
		}
		for _, other := range cut {
			w.net.link(p.port, other)
		}
	}
}

// subscribeInTransit is one round of that test. id is the client's id and its topic.
func (w *world) subscribeInTransit(id string, publishers []*device) {
	t, shard, next := w.t, store.ShardOf(id), w.nodes[w.intN(len(w.nodes))].p
	w.vacate(shard)
	pause(w.within(grace / 4))
	mend := w.disturbLinks(next)
	pause(w.within(3 * grace))
	w.orders.give(shard, next.member)
	s := &subscriber{w: w, id: id, got: newInbox()}
	nc, err := next.l.Dial()
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.Connect(t.Context(), nc, s.options(new(client.Session)))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = c.Subscribe(ctx,
		&mqtt.Subscribe{Subscriptions: []mqtt.Subscription{{Filter: id, Options: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	var acknowledged []<-chan struct{}
	for i, from := range publishers {
		acknowledged = append(acknowledged, from.publish(id, i, 1, false))
	}
	pause(w.within(grace))
	mend()
	pause(8 * grace)
	s.got.mu.Lock()
	defer s.got.mu.Unlock()
	for i, text := range upTo(len(publishers)) {
		if !within(grace, acknowledged[i]) || s.got.all[text] == 0 {
			t.Errorf("%s has got %v from the node %d as owner, and lacks %s", id, s.got.all,
				slices.IndexFunc(w.nodes, func(m *machine) bool { return m.p == next }), text)
		}
	}
}
