package broker_test

import (
	"slices"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// formerNode is a single broker whose store gets the outboxes that a cluster would leave.
type formerNode struct {
	*broker.Broker
	t        *testing.T
	dir      string
	listener *memnet.Listener
}

func startFormerNode(t *testing.T) *formerNode {
	t.Helper()
	t.Parallel()
	n := &formerNode{t: t, dir: t.TempDir()}
	n.start()
	return n
}

func (n *formerNode) start() {
	n.t.Helper()
	s, err := disk.Open(n.dir, disk.Options{})
	if err != nil {
		n.t.Fatal(err)
	}
	n.Broker, n.listener = serve(n.t, broker.Options{Store: s})
}

func (n *formerNode) restart() {
	n.t.Helper()
	if err := n.Shutdown(n.t.Context()); err != nil {
		n.t.Fatal(err)
	}
	n.start()
}

// subscribe gives a client a stored session with a subscription, and disconnects it.
func (n *formerNode) subscribe(id, filter string) {
	n.t.Helper()
	c, _ := connect(n.t, n.listener, stored(id))
	c.subscribe(filter)
	c.subscribe("end/" + id)
	n.Disconnect(id, nil)
}

// leave puts a Parcel into the outbox of a shard, and returns its number.
func (n *formerNode) leave(outbox byte, p *broker.Parcel) (number uint64) {
	n.t.Helper()
	done := make(chan error)
	tx := new(store.Tx)
	tx.Done = func(err error) {
		number = tx.Commands[0].Ordinal
		done <- err
	}
	tx.Send(outbox, p.Append(nil))
	n.Store().Commit(tx)
	if err := <-done; err != nil {
		n.t.Fatal(err)
	}
	return number
}

// expect checks all that waits for a client. A last message shows the end of its queue.
func (n *formerNode) expect(id string, want ...string) {
	n.t.Helper()
	inject(n.t, n.Broker, &store.Message{Topic: "end/" + id, QoS: 1})
	c, _ := connect(n.t, n.listener, stored(id))
	var got []string
	for m := c.message(); string(m.Topic) != "end/"+id; m = c.message() {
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
	const outbox = 7
	n := startFormerNode(t)
	n.subscribe("served", "t")
	n.subscribe("waiting", "t")
	first := n.leave(outbox, parcelFor("1", 2, "served", "waiting"))
	n.leave(outbox, parcelFor("2", 2, "served", "waiting"))
	err := state.Commit(n.Store(), func(tx *store.Tx) error {
		tx.Once(store.ShardOf("served"), store.OutboxOf(outbox), first)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	n.restart()
	if owned, version := n.Shards(); n.InCluster() || owned != store.AllShards || version != 0 {
		t.Errorf("in a cluster: %t, shards: %x, version: %d", n.InCluster(), owned, version)
	}
	n.restart()
	n.expect("served", "2")
	n.expect("waiting", "1", "2")
}

func TestALeftoverParcelGoesToAnotherMemberIfItsOwnHasLeft(t *testing.T) {
	n := startFormerNode(t)
	n.subscribe("member", "$share/g/t")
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
	n.expect("member", "for this member", "for an ended session", "for a clean session")
}

func TestALeftoverParcelReachesTheGroupsThatItsNodeDidNotKnow(t *testing.T) {
	n := startFormerNode(t)
	n.subscribe("known", "$share/known/t")
	n.subscribe("unknown", "$share/unknown/t")
	p := parcelFor("1", 1, "unknown")
	p.Served = &[]string{"$share/known/t"}
	n.leave(0, p)
	n.restart()
	n.restart()
	n.expect("known")
	n.expect("unknown", "1")
}

func TestALeftoverParcelReplacesNoLaterRetainedMessage(t *testing.T) {
	n := startFormerNode(t)
	leave := func(outbox byte, payload string, accepted int64) {
		p := parcelFor(payload, 1, "t")
		p.Retain, p.Message.Retain, p.Message.Accepted = true, true, accepted
		n.leave(outbox, p)
	}
	expect := func(want string) {
		t.Helper()
		n.restart()
		if m := n.Retained().Get("t"); m == nil || string(m.Payload) != want {
			t.Errorf("the retained message is %+v, want %s", m, want)
		}
	}
	leave(1, "latest", 3000)
	leave(1, "late", 2000)
	expect("latest")
	leave(2, "early", 1000)
	expect("latest")
}
