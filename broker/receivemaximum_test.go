package broker_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store/memory"
	"github.com/uniomq/unio/store/storetest"
)

func TestABurstAtQoS2IsAcceptedAndSentWithinTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l := serve(t, broker.Options{})
		sub, _ := connect(t, l, clean("sub"))
		sub.subscribe("t")
		pub, _ := connect(t, l, clean("pub"))
		var burst []mqtt.Packet
		for id := range uint16(100) {
			burst = append(burst, &mqtt.Publish{Topic: []byte("t"), QoS: 2, PacketID: id + 1})
		}
		pub.send(burst...)
		for range burst {
			if ack, ok := pub.read().(*mqtt.Ack); !ok || ack.Reason.Failed() {
				t.Fatalf("got %+v, want PUBREC", ack)
			}
		}
		if n := b.Stats().InFlight; n != 20 {
			t.Errorf("%d messages are in flight to the subscriber, want 20", n)
		}
		if got := completeAll(sub); len(got) != 2*len(burst) {
			t.Errorf("the subscriber has got %d packets", len(got))
		}
	})
}

func TestTheBytesThatWaitForTheStoreAreBounded(t *testing.T) {
	const size, messages = 1 << 20, 30
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		synctest.Test(t, func(t *testing.T) {
			var delay, read atomic.Int64
			_, l := serve(t, broker.Options{
				Store: storetest.NewSlow(memory.New(),
					func() time.Duration { return time.Duration(delay.Swap(0)) }),
				Routing: func([]byte, int, int64) { read.Add(1) },
			})
			c, _ := connect(t, l, mqtt.Connect{Version: v, ClientID: "c", CleanStart: true})
			synctest.Wait()
			delay.Store(int64(time.Second))
			go func() {
				for id := range uint16(messages) {
					c.send(&mqtt.Publish{
						Topic: []byte("t"), Payload: make([]byte, size), QoS: 1, PacketID: id + 1,
						Retain: true,
					})
				}
			}()
			synctest.Wait()
			if n := read.Load(); n != 8 {
				t.Errorf("%v: %d MiB wait for the store, want 8", v, n)
			}
			for range messages {
				if _, ok := c.read().(*mqtt.Ack); !ok {
					t.Fatalf("%v: a PUBACK is missing", v)
				}
			}
		})
	}
}
