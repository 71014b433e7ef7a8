package broker_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// retain stores retained messages r/0/x, r/1/x, ...
func retain(t *testing.T, l *memnet.Listener, n int) {
	t.Helper()
	pub, _ := connect(t, l, clean("retainer"))
	for i := range n {
		pub.send(&mqtt.Publish{
			QoS: 1, PacketID: 1, Retain: true, Topic: fmt.Appendf(nil, "r/%d/x", i),
			Payload: make([]byte, 100),
		})
		pub.read()
	}
	pub.send(&mqtt.Disconnect{})
}

// subscribeAll is a SUBSCRIBE to n filters at QoS 1.
func subscribeAll(n int, filter func(i int) string) *mqtt.Subscribe {
	s := &mqtt.Subscribe{PacketID: 1}
	for i := range n {
		s.Subscriptions = append(s.Subscriptions, mqtt.Subscription{Filter: filter(i), Options: 1})
	}
	return s
}

// TestRetainedMessagesForManySubscriptionsDoNotFillMemory has a client subscribe ten thousand times
// to all retained messages, in one packet and in many. The client reads nothing. So only cursors
// may wait in memory.
func TestRetainedMessagesForManySubscriptionsDoNotFillMemory(t *testing.T) {
	b, l := serveNarrow(t, broker.Options{Limits: broker.Limits{MaxSubscriptions: broker.None}})
	const n = 10_000
	retain(t, l, 1000)
	bomb, _ := connect(t, l, clean("bomb"))
	before := heapInUse()
	bomb.send(subscribeAll(n, func(int) string { return "#" }))
	if a, ok := bomb.read().(*mqtt.Suback); !ok || len(a.Reasons) != n || a.Reasons[n-1].Failed() {
		t.Fatalf("%+v", a)
	}
	for range 100 {
		bomb.send(subscribeAll(10, func(i int) string { return "+/+/" + string("x#+"[i%3]) }))
	}
	other, _ := connect(t, l, clean("other")) // the broker must answer it meanwhile
	if code := other.publish("t", "x"); code.Failed() {
		t.Errorf("another client's message: %v", code)
	}
	if grown := heapInUse() - before; grown > 3<<20 {
		t.Errorf("%d bytes for two subscriptions", grown)
	}
	if n := b.Stats().RetainedPending; n == 0 || n > 4 {
		t.Errorf("%d subscriptions wait for retained messages", n)
	}
	_ = bomb.nc.Close()
	for end := time.Now().Add(10 * time.Second); b.Stats().Connections > 1 &&
		time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	if n := b.Stats().RetainedPending; n != 0 {
		t.Errorf("%d subscriptions wait for retained messages, of nobody", n)
	}
}

// TestALongSearchDelaysNoAnswer subscribes with many filters, each of which needs a search through
// many names. SUBACK and the answers to later packets must not wait for the search.
func TestALongSearchDelaysNoAnswer(t *testing.T) {
	b, l := serve(t, broker.Options{})
	retain(t, l, 3000)
	sub, _ := connect(t, l, clean("sub"))
	const n = 1000
	release := b.HoldSearches()
	sub.send(subscribeAll(n, func(i int) string { return fmt.Sprintf("+/+/%d", i) }),
		&mqtt.Pingreq{})
	if a, ok := sub.read().(*mqtt.Suback); !ok || len(a.Reasons) != n {
		t.Fatalf("%+v", a)
	}
	if _, ok := sub.read().(*mqtt.Pingresp); !ok {
		t.Error("no PINGRESP")
	}
	if left := b.Stats().RetainedPending; left < n {
		t.Errorf("the search was over, but for %d of %d, before the client was answered", left, n)
	}
	release()
	sub.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{fmt.Sprintf("+/+/%d", n-1)}})
	sub.read()
	sub.send(subscribeAll(1, func(int) string { return "r/7/x" }))
	sub.read() // SUBACK
	if m := sub.message(); string(m.Topic) != "r/7/x" {
		t.Errorf("got %s", m.Topic)
	}
	if left := b.Stats().RetainedPending; left != 0 {
		t.Errorf("%d subscriptions wait", left)
	}
}

func TestManyFiltersDoNotEachSearchAllRetainedMessages(t *testing.T) {
	for name, p := range map[string]mqtt.Connect{"clean": clean("sub"), "stored": stored("sub")} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const n = 2000
				b, l := serve(t, broker.Options{})
				retain(t, l, n)
				sub, _ := connect(t, l, p)
				defer b.HoldSearches()()
				sub.send(subscribeAll(n, func(i int) string {
					if i%500 == 499 {
						return fmt.Sprintf("+/%d/+", i)
					}
					return fmt.Sprintf("+/+/%d", i)
				}))
				steps := 0
				for synctest.Wait(); b.Stats().RetainedPending > 0; synctest.Wait() {
					steps++
					if steps > 50 { // a search for each filter takes a thousand
						t.Fatalf("%d subscriptions still wait", b.Stats().RetainedPending)
					}
					b.StepSearch()
				}
				sub.read() // SUBACK
				for i := 499; i < n; i += 500 {
					if got := string(sub.message().Topic); got != fmt.Sprintf("r/%d/x", i) {
						t.Errorf("got %s, want r/%d/x", got, i)
					}
				}
			})
		})
	}
}

