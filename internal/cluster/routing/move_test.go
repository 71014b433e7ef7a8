package routing_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// handOver moves the session of a client as planned.
func (w *world) handOver(id string, to *process) {
	shard := store.ShardOf(id)
	w.ownerOf(shard).b.HandOver([]byte{shard}, false)
	w.orders.give(shard, to.member)
	pause(2 * time.Second)
}

func TestAClientThatConnectsDuringAMoveStaysConnected(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first, second := w.nodes[0].p, w.nodes[1].p
		id := w.nameAt(first, "device")
		first.b.HandOver([]byte{store.ShardOf(id)}, false)
		time.AfterFunc(grace/2, func() { w.orders.give(store.ShardOf(id), second.member) })
		c := w.connectStored(first, id)
		defer c.Close()
		pause(4 * grace)
		if c.Err() != nil {
			t.Errorf("the connection has ended: %v", c.Err())
		}
	})
}

func TestAConnectionFollowsItsSession(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for qos := byte(1); qos <= 2; qos++ {
			topic := fmt.Sprint("t", qos)
			to, from := w.device(w.nodes[0].p, "to", true), w.device(w.nodes[0].p, "from", true)
			to.slow = 20 * time.Millisecond // so that messages are in flight
			to.subscribe(topic, 2)
			var moves sync.WaitGroup
			moves.Go(func() {
				for _, node := range []int{1, 2, 0, 1} {
					w.handOver(to.ClientID(), w.nodes[node].p)
					w.handOver(from.ClientID(), w.nodes[node].p)
				}
			})
			for i := range 400 {
				from.publish(topic, i, qos, false)
				pause(w.within(80 * time.Millisecond))
			}
			moves.Wait()
			pause(time.Minute)
			if !slices.Equal(to.messages(), upTo(400)) {
				t.Errorf("QoS %d: got %v", qos, to.messages())
			}
			for _, m := range w.nodes {
				if s := m.p.b.Stats(); s.InFlight != 0 {
					t.Errorf("%d messages are in flight", s.InFlight)
				}
			}
		}
	})
}

func TestRetainedMessagesAndTopicAliasesSurviveAMove(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.retainUpTo(300)
		d, other := w.device(w.nodes[0].p, "d", true), w.device(w.nodes[0].p, "other", false)
		other.subscribe("aliased", 0)
		d.slow = 10 * time.Millisecond
		d.subscribe("t/#", 1)
		for i, topic := range []string{"aliased", "", ""} {
			p := &mqtt.Publish{Topic: []byte(topic), Payload: []byte(strconv.Itoa(i))}
			p.Properties.SetTopicAlias(2)
			if _, err := d.Publish(t.Context(), p); err != nil {
				t.Fatal(err)
			}
			w.handOver(d.ClientID(), w.nodes[(i+1)%3].p)
		}
		pause(10 * time.Second)
		if !slices.Equal(d.messages(), upTo(300)) || !slices.Equal(other.messages(), upTo(3)) {
			t.Errorf("got %v and %v", d.messages(), other.messages())
		}
	})
}

type noLogin struct{ broker.Authenticator }

func (noLogin) Authenticate(context.Context, *broker.Client, []byte) error { return mqtt.Banned }

func TestOnlyAMoveThatFailsPublishesTheWill(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here := w.nodes[0].p
		watcher, id := w.device(here, "watcher", false).subscribe("will", 1), w.nameAt(here, "d")
		c := w.mortalAt(here, id, 0)
		defer c.Close()
		w.nodes[2].p.b.Reconfigure(broker.Options{Authenticator: noLogin{}})
		for node, wills := range []int{0, 0, 1} { // the first shard stays where it is
			w.handOver(id, w.nodes[node].p)
			pause(15 * time.Second)
			ended := within(time.Second, c.Done())
			if got := len(watcher.messages()); got != wills || ended != (wills > 0) {
				t.Fatalf("to node %d: %d wills, disconnected: %v", node, got, ended)
			}
		}
	})
}

