package routing_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A message at QoS 2 has a long way: from the publisher's shard by the outbox to that of the
// subscriber, and back. TestACrashAtEachStep kills the owner of the publisher's shard, and then
// that of the subscriber's, at each step of it.
func TestACrashAtEachStep(t *testing.T) {
	t.Parallel()
	for _, victim := range []string{"publisher0", "subscriber0"} {
		t.Run(victim, func(t *testing.T) {
			for step := 1; ; step += stride {
				crashed := false
				synctest.Test(t, func(t *testing.T) { crashed = testStep(t, victim, step) })
				if !crashed || t.Failed() {
					if step < 10 {
						t.Errorf("there were only %d steps", step)
					}
					return
				}
			}
		})
	}
}

// testStep publishes one message, and kills the owner of a client's shard at a step. It reports
// whether there were as many steps.
func testStep(t *testing.T, victim string, step int) (crashed bool) {
	w := newWorld(t, 1, false)
	var receiving sync.WaitGroup
	end := make(chan struct{})
	s := &subscriber{
		w: w, id: "subscriber0", filter: "t", qos: 2, got: newInbox(), ready: make(chan struct{}),
	}
	receiving.Go(func() { s.play(end) })
	<-s.ready
	time.Sleep(time.Second)

	w.steps.Store(int64(step))
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.publishOnce(t)
	}()
	select {
	case <-w.now:
		crashed = true
		owner := w.ownerOf(store.ShardOf(victim))
		for _, m := range w.nodes {
			if m.process() == owner {
				m.kill(true)
				time.Sleep(grace)
				w.orders.elect()
				m.boot()
				break
			}
		}
	case <-time.After(time.Minute):
	}
	<-done
	time.Sleep(20 * time.Second)
	close(end)
	receiving.Wait()
	if n := s.got.all["once"]; n != 1 {
		t.Errorf("the message has come %d times", n)
	}
	w.end()
	return crashed
}

// publishOnce publishes a message until it is acknowledged.
func (w *world) publishOnce(t *testing.T) {
	o := client.Options{
		Connect: mqtt.Connect{Version: mqtt.V5, ClientID: "publisher0", KeepAlive: 10},
		Session: new(client.Session),
	}
	o.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
	var d *client.Delivery
	for {
		c := w.connect(o, true, nil)
		if d == nil {
			var err error
			d, err = c.Publish(context.Background(),
				&mqtt.Publish{Topic: []byte("t"), Payload: []byte("once"), QoS: 2})
			if err != nil {
				t.Error(err)
				return
			}
		}
		select {
		case <-d.Done():
			_ = c.Close()
			return
		case <-c.Done():
			_ = c.Close()
		}
	}
}