// enqueues is a store that counts the messages that it has put into queues.
type enqueues struct {
	store.Store
	n atomic.Int64
}

func (s *enqueues) Commit(tx *store.Tx) {
	done := tx.Done
	tx.Done = func(err error) {
		for _, c := range tx.Commands {
			if c.Op == store.Enqueue && !c.Dropped {
				s.n.Add(1)
			}
		}
		tx.Done = done
		done(err)
	}
	s.Store.Commit(tx)
}

// TestSubscribingAgainKeepsToTheLimitOfTheQueue has a client subscribe again and again to more
// retained messages than its queue can take, without an acknowledgement. Then the client takes them
// all.
func TestSubscribingAgainKeepsToTheLimitOfTheQueue(t *testing.T) {
	const limit, all = 100, 1000
	s := &enqueues{Store: memory.New()}
	b, l := serve(t, broker.Options{Store: s, Limits: broker.Limits{MaxQueuedMessages: limit}})
	retain(t, l, all)
	sub, _ := connect(t, l, stored("sub"))
	var waiting []*mqtt.Publish
	for range 200 {
		sub.send(subscribeAll(1, func(int) string { return "#" }))
		for {
			p := sub.read()
			if m, ok := p.(*mqtt.Publish); ok {
				waiting = append(waiting, m)
			} else {
				break
			}
		}
	}
	if n := s.n.Load(); n > limit+20 {
		t.Fatalf("%d messages are queued, the limit is %d and the window 20", n, limit)
	}
	seen := make(map[string]bool)
	take := func(m *mqtt.Publish) {
		seen[string(m.Topic)] = true
		sub.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: m.PacketID})
	}
	for _, m := range waiting {
		take(m)
	}
	for len(seen) < all {
		take(sub.message())
	}
	if d := b.Stats().Dropped; d != [broker.DropCauses]int64{} {
		t.Errorf("drops: %v", d)
	}
}

// TestSubackComesBeforeRetainedMessages checks the order for stored sessions and for others. Some
// clients ignore messages until they have received SUBACK.
func TestSubackComesBeforeRetainedMessages(t *testing.T) {
	_, l := serve(t, broker.Options{})
	retain(t, l, 3)
	for qos := range byte(3) {
		for _, p := range []mqtt.Connect{
			clean(fmt.Sprint("clean", qos)), stored(fmt.Sprint("stored", qos)),
		} {
			sub, _ := connect(t, l, p)
			sub.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
				{Filter: "r/#", Options: mqtt.SubscribeOptions(qos)},
			}})
			if a, ok := sub.read().(*mqtt.Suback); !ok {
				t.Errorf("%s got %T first", p.ClientID, a)
			}
			for range 3 {
				if m := sub.message(); !m.Retain {
					t.Errorf("%s got %+v", p.ClientID, m)
				}
			}
			sub.quiet()
		}
	}
}

// TestRetainedMessagesOfAStoredSessionOutlastItsConnection ends the connection while the window is
// full. The next connection must get the messages that the queue could take.
func TestRetainedMessagesOfAStoredSessionOutlastItsConnection(t *testing.T) {
	const all, window, limit = 500, 20, 300
	synctest.Test(t, func(t *testing.T) {
		_, l := serve(t, broker.Options{Limits: broker.Limits{MaxQueuedMessages: limit}})
		retain(t, l, all)
		sub, _ := connect(t, l, stored("sub"))
		sub.send(subscribeAll(1, func(int) string { return "#" }))
		sub.read()
		for range window {
			sub.message()
		}
		_ = sub.nc.Close()
		synctest.Wait()
		p := stored("sub")
		p.CleanStart = false
		again, ack := connect(t, l, p)
		if !ack.SessionPresent {
			t.Fatal("no session")
		}
		seen := make(map[string]bool)
		for range window + limit {
			m := again.message()
			seen[string(m.Topic)] = true
			again.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: m.PacketID})
		}
		again.quiet()
		if len(seen) != window+limit {
			t.Errorf("%d messages came, want %d", len(seen), window+limit)
		}
	})
}

// TestMessageRetainedAfterTheSubscriptionComesOnce publishes while the search for retained messages
// waits for the window.
func TestMessageRetainedAfterTheSubscriptionComesOnce(t *testing.T) {
	_, l := serve(t, broker.Options{Limits: broker.Limits{MaxInflight: 1}})
	retain(t, l, 3)
	sub, _ := connect(t, l, clean("sub"))
	sub.send(subscribeAll(1, func(int) string { return "r/#" }))
	sub.read()
	first := sub.message()
	pub, _ := connect(t, l, clean("pub"))
	pub.send(&mqtt.Publish{
		QoS: 1, PacketID: 1, Retain: true, Topic: []byte("r/2/x"), Payload: []byte("new"),
	})
	pub.read()
	got := map[string]int{string(first.Topic): 1}
	for m := first; len(got) < 3; {
		sub.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: m.PacketID})
		m = sub.message()
		got[string(m.Topic)]++
		if string(m.Topic) == "r/2/x" && (m.Retain || string(m.Payload) != "new") {
			t.Errorf("got the old one: %+v", m)
		}
		sub.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: m.PacketID})
	}
	sub.quiet()
}

