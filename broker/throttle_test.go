package broker_test

import (
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store/memory"
)

func TestARetainedMessageAtQoS0OvertakesNoneThatIsBeingStored(t *testing.T) {
	_, l := serve(t, broker.Options{Store: memory.New()})
	sub, _ := connect(t, l, stored("sub"))
	sub.subscribe("t")
	pub, _ := connect(t, l, clean("pub"))
	older := mqtt.Publish{
		Topic: []byte("t"), Payload: []byte("old"), Retain: true, QoS: 1, PacketID: 1,
	}
	newer := mqtt.Publish{Topic: []byte("t"), Payload: []byte("new"), Retain: true}
	pub.write(newer.Append(older.Append(nil, pub.version), pub.version))
	for _, want := range []string{"old", "new"} {
		if got := string(sub.message().Payload); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}
