package routing_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func (w *world) setCache(size int64) {
	for _, m := range w.nodes {
		m.p.node.SetRetainedCache(size)
	}
	pause(time.Second)
}

func numbered(i int) string { return fmt.Sprintf("t/%02d/%02d", i/100, i%100) }

// retainUpTo retains upTo(n), in the order of their topics.
func (w *world) retainUpTo(n int) {
	var all sync.WaitGroup
	for i, payload := range upTo(n) {
		all.Go(func() { w.retainText(numbered(i), payload) })
	}
	all.Wait()
}

func (w *world) retainText(topic, payload string) {
	m := &store.Message{Topic: topic, Payload: []byte(payload), QoS: 1, Retain: true}
	if err := w.nodes[0].p.b.Publish(m); err != nil {
		w.t.Error(err)
	}
	pause(4 * time.Second) // Publish does not wait
}

// retainedCopies counts the retained messages in the memory of all nodes.
func (w *world) retainedCopies() (n int) {
	for _, m := range w.nodes {
		for shard := range store.AllShards.All {
			n += len(m.p.b.RetainedIn(shard))
		}
	}
	return n
}

func TestPartitionedRetainedMessagesLookTheSame(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const n = 1000
		w.retainUpTo(n)
		for _, c := range []struct{ cache, least, most int }{
			{300 * n, n + 1, 3*n - 1}, {0, n, n}, {1 << 30, 3 * n, 3 * n},
		} {
			w.setCache(int64(c.cache))
			if got := w.retainedCopies(); got < c.least || got > c.most {
				t.Errorf("%v: %d copies", c, got)
			}
			for i, m := range w.nodes {
				d := w.device(m.p, "d", i == 0).subscribe("t/#", mqtt.SubscribeOptions(2-i))
				pause(time.Minute)
				d.subscribe(numbered(7), 1)
				pause(3 * time.Second)
				if !slices.Equal(d.messages(), append(upTo(n), "7")) {
					t.Errorf("%v: node %d sends %v", c, i, d.messages())
				}
				r := m.p.b.Retained()
				levels := r.Branches("t/", "t/01/", 5)
				rest := len(slices.Collect(r.Match("t/+/+", numbered(9))))
				if len(levels) != 5 || levels[4] != (broker.Branch{Topic: "t/06", Below: 100}) ||
					rest != n-10 || m.p.b.Stats().Retained != n {
					t.Errorf("%v: %v, %d, %d", c, levels, rest, m.p.b.Stats().Retained)
				}
			}
		}
	})
}

func TestASearchGoesOnWhileShardsArePartitionedAndMove(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.retainUpTo(900)
		d := w.device(w.nodes[0].p, "d", false)
		d.slow = 10 * time.Millisecond
		d.subscribe("#", 1)
		for i := range 12 {
			w.setCache(int64(i%3/2) << 30)
			for range 10 {
				w.orders.move(byte(w.intN(store.Shards)))
			}
		}
		pause(10 * time.Second)
		if !slices.Equal(d.messages(), upTo(900)) {
			t.Errorf("got %v", d.messages())
		}
	})
}

func TestAFetchedMessageDoesNotFollowANewerOne(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.retainUpTo(100)
		w.setCache(0)
		d := w.device(w.nodes[0].p, "d", false)
		d.slow = 100 * time.Millisecond
		d.subscribe("#", 1)
		pause(2 * time.Second)
		w.retainText(numbered(99), "new")
		pause(20 * time.Second)
		if got := d.messages(); len(got) != 100 || slices.Contains(got, "99") {
			t.Errorf("got %v", got)
		}
	})
}

func TestRetainedMessagesWaitForTheirOwner(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, away := w.nodes[0].p, w.nodes[1].p
		far, near := w.nameAt(away, "t"), w.nameAt(w.nodes[2].p, "t")
		w.retainText(far, "1")
		w.retainText(near, "0")
		w.setCache(0)
		mend := w.isolate(away)
		d := w.device(here, "d", false).subscribe(far, 0).subscribe(near, 0)
		var err error
		here.b.Retained().Reporting(&err).Get(far)
		if !errors.Is(err, broker.ErrRetainedUnavailable) {
			t.Errorf("an operator gets %v", err)
		}
		mend()
		pause(3 * time.Second)
		if !slices.Equal(d.messages(), upTo(2)) {
			t.Errorf("got %v", d.messages())
		}
	})
}

