//go:build !race

package broker_test

import (
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Not under the race detector, which makes sync.Pool forget things at random.
func TestMessageAllocatesNothing(t *testing.T) {
	connect := sockets(t, authorizer(func(a broker.Access) bool {
		return len(a.Topic) > 0 || a.Action == broker.ActionConnect
	}))
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		for qos := range byte(3) {
			for _, share := range []string{"", "$share/g/"} {
				x := newExchange(connect, v, qos, share)
				for range 100 { // so that pools and windows have their final size
					x.run()
				}
				if n := testing.AllocsPerRun(1000, x.run); n >= 1 {
					t.Errorf("MQTT %v, QoS %d, %s: %v allocations for a message", v, qos, share, n)
				}
			}
		}
	}
}

// TestPacketsThatSpanReadsNeedNoNewBuffer sends many small messages in few writes. So nearly every
// read ends inside a message.
func TestPacketsThatSpanReadsNeedNoNewBuffer(t *testing.T) {
	_, l := serve(t, broker.Options{})
	c, _ := connect(t, l, clean("c"))
	const rounds, round = 32, 256 << 10
	publish := mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, 100)}
	var packets []byte
	for len(packets) < round {
		packets = publish.Append(packets, mqtt.V5)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range rounds {
		c.write(packets)
		c.quiet()
	}
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > rounds*round*3/2 {
		// the connection of the test itself allocates as many bytes
		t.Errorf("%d bytes of memory were allocated for %d bytes that came", n, rounds*round)
	}
}

// The metrics look at all sessions each second. If that made garbage, the process would never count
// as idle, and would keep the memory of the handshakes: see package memlimit.
func TestALookAtAllSessionsMakesNoGarbageForEach(t *testing.T) {
	b, l := serve(t, broker.Options{})
	const clients, looks = 1000, 100
	for i := range clients {
		connect(t, l, clean(fmt.Sprint("c", i)))
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	seen := 0
	for range looks {
		for range b.Sessions() {
			seen++
		}
	}
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; seen != clients*looks || n > 4*clients*looks {
		t.Errorf("%d bytes were allocated to look at %d sessions", n, seen)
	}
}

func TestLargePayloadsMakeNoGarbage(t *testing.T) {
	onSockets(t, plainOptions, func(t *testing.T, _ *broker.Broker, dial func() *client) {
		c := dial()
		c.begin(clean("c"))
		c.subscribe("t")
		for _, size := range []int{20_000, 100_000, 1_000_000} {
			frame := (&mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, size)}).
				Append(nil, mqtt.V5)
			const n = 200
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			for range n {
				if _, err := c.nc.Write(frame); err != nil {
					t.Fatal(err)
				}
				if _, err := io.ReadFull(c.nc, frame); err != nil {
					t.Fatal(err)
				}
			}
			runtime.ReadMemStats(&after)
			if each := int(after.TotalAlloc-before.TotalAlloc) / n; each > size/2 {
				t.Errorf("a message of %d bytes allocates %d", size, each)
			}
		}
	})
}

func TestCheckingThePublisherOfRetainedMessagesMakesNoGarbageForEach(t *testing.T) {
	b, l := serve(t, broker.Options{
		Limits:     broker.Limits{CheckRetainSource: true},
		Authorizer: authorizer(func(broker.Access) bool { return true }),
	})
	const messages = 5000
	var frames []byte
	for i := range messages {
		name, payload := fmt.Sprint("t/", i), []byte("x")
		inject(t, b, &store.Message{Topic: name, Payload: payload, Retain: true, ClientID: "gone"})
		frames = (&mqtt.Publish{Topic: []byte(name), Payload: payload}).Append(frames, mqtt.V5)
	}
	c, _ := connect(t, l, clean("c"))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	c.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "t/#"}}})
	if _, err := io.ReadFull(c.nc, frames); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if n := after.Mallocs - before.Mallocs; n > messages/10 {
		t.Errorf("%d allocations to send %d messages", n, messages)
	}
}
