package routing_test

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// The older message waits in an outbox. Then both shards move, and all memory of stamps is old.
func TestAnInheritedMessageReplacesNoNewerRetainedOne(t *testing.T) {
	for name, newer := range map[string]string{"value": "new", "deletion": ""} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) { inheritOldRetained(t, w, newer) })
		})
	}
}

func inheritOldRetained(t *testing.T, w *world, newer string) {
	here, there, owner := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
	topic, d := w.nameAt(owner, "state"), sensor{id: w.nameAt(there, "device"), stored: true}
	old, other := d.connect(t, there), sensor{id: "new"}.connect(t, here)
	defer old.Close()
	defer other.Close()
	w.net.cut(there.port, owner.port)
	retain(t, old, topic, "old")
	pause(grace / 10)
	testenv.Receive(t, retain(t, other, topic, newer))
	pause(200 * grace)
	w.net.cut(there.port, here.port)
	w.orders.give(store.ShardOf(topic), here.member)
	w.orders.give(store.ShardOf(d.id), here.member)
	there.s.Lose(store.ShardOf(d.id))
	pause(4 * grace)
	got := ""
	if m := here.b.Retained().Get(topic); m != nil {
		got = string(m.Payload)
	}
	if got != newer {
		t.Errorf("%q is retained", got)
	}
}