func TestAWillKeepsItsTopicBelowAMountPointAfterAMove(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var mounted process
		for _, m := range w.nodes {
			l := memnet.Listen()
			o := broker.ListenerOptions{Name: "mounted", MountPoint: "m/"}
			go func() { _ = m.p.b.ServeListener(l, o) }() // until the broker ends
			mounted.l = l
		}
		pause(time.Second)
		watcher := w.device(w.nodes[0].p, "watcher", false).subscribe("m/will", 1)
		c := w.mortalAt(&mounted, "d", 0)
		for _, m := range w.nodes {
			w.handOver(store.Key("d", "m/"), m.p)
		}
		_ = c.Close()
		pause(15 * time.Second)
		if len(watcher.messages()) != 1 {
			t.Errorf("got %d wills", len(watcher.messages()))
		}
	})
}

func TestAMovingConnectionGivesWayToANewerOne(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.nodes[0].p
		old := w.device(p, "d", true)
		pause(time.Second)
		p.b.HandOver([]byte{store.ShardOf(old.ClientID())}, false)
		newer := w.mortalAt(p, old.ClientID(), 60)
		defer newer.Close()
		if !within(5*time.Second, old.Done()) || within(15*time.Second, newer.Done()) {
			t.Error("the newer connection has not won")
		}
	})
}

// costlyLogin counts how often it has to check a client.
type costlyLogin struct {
	broker.Authenticator
	hash   byte
	checks *atomic.Int32
}

func (l costlyLogin) Authenticate(ctx context.Context, _ *broker.Client, _ []byte) error {
	if digest := [32]byte{1, l.hash}; !broker.Proven(ctx, digest) {
		l.checks.Add(1)
		broker.Prove(ctx, digest)
	}
	return nil
}

func TestAMoveRepeatsOnlyACheckThatHasChanged(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var checks atomic.Int32
		for i, m := range w.nodes {
			m.p.b.Reconfigure(broker.Options{Authenticator: costlyLogin{nil, byte(i / 2), &checks}})
		}
		d := w.device(w.nodes[0].p, "d", true)
		pause(time.Second)
		for _, step := range []struct{ node, checks int32 }{{1, 1}, {0, 1}, {2, 2}} {
			w.handOver(d.ClientID(), w.nodes[step.node].p)
			if checks.Load() != step.checks {
				t.Errorf("%v: %d checks", step, checks.Load())
			}
		}
	})
}

func TestALeaderHandsOverItsClientsBeforeItLeavesAGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, true)
		defer w.end()
		pause(30 * time.Second) // until the groups are balanced
		p := w.nodes[2].p
		d := w.device(p, "d", true)
		leaving := replica.Member{ID: 3, Level: clusterlevel.Oldest, Leaving: true}
		if err := p.replica.Set(leaving); err != nil {
			t.Fatal(err)
		}
		if within(15*time.Second, d.Done()) || p.replica.Copies() != 0 {
			t.Errorf("the node has %d groups, and its client: %v", p.replica.Copies(), d.Err())
		}
	})
}

func TestAStoppingNodeGetsNoGroupBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, true)
		defer w.end()
		pause(30 * time.Second)
		for _, m := range w.nodes {
			m.p.replica.Balance()
		}
		r := w.nodes[2].p.replica
		had := r.Leads()
		r.Retire()
		pause(5 * time.Second)
		if had == 0 || r.Leads() > 0 {
			t.Errorf("it led %d groups, and leads %d", had, r.Leads())
		}
	})
}

