package routing_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Sessions that are not stored end with their machine. Publishers do not wait for them.
func TestNoMessageWaitsForAMachineThatIsGone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, false)
		here, gone := w.nodes[0].p, w.nodes[1].p
		w.net.cut(here.port, gone.port)
		var acknowledged atomic.Int32
		for range 5 {
			here.node.Send(&broker.Parcel{
				Message: &store.Message{Topic: "t", QoS: 1}, Nodes: []uint64{gone.node.Node()},
			}, func(err error) {
				if err == nil {
					acknowledged.Add(1)
				}
			})
		}
		time.Sleep(2 * grace)
		if n := acknowledged.Load(); n != 5 {
			t.Errorf("%d of 5 messages are acknowledged", n)
		}
		w.end()
	})
}

func TestASharedSubscriptionPrefersConnectedMembers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, got := newWorld(t, 1, false), newInbox()
		for i := range 4 { // they subscribe and leave
			s := &subscriber{
				w: w, id: fmt.Sprint("member", i), filter: "$share/g/t", qos: 1, got: got,
				ready: make(chan struct{}),
			}
			s.play(s.ready)
		}
		time.Sleep(time.Second)
		c := w.connect((&subscriber{w: w, id: "member0", got: got}).options(nil), true, nil)
		time.Sleep(time.Second)
		for i := range 12 {
			if err := w.nodes[i%3].p.b.Publish(&store.Message{Topic: "t", QoS: 1}); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(time.Second)
		_ = c.Close()
		w.end()
		if got.all[""] != 12 {
			t.Errorf("the member that is connected has got %d of 12 messages", got.all[""])
		}
	})
}

func TestClientsThatArePassedOnLeaveRoomForLogins(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for _, m := range w.nodes {
			m.p.b.Reconfigure(broker.Options{Limits: broker.Limits{MaxUnaccepted: 2}})
		}
		for i := range 60 {
			c := w.try((&subscriber{id: fmt.Sprint(i)}).options(nil), false)
			if c == nil {
				t.Fatalf("client %d is refused", i)
			}
			defer c.Close()
			synctest.Wait()
		}
	})
}

func TestAClientThatWasLoggingInIsDrainedToo(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for _, m := range w.nodes {
			m.p.b.Reconfigure(broker.Options{Authenticator: slowLogin{}})
			time.AfterFunc(time.Second, func() { m.p.b.Drain(t.Context(), 0) })
		}
		c := w.try(client.Options{Connect: mqtt.Connect{Version: mqtt.V5, CleanStart: true}}, false)
		defer c.Close()
		select {
		case <-c.Done():
		case <-time.After(time.Minute):
			t.Error("the client stays")
		}
	})
}

type slowLogin struct{ broker.Authenticator }

func (slowLogin) Authenticate(context.Context, *broker.Client, []byte) error {
	time.Sleep(2 * time.Second)
	return nil
}

func TestAClientIsToldIfItsSessionHasNoOwner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, false)
		defer w.end()
		here, id := w.nodes[0].p, "c"
		for w.ownerOf(store.ShardOf(id)) == here {
			id += "c"
		}
		w.net.cut(here.port, w.ownerOf(store.ShardOf(id)).port)
		time.Sleep(time.Second)
		nc, err := here.l.Dial()
		if err != nil {
			t.Fatal(err)
		}
		_, err = client.Connect(t.Context(), nc,
			client.Options{Connect: mqtt.Connect{Version: mqtt.V5, ClientID: id}})
		if !errors.Is(err, mqtt.ServerUnavailable) {
			t.Errorf("got %v", err)
		}
	})
}
