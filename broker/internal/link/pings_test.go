package link

import (
	"testing"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// On a slow link, many PINGREQs may be on their way when a message leaves.
func TestAnswersToEarlierPingsDoNotMakeAMessageMissing(t *testing.T) {
	fs := new(Flights)
	for range reconnectAfter {
		fs.Pinged()
	}
	fs.Add(store.Delivery{PacketID: 1, QoS: 1, Message: &store.Message{Topic: "t"}}, start)
	for _, isMissing := range []bool{false, true} {
		for range reconnectAfter {
			fs.Pinged()
			fs.Ponged()
		}
		if err := fs.FindMissing(mqtt.V5, start); (err != nil) != isMissing {
			t.Errorf("got %v; want missing: %t", err, isMissing)
		}
	}
}
