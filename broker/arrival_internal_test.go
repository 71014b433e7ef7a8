package broker

import (
	"context"
	"testing"

	"github.com/uniomq/unio/store"
)

func TestAShardStaysMissingIfAnotherIsGainedDuringADelivery(t *testing.T) {
	t.Parallel()
	const elsewhere, here, gained = 1, 2, 3
	b := Make()
	// A Service is asked about the topic in the middle of the delivery.
	gainsShard := NewService("test", func([]byte) (byte, bool) {
		b.cluster.shards.Gain(gained)
		return 0, false
	})
	if err := b.Start(Options{Services: []*Service{gainsShard}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Shutdown(context.Background()) })
	b.cluster.shards.Gain(here)
	a := &Arrival{Message: &store.Message{Topic: "$request", QoS: 1}}
	a.Shards.Add(elsewhere)
	a.Shards.Add(here)
	want := a.Shards
	if missing, _ := b.Deliver(a, nil); missing != want {
		t.Errorf("the missing shards are %b, want %b", missing, want)
	}
}
