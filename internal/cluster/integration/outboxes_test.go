package integration_test

import (
	"slices"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// formerNode is a single broker whose store gets the outboxes that a cluster would leave.
type formerNode struct{ *machine }

func startFormerNode(t *testing.T) formerNode {
	t.Helper()
	m := newMachine(t, "", "")
	m.alone = true
	m.start()
	return formerNode{m}
}

func (n formerNode) restart() {
	n.t.Helper()
	n.stop()
	n.start()
}

// addSession gives a client a stored session with a subscription, and disconnects it.
func (n formerNode) addSession(id, filter string) {
	n.t.Helper()
	c, _ := n.connect(id)
	c.Subscribe(filter, 1)
	c.Subscribe("end/"+id, 1)
	_ = c.Close()
}

// leave puts a Parcel into the outbox of a shard, and returns its number.
func (n formerNode) leave(outbox byte, p *broker.Parcel) (number uint64) {
	n.t.Helper()
	done := make(chan error)
	tx := new(store.Tx)
	tx.Done = func(err error) {
		number = tx.Commands[0].Ordinal
		done <- err
	}
	tx.Send(outbox, p.Append(nil))
	n.Broker().Store().Commit(tx)
	if err := <-done; err != nil {
		n.t.Fatal(err)
	}
	return number
}

// expectQueued checks all that waits for a client. A last message shows the end of its queue.
func (n formerNode) expectQueued(id string, want ...string) {
	n.t.Helper()
	n.guest("last").Publish("end/"+id, "", 1)
	c, _ := n.connect(id)
	var got []string
	for m := c.Message(); string(m.Topic) != "end/"+id; m = c.Message() {
		got = append(got, string(m.Payload))
	}
	if !slices.Equal(got, want) {
		n.t.Errorf("%s gets %q, want %q", id, got, want)
	}
}

// parcelFor returns a Parcel with a message to the topic t, for the shards of some keys.
func parcelFor(payload string, qos byte, keys ...string) *broker.Parcel {
	p := &broker.Parcel{Message: &store.Message{Topic: "t", QoS: qos, Payload: []byte(payload)}}
	for _, key := range keys {
		p.Shards.Add(store.ShardOf(key))
	}
	return p
}

func TestLeftoverParcelsArriveOnceAndMakeNoCluster(t *testing.T) {
	t.Parallel()
	const outbox = 7
	n := startFormerNode(t)
	n.addSession("served", "t")
	n.addSession("waiting", "t")
	first := n.leave(outbox, parcelFor("1", 2, "served", "waiting"))
	n.leave(outbox, parcelFor("2", 2, "served", "waiting"))
	err := state.Commit(n.Broker().Store(), func(tx *store.Tx) error {
		tx.Once(store.ShardOf("served"), store.OutboxOf(outbox), first)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	n.restart()
	b := n.Broker()
	if owned, version := b.Shards(); b.InCluster() || owned != store.AllShards || version != 0 {
		t.Errorf("in a cluster: %t, shards: %x, version: %d", b.InCluster(), owned, version)
	}
	n.restart()
	n.expectQueued("served", "2")
	n.expectQueued("waiting", "1", "2")
}

func TestALeftoverParcelGoesToAnotherMemberIfItsOwnHasLeft(t *testing.T) {
	t.Parallel()
	n := startFormerNode(t)
	n.addSession("member", "$share/g/t")
	for _, p := range []*broker.Parcel{
		parcelFor("for this member", 2, "member"), parcelFor("for an ended session", 2, "ended"),
		parcelFor("for a clean session", 1), parcelFor("perhaps received", 2),
	} {
		p.Group = "$share/g/t"
		if p.Shards.Empty() {
			p.Nodes = []uint64{1}
		}
		n.leave(0, p)
	}
	n.restart()
	n.restart()
	n.expectQueued("member", "for this member", "for an ended session", "for a clean session")
}

func TestALeftoverParcelReachesTheGroupsThatItsNodeDidNotKnow(t *testing.T) {
	t.Parallel()
	n := startFormerNode(t)
	n.addSession("known", "$share/known/t")
	n.addSession("unknown", "$share/unknown/t")
	p := parcelFor("1", 1, "unknown")
	p.Served = &[]string{"$share/known/t"}
	n.leave(0, p)
	n.restart()
	n.restart()
	n.expectQueued("known")
	n.expectQueued("unknown", "1")
}

func TestALeftoverParcelReplacesNoLaterRetainedMessage(t *testing.T) {
	t.Parallel()
	n := startFormerNode(t)
	leave := func(outbox byte, payload string, accepted int64) {
		p := parcelFor(payload, 1, "t")
		p.Retain, p.Message.Retain, p.Message.Accepted = true, true, accepted
		n.leave(outbox, p)
	}
	expect := func(want string) {
		t.Helper()
		n.restart()
		if m := n.Broker().Retained().Get("t"); m == nil || string(m.Payload) != want {
			t.Errorf("the retained message is %+v, want %s", m, want)
		}
	}
	leave(1, "latest", 3000)
	leave(1, "late", 2000)
	expect("latest")
	leave(2, "early", 1000)
	expect("latest")
}
