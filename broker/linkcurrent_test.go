package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func injectRetained(t *testing.T, b *broker.Broker, topic, payload string, qos byte) {
	t.Helper()
	inject(t, b, &store.Message{Topic: topic, Payload: []byte(payload), QoS: qos, Retain: true})
}

// acceptInBubble is accept for a test in virtual time, where a missing packet must end the wait.
// The Link sends all retained messages at each connect.
func acceptInBubble(t *testing.T, link *broker.Link, ack mqtt.Connack) *otherBroker {
	t.Helper()
	peer := asBridge
	peer.ResendsRetained = func(string) bool { return true }
	r := accept(t, link, peer, ack)
	if err := r.nc.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return r
}

// complete receives a message, and completes its exchange.
func (r *otherBroker) complete(topic, payload string) *mqtt.Publish {
	r.t.Helper()
	p := r.receive(topic, payload)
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
