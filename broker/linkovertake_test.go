package broker_test

import (
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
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
