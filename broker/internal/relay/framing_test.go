package relay

import (
	"slices"
	"testing"

	"github.com/uniomq/unio/mqtt"
)

func TestAProxyAddsDisconnectOnlyBetweenPackets(t *testing.T) {
	t.Parallel()
	all, ends := new(mqtt.Auth).Append(nil, mqtt.V5), make(map[int]bool)
	for _, p := range []mqtt.Packet{
		new(mqtt.Connack), new(mqtt.Pingresp),
		&mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, 300)}, new(mqtt.Pingresp),
	} {
		all = p.Append(all, mqtt.V5)
		ends[len(all)] = true
	}
	all = new(mqtt.Disconnect).Append(all, mqtt.V5)
	for size := range len(all) {
		f, at := framing{}, 0
		for part := range slices.Chunk(all, size+1) {
			at += len(part)
			f.advance(part)
			if f.open() != ends[at] {
				t.Fatalf("in parts of %d, after %d bytes: open is %v", size+1, at, f.open())
			}
		}
	}
}

func TestAProxyAddsNoDisconnectToARefusal(t *testing.T) {
	t.Parallel()
	var f framing
	f.advance((&mqtt.Connack{Reason: mqtt.NotAuthorized}).Append(nil, mqtt.V5))
	if f.open() {
		t.Error("DISCONNECT may follow")
	}
}
