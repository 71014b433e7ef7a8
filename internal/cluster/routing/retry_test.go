package routing_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// holdFirst is an Interceptor that makes the first message wait until release is closed.
type holdFirst struct {
	taken   atomic.Bool
	release chan struct{}
}

func (*holdFirst) MayBlock() bool       { return true }
func (*holdFirst) Concerns([]byte) bool { return true }

func (h *holdFirst) Intercept(broker.Source, *mqtt.Publish) error {
	if !h.taken.Swap(true) {
		<-h.release
	}
	return nil
}

// audience has a persistent and a clean subscriber on each node.
type audience []*device

func (w *world) audience(topic string) (all audience) {
	for _, m := range w.nodes {
		name := fmt.Sprint(m.number, "-")
		all = append(all, w.device(m.p, "stored"+name, true).subscribe(topic, 2),
			w.device(m.p, "clean"+name, false).subscribe(topic, 2))
	}
	return all
}

func (all audience) expect(t *testing.T, want ...string) {
	t.Helper()
	for _, d := range all {
		if got := d.messages(); !slices.Equal(got, want) {
			t.Errorf("%s has got %v, want %v", d.ClientID(), got, want)
		}
	}
}

// sendAt connects a client with a stored session, and sends one message at QoS 2. Each connection
// uses the same packet id, so a later one is a retry.
func (w *world) sendAt(p *process, id string) (*client.Client, *client.Delivery) {
	c := w.connectStored(p, id)
	return c, w.sendOnce(c)
}

func (w *world) connectStored(p *process, id string) *client.Client {
	o := client.Options{Connect: mqtt.Connect{Version: mqtt.V5, ClientID: id}}
	o.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
	nc, _ := p.l.Dial()
	c, err := client.Connect(w.t.Context(), nc, o)
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

func (w *world) sendOnce(c *client.Client) *client.Delivery {
	d, err := c.Publish(w.t.Context(),
		&mqtt.Publish{Topic: []byte("t"), Payload: []byte("m"), QoS: 2})
	if err != nil {
		w.t.Fatal(err)
	}
	return d
}

// failOver gives the shard of a client to a process, without a word to its owner.
func (w *world) failOver(id string, to *process) {
	w.orders.give(store.ShardOf(id), to.member)
	pause(time.Second)
}

func TestAnOwnerThatGetsAShardBackHandlesNoEarlierPacket(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first, second, third := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		subscribers, id := w.audience("t"), w.nameAt(first, "publisher")
		hold := &holdFirst{release: make(chan struct{})}
		first.b.Reconfigure(broker.Options{Interceptors: []broker.Interceptor{hold}})
		old, _ := w.sendAt(first, id)
		defer old.Close()
		pause(time.Second)

		w.failOver(id, second)
		newer, retry := w.sendAt(second, id)
		defer newer.Close()
		if !within(time.Second, retry.Done()) {
			t.Error("the retry is not acknowledged")
		}
		w.failOver(id, third)
		w.failOver(id, first)
		close(hold.release)
		pause(5 * time.Second)
		subscribers.expect(t, "m")
	})
}

func TestATicketIsVoidAfterALaterConnectionAtAnEarlierOwner(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first, second := w.nodes[0].p, w.nodes[1].p
		subscribers, id := w.audience("t"), w.nameAt(first, "publisher")
		old := w.connectStored(first, id)
		defer old.Close()
		pause(time.Second)
		first.b.HandOver([]byte{store.ShardOf(id)}, false)
		w.sendOnce(old) // it waits for the next owner

		newer, retry := w.sendAt(first, id)
		defer newer.Close()
		if !within(time.Second, retry.Done()) {
			t.Error("the retry is not acknowledged")
		}
		w.failOver(id, second)
		pause(10 * time.Second)
		subscribers.expect(t, "m")
	})
}

func TestAWillThatWaitsForAHookWhileItsShardIsAwayIsCounted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first := w.nodes[0].p
		subscribers, id := w.audience("will"), w.nameAt(first, "mortal")
		hold := &holdFirst{release: make(chan struct{})}
		first.b.Reconfigure(broker.Options{Interceptors: []broker.Interceptor{hold}})
		_ = w.mortalAt(first, id, 0).Close()
		pause(time.Second)
		w.failOver(id, w.nodes[1].p)
		close(hold.release)
		pause(5 * time.Second)
		subscribers.expect(t)
		if n := first.b.Stats().Dropped[broker.DropStoreFull]; n != 1 {
			t.Errorf("%d drops", n)
		}
	})
}

func TestAMessageOfTheProgramThatReachesNoOwnerIsCounted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		w.device(there, "watcher", true).subscribe("event", 1)
		w.net.cut(here.port, there.port)
		if err := here.b.Publish(&store.Message{Topic: "event", QoS: 1}); err != nil {
			t.Fatal(err)
		}
		pause(10 * time.Second)
		if n := here.b.Stats().Dropped[broker.DropStoreFull]; n != 1 {
			t.Errorf("%d drops", n)
		}
	})
}

func TestFlushWaitsUntilTheNextOwnerHasAMessage(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		watcher := w.device(there, "watcher", true).subscribe("event", 1)
		w.net.cut(here.port, there.port)
		if err := here.b.Publish(&store.Message{Topic: "event", QoS: 1}); err != nil {
			t.Fatal(err)
		}
		flushed := make(chan struct{})
		go func() {
			here.node.Flush(t.Context())
			close(flushed)
		}()
		if within(grace, flushed) {
			t.Error("Flush has not waited")
		}
		w.failOver(watcher.ClientID(), w.nodes[2].p)
		w.net.link(here.port, there.port)
		if !within(2*time.Second, flushed) {
			t.Error("Flush does not end")
		}
	})
}
