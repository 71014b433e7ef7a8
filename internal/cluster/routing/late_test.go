package routing_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A client connects by way of one node, leaves, and connects by way of another one. Its first
// CONNECT may come later than the second one to the node with its session.
func TestALateConnectTakesNoSession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, false)
		defer w.end()
		time.Sleep(2 * grace)
		owner := w.ownerOf(store.ShardOf("device"))
		other := w.nodes[0].process()
		if other == owner {
			other = w.nodes[1].process()
		}
		o := client.Options{Connect: mqtt.Connect{Version: mqtt.V5, ClientID: "device"}}
		o.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
		c := w.connect(o, true, nil)

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		here, there := memnet.Pipe()
		gone := &broker.Forwarded{Node: other.node.Node(), Number: 1 << 40}
		go owner.b.AcceptForwarded(gone, there)
		if late, err := client.Connect(ctx, here, o); err == nil {
			t.Error("a client is accepted that has left")
			_ = late.Close()
		}
		select {
		case <-c.Done():
			t.Errorf("the later connection has ended: %v", c.Err())
		case <-time.After(time.Second):
		}
		_ = c.Close()
	})
}

// A client gives up on a CONNECT whose session is being stored, and starts clean at another node.
func TestACleanStartEndsASessionThatIsBeingStored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, false)
		defer w.end()
		time.Sleep(2 * grace)
		owner := w.ownerOf(store.ShardOf("device"))
		other := w.nodes[0].process()
		if other == owner {
			other = w.nodes[1].process()
		}
		connect := func(p *process, clean bool) (*client.Client, error) {
			nc, err := p.l.Dial()
			if err != nil {
				return nil, err
			}
			return client.Connect(t.Context(), nc, client.Options{
				Connect: mqtt.Connect{Version: mqtt.V311, ClientID: "device", CleanStart: clean},
			})
		}
		visit := func(p *process, clean bool) (present bool) {
			c, err := connect(p, clean)
			if err != nil {
				t.Fatal(err)
			}
			_ = c.Close()
			return c.Connack().SessionPresent
		}
		for round := range 30 {
			visit(other, true)
			time.Sleep(time.Second)
			go func() {
				if c, err := connect(owner, false); err == nil {
					_ = c.Close()
				}
			}()
			time.Sleep(time.Duration(round+1) * 100 * time.Microsecond)
			visit(other, true)
			time.Sleep(time.Second)
			if visit(owner, false) {
				t.Fatalf("round %d: the session is still there", round)
			}
		}
	})
}