func TestAStoppingNodeMovesOnlyTheClientsOfOthers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		id := w.device(w.nodes[0].p, "d", true).ClientID()
		pause(time.Second)
		for _, step := range []struct{ node, left int }{{1, 0}, {0, 1}} {
			p := w.nodes[step.node].p
			w.handOver(id, p)
			p.b.HandOver([]byte{store.ShardOf(id)}, true)
			pause(time.Second)
			if len(p.b.Clients()) != step.left {
				t.Errorf("%v: %d clients", step, len(p.b.Clients()))
			}
			pause(5 * time.Second) // it returns, because the shard has stayed
		}
	})
}

// mortalAt connects a client with a stored session, and a will on the topic "will".
func (w *world) mortalAt(p *process, id string, delay uint32) *client.Client {
	will := &mqtt.Will{Topic: "will", QoS: 1}
	will.Properties.SetWillDelay(delay)
	o := client.Options{Connect: mqtt.Connect{Version: mqtt.V5, ClientID: id, Will: will}}
	o.Connect.Properties.SetSessionExpiry(1 + delay)
	nc, _ := p.l.Dial()
	c, err := client.Connect(w.t.Context(), nc, o)
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

func TestAReconnectDuringAMoveDiscardsOnlyADelayedWill(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, wills := w.nodes[0].p, 0
		watcher := w.device(here, "watcher", false).subscribe("will", 1)
		for i, delay := range []uint32{0, 0, 30, 30} {
			id, next := w.nameAt(here, fmt.Sprint("d", i)), w.nodes[i%2].p
			old := w.mortalAt(here, id, delay)
			pause(time.Second)
			here.b.HandOver([]byte{store.ShardOf(id)}, false)
			_ = old.Close()
			next.b.Reconfigure(broker.Options{Authenticator: noLogin{}}) // for the ticket
			w.orders.give(store.ShardOf(id), next.member)
			pause(2 * time.Second)
			next.b.Reconfigure(broker.Options{})
			_ = w.mortalAt(next, id, delay).Disconnect(t.Context(), nil)
			if delay == 0 {
				wills++
			}
			pause(time.Minute)
			if len(watcher.messages()) != wills {
				t.Fatalf("case %d: %d wills, want %d", i, len(watcher.messages()), wills)
			}
		}
	})
}

func TestAMovingConnectionGivesWayToANewerOneThatHasLeft(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.nodes[0].p
		old := w.device(p, "d", true)
		pause(time.Second)
		p.b.HandOver([]byte{store.ShardOf(old.ClientID())}, false)
		_ = w.mortalAt(p, old.ClientID(), 60).Disconnect(t.Context(), nil)
		if !within(5*time.Second, old.Done()) {
			t.Error("the older connection has got the session back")
		}
	})
}

func TestAStoppingNodeTellsItsProxiedClients(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, owner := w.nodes[0].p, w.nodes[1].p
		c := w.mortalAt(here, w.nameAt(owner, "d"), 0)
		defer c.Close()
		here.b.HandOver(nil, true)
		w.net.cut(here.port, owner.port)
		if !within(time.Second, c.Done()) || !errors.Is(c.Err(), mqtt.ServerShuttingDown) {
			t.Errorf("got %v", c.Err())
		}
	})
}

func TestALateMessageAtQoS0DoesNotFollowASession(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		sender, former, next := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		from := w.device(sender, "from", false)
		moving := w.device(former, "moving", true).subscribe("t", 0)
		staying := w.device(next, "staying", false).subscribe("t", 0)

		w.net.mu.Lock()
		slowLink := sender.port.out[next.port.id]
		w.net.mu.Unlock()
		slowLink.delay.Store(int64(time.Second))
		from.publish("t", 0, 0, false)
		pause(100 * time.Millisecond)
		slowLink.delay.Store(0)
		w.handOver(moving.ClientID(), next)
		from.publish("t", 1, 0, false)
		pause(time.Second)

		for _, d := range []*device{moving, staying} {
			if !slices.Equal(d.messages(), upTo(2)) {
				t.Errorf("%s has got %v", d.ClientID(), d.messages())
			}
		}
	})
}
