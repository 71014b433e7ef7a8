package broker_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// withRetained returns a Link whose broker has retained "old" on the topics z/000, z/001 and so on.
func withRetained(t *testing.T, count int) (*broker.Broker, *broker.Link) {
	t.Helper()
	b, _ := serve(t, broker.Options{})
	for i := range count {
		inject(t, b,
			&store.Message{Topic: numbered(i), Payload: []byte("old"), QoS: 1, Retain: true})
	}
	return b, openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "z/#")})
}

func numbered(i int) string { return fmt.Sprintf("z/%03d", i) }

// oneAtATime returns a CONNACK that allows one message in flight.
func oneAtATime(hasSession bool) mqtt.Connack {
	ack := mqtt.Connack{SessionPresent: hasSession}
	ack.Properties.ReceiveMaximum = 1
	ack.Properties.Set(mqtt.PropReceiveMaximum)
	return ack
}

// ofUnio returns a CONNACK that says that the other broker is a Unio.
func ofUnio(ack mqtt.Connack) mqtt.Connack {
	ack.Properties.AddUser("unio-bridge", "")
	return ack
}

func (r *otherBroker) takeOld(i int) {
	r.t.Helper()
	r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: r.receive(numbered(i), "old").PacketID})
}

func TestACopyDoesNotFollowANewerMessageAtQoS0(t *testing.T) {
	t.Parallel()
	b, link := withRetained(t, 3)
	r := accept(t, link, asBridge, oneAtATime(false))
	first := r.receive(numbered(0), "old")
	inject(t, b, &store.Message{Topic: numbered(1), Payload: []byte("new"), Retain: true})
	r.receive(numbered(1), "new")
	r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: first.PacketID})
	r.takeOld(2)
	r.leave()
}

func TestAFirstTransferGoesOnAtTheInterruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const values, cutAt = 200, 70
		b, link := withRetained(t, values)
		r := acceptInBubble(t, link, ofUnio(oneAtATime(false)))
		for i := range cutAt {
			r.takeOld(i)
		}
		r.receive(numbered(cutAt), "old")
		r.leave()
		link.Close(false)
		synctest.Wait()

		link = openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "z/#")})
		r = acceptInBubble(t, link, ofUnio(oneAtATime(true)))
		for i := cutAt; i < values; i++ {
			r.takeOld(i)
		}
		r.expectNoMore()
	})
}

func TestAUnioGetsAllValuesAgainOnlyIfItHasLostTheSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, link := withRetained(t, 1)
		for _, hasSession := range []bool{false, true, false} {
			r := acceptInBubble(t, link, ofUnio(oneAtATime(hasSession)))
			if !hasSession {
				r.takeOld(0)
			}
			r.expectNoMore()
		}
	})
}

func TestAUnioGetsAllValuesOnceAfterAReleaseWithoutARecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, link := withRetained(t, 1)
		r := acceptInBubble(t, link, ofUnio(oneAtATime(false)))
		r.takeOld(0)
		r.expectNoMore()
		link.Close(false)
		tx := &store.Tx{Done: func(error) {}}
		tx.Delete(format.BridgeTransferTable, "local")
		b.Store().Commit(tx)
		synctest.Wait()

		link = openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "z/#")})
		r = acceptInBubble(t, link, ofUnio(oneAtATime(true)))
		r.takeOld(0)
		r.expectNoMore()
		acceptInBubble(t, link, ofUnio(oneAtATime(true))).expectNoMore()
	})
}

func TestARetainedMessageThatAnOperatorHasDroppedIsNotSentAgain(t *testing.T) {
	t.Parallel()
	b, link := withRetained(t, 1)
	r := accept(t, link, asBridge, mqtt.Connack{})
	r.receive(numbered(0), "old")
	r.leave()
	oldest, _ := link.Oldest()
	if isDropped, err := link.DropOldest(t.Context(), oldest.Ordinal); !isDropped || err != nil {
		t.Fatal(isDropped, err)
	}
	link.Close(false)

	link = openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "z/#")})
	r = accept(t, link, asBridge, oneAtATime(false))
	inject(t, b, &store.Message{Topic: "z/next", Payload: []byte("live"), QoS: 1})
	r.receive("z/next", "live")
	r.leave()
}

func TestAnInterruptedTransferSendsItsBeginningLast(t *testing.T) {
	t.Parallel()
	const values, chunk = 70, 64
	_, link := withRetained(t, values)
	r := accept(t, link, asBridge, oneAtATime(false))
	for i := range chunk {
		r.takeOld(i)
	}
	r.receive(numbered(chunk), "old")
	r.leave()
	r = accept(t, link, asBridge, oneAtATime(true))
	for i := range values {
		r.takeOld((chunk + i) % values)
	}
	r.sync()
	r.leave()
}

func TestCopiesTakeNoRoomFromOtherMessages(t *testing.T) {
	t.Parallel()
	const limit = 10
	b, link := withRetained(t, 30)
	link.Close(false)
	link = openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "z/#"), MaxMessages: limit})
	r := accept(t, link, asBridge, oneAtATime(false))
	r.receive(numbered(0), "old")
	r.leave()
	for i := range limit {
		inject(t, b, &store.Message{Topic: "z/live", Payload: fmt.Append(nil, i), QoS: 1})
	}
	r = accept(t, link, asBridge, oneAtATime(true))
	for i := range 30 {
		r.takeOld(i)
	}
	for i := range limit {
		r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: r.receive("z/live", fmt.Sprint(i)).PacketID})
	}
	r.leave()
}