// TestSubscribeAndUnsubscribeInOneWriteGetRetainedMessages sends both packets in one write, like
// clients that only want to see the retained messages.
func TestSubscribeAndUnsubscribeInOneWriteGetRetainedMessages(t *testing.T) {
	b, l := serve(t, broker.Options{})
	retain(t, l, 10)
	for _, p := range []mqtt.Connect{clean("clean"), stored("stored")} {
		sub, _ := connect(t, l, p)
		take := func(m *mqtt.Publish) {
			if m.QoS > 0 {
				sub.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: m.PacketID})
			}
		}
		for qos := range byte(2) {
			sub.send(
				&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
					{Filter: "r/#", Options: mqtt.SubscribeOptions(qos)},
				}},
				&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"r/#"}},
			)
			n := 0
			for answers := 0; answers < 2; {
				if m, ok := sub.read().(*mqtt.Publish); ok {
					take(m)
					n++
				} else {
					answers++
				}
			}
			for ; n < 10; n++ {
				take(sub.message())
			}
			sub.quiet()
		}
	}
	if n := b.Stats().RetainedPending; n != 0 {
		t.Errorf("%d subscriptions wait", n)
	}
}

// lateStore delays the answer to each transaction that drops a message, until the test calls the
// function in late.
type lateStore struct {
	store.Store
	late chan func()
}

func (s *lateStore) Commit(tx *store.Tx) {
	done := tx.Done
	tx.Done = func(err error) {
		tx.Done = done
		if slices.ContainsFunc(tx.Commands, func(c store.Command) bool { return c.Dropped }) {
			s.late <- func() { done(err) }
			return
		}
		done(err)
	}
	s.Store.Commit(tx)
}

// TestSearchContinuesIfTheQueueIsEmptiedBeforeTheStoreReportsThatItWasFull has a client take all
// messages of its queue before the store answers that there was no room.
func TestSearchContinuesIfTheQueueIsEmptiedBeforeTheStoreReportsThatItWasFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &lateStore{Store: memory.New(), late: make(chan func(), 1)}
		_, l := serve(t,
			broker.Options{Store: s, Limits: broker.Limits{MaxQueuedMessages: 4, MaxInflight: 1}})
		retain(t, l, 5)
		sub, _ := connect(t, l, stored("sub"))
		sub.send(subscribeAll(2, func(i int) string { return [...]string{"r/#", "live"}[i] }))
		sub.read()
		waits := sub.message() // and the next one is in the queue
		pub, _ := connect(t, l, clean("pub"))
		for range 3 {
			_ = pub.publish("live", "x") // the queue is full
		}
		for _, want := range []string{"r/1/x", "live", "live", "live", "r/2/x"} {
			sub.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: waits.PacketID})
			waits = sub.message()
			if string(waits.Topic) != want {
				t.Fatalf("got %s, want %s", waits.Topic, want)
			}
		}
		sub.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: waits.PacketID})
		synctest.Wait()
		(<-s.late)() // there was no room for r/3/x
		synctest.Wait()
		sub.send(&mqtt.Pingreq{}) // without a message, the answer to this would come first
		for _, want := range []string{"r/3/x", "r/4/x"} {
			waits = sub.message()
			if string(waits.Topic) != want {
				t.Errorf("got %s, want %s", waits.Topic, want)
			}
			if want == "r/3/x" {
				sub.read() // PINGRESP
			}
			sub.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: waits.PacketID})
		}
	})
}

// TestRetainedMessagesComeOnceUnderALimitOfBytes retains a message that is larger than the queue,
// among smaller ones.
func TestRetainedMessagesComeOnceUnderALimitOfBytes(t *testing.T) {
	_, l := serve(t, broker.Options{Limits: broker.Limits{MaxQueuedBytes: 2000}})
	pub, _ := connect(t, l, clean("pub"))
	const all = 20
	for i := range all {
		size := 10
		if i == 3 {
			size = 3000
		}
		pub.send(&mqtt.Publish{
			QoS: 1, PacketID: 1, Retain: true, Topic: fmt.Appendf(nil, "r/%02d", i),
			Payload: make([]byte, size),
		})
		pub.read()
	}
	sub, _ := connect(t, l, stored("sub"))
	sub.send(subscribeAll(1, func(int) string { return "#" }))
	sub.read()
	for i := range all {
		m := sub.message()
		if want := fmt.Sprintf("r/%02d", i); string(m.Topic) != want {
			t.Fatalf("message %d is of %s, want %s", i, m.Topic, want)
		}
		sub.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: m.PacketID})
	}
	sub.quiet()
}
