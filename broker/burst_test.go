package broker_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// heapInUse returns the bytes of live objects. The second collection frees the objects that
// finalizers and pools still held during the first.
func heapInUse() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// burst connects clients. Each of them subscribes to filters and stores retained messages. burst
// then calls full, and undoes everything. It runs as a subtest, so that no object of the clients
// lives until the end of the test.
func burst(t *testing.T, b *broker.Broker, l *memnet.Listener, full func()) {
	t.Helper()
	if !t.Run("burst", func(t *testing.T) { comeAndGo(t, b, l, full) }) {
		t.FailNow()
	}
}

func comeAndGo(t *testing.T, b *broker.Broker, l *memnet.Listener, full func()) {
	t.Helper()
	const clients, filters, retained = 1500, 8, 4
	all := make([]*client, clients)
	name := func(client, i int) string { return fmt.Sprintf("burst/%d/%d", client, i) }
	for i := range all {
		c, _ := connect(t, l,
			mqtt.Connect{Version: mqtt.V5, ClientID: fmt.Sprint("burst", i), CleanStart: true})
		all[i] = c
		s := &mqtt.Subscribe{PacketID: 1}
		for j := range filters {
			filter := name(i, j)
			if j%4 == 0 {
				filter += "/+/#"
			}
			s.Subscriptions = append(s.Subscriptions, mqtt.Subscription{Filter: filter, Options: 1})
		}
		c.send(s)
		c.read()
		for j := range retained {
			c.send(&mqtt.Publish{
				Topic: []byte("retained/" + name(i, j)), QoS: 1, PacketID: 1, Retain: true,
				Payload: make([]byte, 200),
			})
			c.read() // PUBACK
		}
	}
	full()
	for i, c := range all {
		for j := range retained {
			c.send(&mqtt.Publish{
				Topic: []byte("retained/" + name(i, j)), QoS: 1, PacketID: 1, Retain: true,
			})
			c.read()
		}
		c.send(&mqtt.Disconnect{})
		c.read() // the end
	}
	testenv.Until(t, "all clients are gone", func() bool {
		s := b.Stats()
		return s.Connections+s.Sessions == 0
	})
}

// TestMemoryReturnsAfterABurst is not parallel, because it measures the heap of the whole process.
func TestMemoryReturnsAfterABurst(t *testing.T) {
	b, l := serve(t, broker.Options{})
	burst(t, b, l, func() {}) // so that pools and tables have their final size
	before := heapInUse()
	var peak int64
	burst(t, b, l, func() { peak = heapInUse() })
	s := b.Stats()
	if s.Connections != 0 || s.Sessions != 0 || s.Subscriptions != 0 || s.Retained != 0 {
		t.Fatalf("something is left: %+v", s)
	}
	grown, left := peak-before, heapInUse()-before
	t.Logf("%d kB at the peak, of which %d kB are left", grown>>10, left>>10)
	if grown < 5<<20 {
		t.Fatalf("the burst took %d bytes: too few to tell", grown)
	}
	// The memory of tables and pools is also in the first measurement. Each kind of leak would
	// leave much more than a tenth.
	if left > grown/10 {
		t.Errorf("%d bytes of %d are left after the burst", left, grown)
	}
}

// Most clients subscribe once, and stay. The search for retained messages must leave nothing.
func TestASubscriptionKeepsNothingOfItsRetainedMessages(t *testing.T) {
	_, l := serve(t, broker.Options{})
	all := make([]*client, 1000)
	for i := range all {
		all[i], _ = connect(t, l, clean(fmt.Sprint("c", i)))
	}
	before := heapInUse()
	for _, c := range all {
		c.subscribe("t")
		c.quiet()
	}
	if each := (heapInUse() - before) / int64(len(all)); each > 150 {
		t.Errorf("a subscription takes %d bytes", each)
	}
}