func TestEachTransferEndsOnALinkThatKeepsDropping(t *testing.T) {
	const values, perConnection = 300, 100
	for _, hasSession := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b, link := withRetained(t, values)
			link.Close(false)
			inject(t, b,
				&store.Message{Topic: "last", Payload: []byte("old"), QoS: 1, Retain: true})
			link = openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "z/#", "last")})
			got := make(map[string]bool)
			connectFor := func(messages int) {
				r := accept(t, link, asBridge, oneAtATime(hasSession))
				for range messages {
					p := r.read().(*mqtt.Publish)
					got[string(p.Topic)] = true
					r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
				}
				synctest.Wait()
				r.leave()
			}
			connectFor(values + 1)
			clear(got)
			for range 6 {
				connectFor(perConnection)
			}
			if len(got) != values+1 {
				t.Errorf("with a session: %t; %d values have arrived", hasSession, len(got))
			}
		})
	}
}

func TestATransferSendsAValueWhoseChangeAFullQueueHasDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, link := withRetained(t, 1)
		link.Close(false)
		link = openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "z/#"), MaxMessages: 2})
		live := &store.Message{Topic: "z/live", Payload: []byte("on"), QoS: 1}
		inject(t, b, live)
		inject(t, b, live)
		r := accept(t, link, asBridge, oneAtATime(false))
		if err := r.nc.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		inFlight := r.receive("z/live", "on")
		synctest.Wait()
		inject(t, b, live)
		inject(t, b,
			&store.Message{Topic: numbered(0), Payload: []byte("new"), QoS: 1, Retain: true})
		if n := b.Stats().Dropped[broker.DropQueueFull]; n != 1 {
			t.Fatalf("%d drops are counted", n)
		}
		for range 2 {
			r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: inFlight.PacketID})
			inFlight = r.receive("z/live", "on")
		}
		r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: inFlight.PacketID})
		r.receive(numbered(0), "new")
		r.leave()
	})
}

func TestAChangeBetweenTwoLinksIsSentIfTheSecondOneWantsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, link := withRetained(t, 0)
		link.Close(false)
		link = openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "z/#", "y/#")})
		acceptInBubble(t, link, ofUnio(oneAtATime(false))).expectNoMore()
		link.Close(false)
		for _, name := range []string{"y/1", "z/1"} {
			inject(t, b, &store.Message{Topic: name, Payload: []byte("new"), Retain: true})
		}
		link = openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "z/#")})
		r := acceptInBubble(t, link, ofUnio(oneAtATime(true)))
		r.receive("z/1", "new")
		r.expectNoMore()
	})
}

func TestAValueAtQoS0IsSentAgainIfItHasLeftBehindAnUnansweredMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, link := withRetained(t, 0)
		acceptInBubble(t, link, ofUnio(mqtt.Connack{})).expectNoMore()
		inject(t, b, &store.Message{Topic: "z/event", Payload: []byte("on"), QoS: 1})
		inject(t, b, &store.Message{Topic: "z/value", Payload: []byte("new"), Retain: true})
		for range 2 {
			r := acceptInBubble(t, link, ofUnio(mqtt.Connack{SessionPresent: true}))
			r.receive("z/event", "on")
			r.receive("z/value", "new")
			r.leave()
		}
	})
}

// holdingStore holds back the transaction that queues a retained message, while held is not nil.
type holdingStore struct {
	store.Store
	held chan *store.Tx
}

func (s *holdingStore) Commit(tx *store.Tx) {
	queuesValue := func(c store.Command) bool { return c.Op == store.Enqueue && c.Delivery.Retain }
	if s.held != nil && slices.ContainsFunc(tx.Commands, queuesValue) {
		s.held <- tx
		return
	}
	s.Store.Commit(tx)
}

func TestAChangeThatAFullQueueDropsWhileItsLinkIsReplacedIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &holdingStore{Store: memory.New(), held: make(chan *store.Tx, 1)}
		b, _ := serve(t, broker.Options{Store: s})
		bridged := byte(mqtt.SubscribeOptions(1).Bridged())
		o := broker.MailboxOptions{Filters: toGet(bridged, "z/#"), MaxMessages: 1}
		link := openLink(t, b, o)
		acceptInBubble(t, link, ofUnio(mqtt.Connack{})).expectNoMore()
		inject(t, b, &store.Message{Topic: "z/event", Payload: []byte("on"), QoS: 1})
		inject(t, b, &store.Message{Topic: "z/value", Payload: []byte("new"), QoS: 1, Retain: true})
		link.Close(false)
		link = openLink(t, b, o)
		s.Store.Commit(<-s.held)
		s.held = nil

		r := acceptInBubble(t, link, ofUnio(mqtt.Connack{SessionPresent: true}))
		r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: r.receive("z/event", "on").PacketID})
		r.receive("z/value", "new")
		r.leave()
	})
}