func TestASubscriptionWaitsForAnOwnerThatGoesOnWithoutItsNode(t *testing.T) {
	for name, c := range map[string]struct {
		cutFor time.Duration // It counts from the SUBSCRIBE.
		want   string
	}{
		"the link returns":    {grace / 2, "new"},
		"the link stays away": {time.Minute, "old"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				here, owner := w.nodes[1].p, w.nodes[0].p
				topic, d := w.nameAt(owner, "t"), w.device(here, "d", false)
				w.retainText(topic, "old")
				w.net.cut(here.port, owner.port)
				w.retainText(topic, "new")
				relay := time.AfterFunc(c.cutFor, func() { w.net.link(here.port, owner.port) })
				defer relay.Stop()
				d.subscribe("+", 0)
				pause(time.Second)
				if !slices.Equal(d.messages(), []string{c.want}) {
					t.Errorf("got %v, want %s", d.messages(), c.want)
				}
			})
		})
	}
}

func TestALargeRetainedMessageIsFetchedOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		r, topic := w.nodes[0].p.b.Retained(), w.nameAt(w.nodes[1].p, "t")
		for _, text := range []string{"a", "b"} {
			payload := strings.Repeat(text, 1<<20)
			w.retainText(topic, payload)
			w.setCache(0)
			if m := r.Get(topic); string(m.Payload) != payload || m != r.Get(topic) {
				t.Errorf("%s: another payload, or a second copy", text)
			}
		}
	})
}

func TestAnOperatorChangesRetainedMessagesOnAllNodes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for _, cache := range []int64{1 << 30, 0} {
			w.retainUpTo(20)
			w.setCache(cache)
			r := w.nodes[1].p.b.Retained()
			all := slices.Collect(r.Match("#", ""))
			w.retainText(numbered(0), "newer")
			for i, change := range []func([]*store.Message) (int, error){r.Delete, r.Restore} {
				if n, err := change(all); n != 19 || err != nil {
					t.Errorf("change %d: %d messages, %v", i, n, err)
				}
				for _, m := range w.nodes {
					left := slices.Collect(m.p.b.Retained().Match("#", ""))
					if len(left) != 1+19*i || string(left[0].Payload) != "newer" {
						t.Errorf("change %d leaves %d messages", i, len(left))
					}
				}
			}
		}
	})
}

// The transaction fails as a whole, but has taken effect in the shard of the topic.
func TestAMessageIsRetainedAlthoughItsSubscriberMoves(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.nodes[0].p
		name, from := w.nameAt(p, "t"), w.device(p, "from", false)
		shard := store.ShardOf(w.device(p, "to", true).subscribe(name, 1).ClientID())
		w.orders.hear(shard, nil)
		time.AfterFunc(100*time.Millisecond, func() {
			p.s.Lose(shard)
			w.orders.give(shard, w.nodes[1].p.member)
		})
		from.publish(name, 1, 1, true)
		pause(10 * time.Second)
		for i, m := range w.nodes {
			if m.p.b.Retained().Get(name) == nil {
				t.Errorf("node %d lacks it", i)
			}
		}
	})
}

func TestASlowSubscriberShardDoesNotReorderRetainedMessages(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.nodes[0].p
		name, first, second := w.nameAt(p, "t"), w.device(p, "a", false), w.device(p, "b", false)
		shard := store.ShardOf(w.device(p, "to", true).subscribe(name, 1).ClientID())
		w.orders.hear(shard, nil)
		first.publish(name, 1, 1, true)
		pause(300 * time.Millisecond)
		second.publish(name, 2, 0, true) // at QoS 0 it needs only the shard of the topic
		pause(300 * time.Millisecond)
		w.orders.hear(shard, p.member)
		pause(10 * time.Second)
		if got := p.b.Retained().Get(name); got == nil || string(got.Payload) != "2" {
			t.Errorf("got %v", got)
		}
	})
}
