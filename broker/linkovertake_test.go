package broker_test

import (
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// retainAsPublished is the option of a subscription that keeps the RETAIN flag.
const retainAsPublished = 1 << 3

func TestAMessageThatANewerOneHasOvertakenIsNotRetainedByTheOtherBroker(t *testing.T) {
	for _, isStored := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := serve(t, broker.Options{})
			link, err := b.OpenLink(t.Context(), broker.MailboxOptions{
				ID: "local", Stored: isStored, Filters: toGet(1|retainAsPublished, "#"),
			})
			if err != nil {
				t.Fatal(err)
			}
			r := accept(t, link, asBridge, oneAtATime(false))
			synctest.Wait()
			retain := func(topic, payload string, qos byte) {
				m := store.Message{Topic: topic, Payload: []byte(payload), QoS: qos, Retain: true}
				inject(t, b, &m)
			}
			retain("first", "in flight", 1)
			inFlight := r.receive("first", "in flight")
			for topic, newer := range map[string]string{"changed": "new", "cleared": ""} {
				retain(topic, "old", 1)
				retain(topic, newer, 0)
				if !r.receive(topic, newer).Retain {
					t.Errorf("the newer message of %s is not retained", topic)
				}
			}
			retain("twice", "old", 0)
			r.receive("twice", "old")
			retain("twice", "new", 1)
			for range 3 {
				r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: inFlight.PacketID})
				inFlight = r.read().(*mqtt.Publish)
				if inFlight.Retain != (string(inFlight.Payload) == "new") {
					t.Errorf("with a store: %t; got %v", isStored, inFlight)
				}
			}
			r.leave()
		})
	}
}

// overtakenByClearing returns a connection on which a clearing at QoS 0 has overtaken a value of
// z/a. That waits behind a message in flight, whose packet id is returned, too.
func overtakenByClearing(
	t *testing.T, b *broker.Broker, link *broker.Link, ack mqtt.Connack,
) (*otherBroker, uint16) {
	t.Helper()
	r := acceptInBubble(t, link, ack)
	inject(t, b, &store.Message{Topic: "z/first", Payload: []byte("in flight"), QoS: 1})
	inFlight := r.receive("z/first", "in flight")
	injectRetained(t, b, "z/a", "old", 1)
	injectRetained(t, b, "z/a", "", 0)
	r.receive("z/a", "")
	synctest.Wait()
	return r, inFlight.PacketID
}

func TestAClearingThatHasOvertakenAValueOutlivesTheConnection(t *testing.T) {
	for _, limit := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := serve(t, broker.Options{})
			options := broker.MailboxOptions{
				Filters: toGet(1|retainAsPublished, "z/#"), MaxMessages: limit,
			}
			link := openLink(t, b, options)
			r, _ := overtakenByClearing(t, b, link, oneAtATime(false))
			r.leave()
			link.Close(false)

			r = acceptInBubble(t, openLink(t, b, options), oneAtATime(true))
			r.complete("z/first", "in flight")
			r.complete("z/a", "old")
			if !r.complete("z/a", "").Retain {
				t.Error("the topic is not cleared")
			}
			r.expectNoMore()
		})
	}
}

func TestAClearingFollowsAValueThatHasNoAnswerYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, broker.Options{})
		link := openLink(t, b, broker.MailboxOptions{Filters: toGet(1|retainAsPublished, "z/#")})
		r := acceptInBubble(t, link, mqtt.Connack{})
		injectRetained(t, b, "z/a", "old", 1)
		r.receive("z/a", "old")
		injectRetained(t, b, "z/a", "", 0)
		r.receive("z/a", "")
		synctest.Wait()
		r.leave()

		r = acceptInBubble(t, link, mqtt.Connack{SessionPresent: true})
		r.complete("z/a", "old")
		if !r.complete("z/a", "").Retain {
			t.Error("the topic is not cleared")
		}
		r.expectNoMore()
	})
}

func TestAClearingIsNotRepeatedAfterANewerValue(t *testing.T) {
	for _, reconnects := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := serve(t, broker.Options{})
			link := openLink(t, b,
				broker.MailboxOptions{Filters: toGet(1|retainAsPublished, "z/#")})
			r, inFlight := overtakenByClearing(t, b, link, oneAtATime(false))
			if reconnects {
				r.leave()
				r = acceptInBubble(t, link, oneAtATime(true))
				r.receive("z/first", "in flight")
			}
			injectRetained(t, b, "z/a", "new", 0)
			r.receive("z/a", "new")
			r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: inFlight})
			if r.complete("z/a", "old").Retain {
				t.Error("the old value is retained")
			}
			r.expectNoMore()
		})
	}
}

func TestAClearingThatOvertakesNothingIsNotQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, broker.Options{})
		link := openLink(t, b, broker.MailboxOptions{Filters: toGet(1|retainAsPublished, "z/#")})
		r := acceptInBubble(t, link, mqtt.Connack{})
		injectRetained(t, b, "z/a", "old", 1)
		r.complete("z/a", "old")
		synctest.Wait()
		injectRetained(t, b, "z/a", "", 0)
		r.receive("z/a", "")
		r.expectNoMore()
		if got, _ := link.Queue(); got != 1 {
			t.Errorf("the queue has got %d messages", got)
		}
	})
}

func TestTheCopyOfAClearingIsNewsOnlyIfItClears(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	injectRetained(t, b, "z/set", "old", 1)
	news := make(chan string, 2)
	flow, err := b.Consume(t.Context(), broker.MailboxOptions{
		ID: "$flow/f/a", Filters: toGet(1, "z/#"),
		Match: func(m *store.Message, _ *broker.Memo) bool {
			news <- m.Topic
			return false
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer flow.Close(true)
	c, _ := connect(t, l, clean("bridge"))
	for _, topic := range []string{"z/cleared", "z/set"} {
		p := &mqtt.Publish{Topic: []byte(topic), Retain: true}
		p.Properties.User = []mqtt.UserProperty{{Name: []byte("unio-resent")}}
		p.Properties.Set(mqtt.PropUser)
		c.send(p)
	}
	if got := testenv.Receive(t, news); got != "z/set" {
		t.Errorf("the flow gets %s", got)
	}
}

func TestACopyThatIsSentAgainDoesNotUndoAClearing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, link := withRetained(t, 2)
		r := acceptInBubble(t, link, mqtt.Connack{})
		r.receive(numbered(0), "old")
		r.receive(numbered(1), "old")
		r.leave()
		link.Close(false)

		link = openLink(t, b, broker.MailboxOptions{Filters: toGet(1|retainAsPublished, "z/#")})
		r = acceptInBubble(t, link, oneAtATime(true))
		inFlight := r.receive(numbered(0), "old")
		injectRetained(t, b, numbered(1), "", 0)
		r.receive(numbered(1), "")
		r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: inFlight.PacketID})
		if r.receive(numbered(1), "old").Retain {
			t.Error("the old value is retained")
		}
		r.leave()
	})
}

func TestARefusedCopyIsNotRepeatedAfterANewerValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, link := withRetained(t, 1)
		r := acceptInBubble(t, link, mqtt.Connack{})
		refused := r.receive(numbered(0), "old")
		injectRetained(t, b, numbered(0), "new", 0)
		r.receive(numbered(0), "new")
		r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: refused.PacketID, Reason: mqtt.QuotaExceeded})
		inject(t, b, &store.Message{Topic: "z/next", Payload: []byte("1"), QoS: 1})
		r.complete("z/next", "1")
		r.leave()
	})
}
