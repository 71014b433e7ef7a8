package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func injectRetained(t testing.TB, b *broker.Broker, topic, payload string, qos byte) {
	t.Helper()
	inject(t, b, &store.Message{Topic: topic, Payload: []byte(payload), QoS: qos, Retain: true})
}

// acceptInBubble is accept for a test in virtual time, where a missing packet must end the wait.
func acceptInBubble(t *testing.T, link *broker.Link, ack mqtt.Connack) *otherBroker {
	t.Helper()
	r := accept(t, link, asBridge, ack)
	if err := r.nc.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return r
}

// complete receives a message, and completes its exchange. It answers PINGREQs before it.
func (r *otherBroker) complete(topic, payload string) *mqtt.Publish {
	r.t.Helper()
	got := r.read()
	for _, isPing := got.(*mqtt.Pingreq); isPing; _, isPing = got.(*mqtt.Pingreq) {
		r.send(&mqtt.Pingresp{})
		got = r.read()
	}
	p, ok := got.(*mqtt.Publish)
	if !ok || string(p.Topic) != topic || string(p.Payload) != payload {
		r.t.Fatalf("got %v; want %q on %s", got, payload, topic)
	}
	switch p.QoS {
	case 1:
		r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
	case 2:
		r.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: p.PacketID})
		r.acknowledged(mqtt.PUBREL, p.PacketID)
		r.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: p.PacketID})
	}
	return p
}

// expectNoMore ends the connection, on which the Link must have nothing else to send.
func (r *otherBroker) expectNoMore() {
	r.t.Helper()
	synctest.Wait()
	r.sync()
	r.leave()
}

func TestAValueThatHasWaitedInTheQueueArrivesOnce(t *testing.T) {
	for _, hasSession := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := serve(t, broker.Options{})
			link := openLink(t, b, broker.MailboxOptions{
				Filters: toGet(2|retainAsPublished, "z/#"), MaxMessages: 3,
			})
			injectRetained(t, b, "z/once", "queued", 2)
			injectRetained(t, b, "z/switch", "on", 2)
			injectRetained(t, b, "z/switch", "off", 2)
			injectRetained(t, b, "z/switch", "on", 2) // The queue is full.
			r := acceptInBubble(t, link, oneAtATime(hasSession))
			r.complete("z/once", "queued")
			for _, payload := range []string{"on", "off", "on"} {
				r.complete("z/switch", payload)
			}
			r.expectNoMore()
		})
	}
}

func TestAConnectedLinkMakesUpForValuesThatItsFullQueueHasDropped(t *testing.T) {
	for _, isStored := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := serve(t, broker.Options{})
			link, err := b.OpenLink(t.Context(), broker.MailboxOptions{
				ID: "local", Stored: isStored, MaxMessages: 1,
				Filters: toGet(1|retainAsPublished, "z/#"),
			})
			if err != nil {
				t.Fatal(err)
			}
			r := acceptInBubble(t, link, oneAtATime(false))
			injectRetained(t, b, "z/first", "in flight", 1)
			synctest.Wait()
			injectRetained(t, b, "z/stale", "queued", 1)
			injectRetained(t, b, "z/replaced", "dropped", 1)
			injectRetained(t, b, "z/stale", "dropped", 1)
			injectRetained(t, b, "z/stale", "dropped last", 1)
			injectRetained(t, b, "z/other", "dropped", 1)
			injectRetained(t, b, "z/replaced", "sent", 0)
			synctest.Wait()
			inFlight := r.receive("z/first", "in flight")
			r.receive("z/replaced", "sent")
			r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: inFlight.PacketID})
			r.complete("z/stale", "queued")
			if !r.complete("z/stale", "dropped last").Retain {
				t.Error("the current value is not retained")
			}
			r.complete("z/other", "dropped")
			r.expectNoMore()
		})
	}
}

func TestAValueThatIsMadeUpForFollowsTheQueueAtQoS0Too(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, broker.Options{})
		link := openLink(t, b, broker.MailboxOptions{
			Filters: toGet(1|retainAsPublished, "z/#"), MaxMessages: 1, StoreQoS0: true,
		})
		r := acceptInBubble(t, link, oneAtATime(false))
		payloads := []string{"in flight", "queued", "dropped"}
		for _, payload := range payloads {
			injectRetained(t, b, "z/a", payload, 0)
			synctest.Wait()
		}
		for _, payload := range payloads {
			r.complete("z/a", payload)
		}
		r.expectNoMore()
	})
}
