package routing_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// retain publishes a retained message at QoS 1, and does not wait for its acknowledgement.
func retain(t *testing.T, c *client.Client, topic, payload string) (done <-chan struct{}) {
	t.Helper()
	sent, err := c.Publish(t.Context(),
		&mqtt.Publish{Topic: []byte(topic), Payload: []byte(payload), QoS: 1, Retain: true})
	if err != nil {
		t.Fatal(err)
	}
	return sent.Done()
}

func TestATakeoverNeedsNoOwner(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		v, owner := w.watch(), w.nodes[1].p
		d := sensor{id: w.nameAt(owner, "device"), qos: 1}
		first, shard := d.online(t, w.nodes[0].p), store.ShardOf(d.id)
		w.orders.mu.Lock()
		w.orders.owner[shard] = nil
		w.orders.mu.Unlock()
		owner.s.Lose(shard)
		second := d.online(t, w.nodes[2].p)
		if !within(grace, first.Done()) {
			t.Error("the earlier connection goes on")
		}
		_ = first.Close()
		w.elect()
		v.expect(map[string]string{d.id: "online online"})
		if err := second.Disconnect(t.Context(), nil); err != nil {
			t.Errorf("the later connection: %v", err)
		}
	})
}

func TestTheLaterConnectionOutlivesAPartition(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there, owner := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		d := sensor{id: w.nameAt(owner, "device")}
		first := d.connect(t, there)
		defer first.Close()
		w.empty(here)
		w.isolate(here)
		second := d.connect(t, here)
		defer second.Close()
		pause(grace)
		w.net.link(here.port, owner.port)
		pause(grace)
		w.net.link(here.port, there.port)
		pause(grace)
		if first.Err() == nil || second.Err() != nil {
			t.Errorf("the earlier connection: %v; the later one: %v", first.Err(), second.Err())
		}
	})
}

// The device leaves a node that is cut off, where its retained message still waits.
func TestAMessageFromBeforeAReconnectIsNotRetainedAfterAPartition(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		w.empty(there)
		v, d := w.watch(), sensor{id: "device", qos: 1}
		mend := w.isolate(there)
		first := d.connect(t, there)
		defer first.Close()
		retain(t, first, "status/"+d.id, "offline")
		pause(grace / 10)
		defer d.online(t, here).Close()
		mend()
		v.expect(map[string]string{d.id: "online"})
	})
}

// A link ends before the owner's reply, so the older message comes again after the newer one.
func TestARepeatedRetainedMessageReplacesNoNewerOne(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there, owner := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		topic := w.nameAt(owner, "state")
		old, newer := sensor{id: "old"}.connect(t, there), sensor{id: "new"}.connect(t, here)
		defer old.Close()
		defer newer.Close()
		repeated := retain(t, old, topic, "old")
		for i := 0; i < 10_000 && owner.b.Retained().Get(topic) == nil; i++ {
			pause(10 * time.Microsecond)
		}
		w.net.cut(there.port, owner.port)
		testenv.Receive(t, retain(t, newer, topic, "new"))
		w.net.link(there.port, owner.port)
		testenv.Receive(t, repeated)
		w.expectRetained(topic, "new")
	})
}

func TestAConnectionRightAfterALateConnackIsTheLaterOne(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		w.empty(there)
		v, d := w.watch(), sensor{id: "device", qos: 1}
		mend := w.isolate(there)
		first := d.connect(t, there)
		defer first.Close()
		second := d.online(t, here)
		defer second.Close()
		mend()
		v.expect(map[string]string{d.id: "online"})
		if first.Err() == nil || second.Err() != nil {
			t.Errorf("the first connection: %v; the second one: %v", first.Err(), second.Err())
		}
	})
}

// The owner grants the later connection, and has never heard of the earlier one.
func TestNoWillFollowsAConnackIfTheOwnerHasMissedIt(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there, owner := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		w.empty(there)
		v, d := w.watch(), sensor{id: w.nameAt(owner, "device"), qos: 1}
		w.net.cut(there.port, owner.port)
		first := d.connect(t, there)
		defer first.Close()
		if err := d.online(t, here).Disconnect(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		pause(grace)
		if first.Err() == nil {
			t.Error("the earlier connection goes on")
		}
		first.Close()
		w.net.link(there.port, owner.port)
		v.expect(map[string]string{d.id: "online"})
	})
}

// The owner learns of the later connection before the node with the earlier one does.
func TestNoWillFollowsAConnackInAPartition(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there, owner := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		w.empty(here)
		v, d := w.watch(), sensor{id: w.nameAt(owner, "device"), qos: 1}
		first := d.online(t, there)
		defer first.Close()
		w.isolate(here)
		if err := d.connect(t, here).Disconnect(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		pause(grace)
		w.net.link(here.port, owner.port)
		pause(2 * grace)
		if first.Err() == nil {
			t.Error("the earlier connection goes on")
		}
		w.net.link(here.port, there.port)
		v.expect(map[string]string{d.id: "online"})
	})
}

// The news of the earlier connection comes after the CONNACK of the later one.
func TestASlowLinkDoesNotReverseTwoConnections(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there, owner := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		w.empty(there)
		d := sensor{id: w.nameAt(owner, "device")}
		w.isolate(there)
		defer d.connect(t, here).Close()
		w.net.link(there.port, owner.port)
		second := d.connect(t, there)
		defer second.Close()
		here.port.delay.Store(int64(10 * time.Second))
		w.net.link(there.port, here.port)
		pause(grace)
		here.port.delay.Store(0)
		pause(20 * time.Second)
		if second.Err() != nil {
			t.Errorf("the later connection has ended: %v", second.Err())
		}
	})
}

// The device gives up a node that is cut off, but does not close that connection.
func TestAConnectThatHasWaitedEndsNoLaterConnection(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there, owner := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		w.empty(there)
		d := sensor{id: w.nameAt(owner, "device")}
		mend := w.isolate(there)
		nc, err := there.l.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		refused := make(chan error)
		go func() {
			_, err := client.Connect(t.Context(), nc, client.Options{
				Connect: mqtt.Connect{Version: mqtt.V5, ClientID: d.id, CleanStart: true},
			})
			refused <- err
		}()
		pause(grace)
		second := d.connect(t, here)
		defer second.Close()
		mend()
		if err := testenv.Receive(t, refused); !errors.Is(err, mqtt.ServerBusy) {
			t.Errorf("the earlier CONNECT: %v", err)
		}
		pause(grace)
		if second.Err() != nil {
			t.Errorf("the later connection has ended: %v", second.Err())
		}
	})
}

func TestAClockThatIsAheadGivesNoConnectionPrecedence(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		here.node.Skew(time.Hour)
		pause(2 * time.Second)
		d := sensor{id: "device"}
		first := d.connect(t, here)
		defer first.Close()
		pause(25 * time.Millisecond) // Of two CONNECTs within 20 ms, either may count as the later.
		second := d.connect(t, there)
		defer second.Close()
		pause(grace)
		if first.Err() == nil || second.Err() != nil {
			t.Errorf("the earlier connection: %v; the later one: %v", first.Err(), second.Err())
		}
	})
}

// One device has moved, and the other one has been given up. Both have left a message in a socket.
func TestAPausedNodeRetainsNothingStale(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		w.empty(there)
		v, moves, dies := w.watch(), sensor{id: "moves", qos: 1}, sensor{id: "dies", qos: 1}
		old := map[string]*client.Client{
			moves.id: moves.connect(t, there), dies.id: dies.connect(t, there),
		}
		mend := w.isolate(there)
		defer moves.online(t, here).Close()
		pause(10 * grace)
		there.node.Stall(10 * grace)
		for id, c := range old {
			defer c.Close()
			retain(t, c, "status/"+id, "stale")
		}
		pause(grace / 4)
		mend()
		v.expect(map[string]string{moves.id: "online", dies.id: "offline"})
	})
}

// The others may have acknowledged subscriptions meanwhile, while its links still look alive.
func TestAPausedNodeDoesNotTrustItsRoutes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		n := w.nodes[0].p.node
		pause(2 * grace)
		n.Stall(10 * grace)
		var early, later broker.Parcel
		n.Route([]byte("t"), 1, &early)
		if early.Shards != store.AllShards || len(early.Nodes) != len(w.nodes)-1 {
			t.Errorf("after the pause a message goes to %+v", early)
		}
		pause(2 * time.Second)
		n.Route([]byte("t"), 1, &later)
		if !later.Empty() {
			t.Errorf("later it goes to %+v", later)
		}
	})
}

func TestAMessageOfAPausedNodeReachesANewSharedSubscription(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		w.empty(there)
		publisher := sensor{id: "publisher", noWill: true}.connect(t, there)
		defer publisher.Close()
		mend, got := w.isolate(there), make(chan struct{}, 1)
		nc, err := here.l.Dial()
		if err != nil {
			t.Fatal(err)
		}
		member, err := client.Connect(t.Context(), nc, client.Options{
			Connect:   mqtt.Connect{Version: mqtt.V5, ClientID: "member", CleanStart: true},
			OnPublish: func(*mqtt.Publish) { got <- struct{}{} },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer member.Close()
		if _, err := member.Subscribe(t.Context(), &mqtt.Subscribe{
			Subscriptions: []mqtt.Subscription{{Filter: "$share/g/t", Options: 1}},
		}); err != nil {
			t.Fatal(err)
		}
		there.node.Stall(10 * grace)
		if _, err := publisher.Publish(t.Context(),
			&mqtt.Publish{Topic: []byte("t"), QoS: 1}); err != nil {
			t.Fatal(err)
		}
		pause(grace / 4)
		mend()
		if !within(10*time.Second, got) {
			t.Error("the member has got nothing")
		}
	})
}

func TestAPausedNodeRetainsWhatIsCurrent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here := w.nodes[0].p
		v, c := w.watch(), sensor{id: "device"}.connect(t, here)
		defer c.Close()
		here.node.Stall(2 * time.Second)
		if !within(time.Second, retain(t, c, "status/device", "online")) || c.Err() != nil {
			t.Errorf("no acknowledgement: %v", c.Err())
		}
		v.expect(map[string]string{"device": "online"})
	})
}

// The older message waits for a link while the newer one is acknowledged.
func TestAMessageThatHasWaitedReplacesNoNewerRetainedOne(t *testing.T) {
	for qos := range byte(3) {
		t.Run(fmt.Sprint(qos), func(t *testing.T) { waitAndArrive(t, qos) })
	}
}

func waitAndArrive(t *testing.T, qos byte) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there, owner := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		topic := w.nameAt(owner, "state")
		old, newer := sensor{id: "old"}.connect(t, there), sensor{id: "new"}.connect(t, here)
		defer old.Close()
		defer newer.Close()
		w.net.cut(there.port, owner.port)
		p := &mqtt.Publish{Topic: []byte(topic), Payload: []byte("old"), QoS: qos, Retain: true}
		if _, err := old.Publish(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		pause(grace / 10)
		testenv.Receive(t, retain(t, newer, topic, "new"))
		if qos == 2 { // the next owner knows the stamp, too
			w.orders.give(store.ShardOf(topic), here.member)
			pause(grace)
		}
		w.net.link(there.port, owner.port)
		w.expectRetained(topic, "new")
	})
}

func TestARetainedMessageAtQoS0OutlastsABrokenLink(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, owner := w.nodes[0].p, w.nodes[2].p
		topic, c := w.nameAt(owner, "state"), sensor{id: "device"}.connect(t, here)
		defer c.Close()
		w.net.cut(here.port, owner.port)
		for i := range 100 {
			p := &mqtt.Publish{Topic: []byte(topic), Payload: fmt.Append(nil, i), Retain: true}
			if _, err := c.Publish(t.Context(), p); err != nil {
				t.Fatal(err)
			}
		}
		pause(grace)
		w.net.link(here.port, owner.port)
		w.expectRetained(topic, "99")
	})
}

// expectRetained checks what all nodes retain after some time.
func (w *world) expectRetained(topic, want string) {
	w.t.Helper()
	pause(2 * grace)
	for i, m := range w.nodes {
		if got := m.p.b.Retained().Get(topic); got == nil || string(got.Payload) != want {
			w.t.Errorf("node %d retains %+v, want %q", i, got, want)
		}
	}
}

// The node was paused between reading a message and sending it.
func TestAMessageFromBeforeAPauseIsOlderThanOneDuringIt(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		w.empty(there)
		c := sensor{id: "new"}.connect(t, here)
		defer c.Close()
		mend := w.isolate(there)
		pause(5 * grace)
		testenv.Receive(t, retain(t, c, "state", "new"))
		there.node.Stall(10 * grace)
		p := &broker.Parcel{Retain: true, Message: &store.Message{
			Topic: "state", Payload: []byte("old"), Retain: true,
		}}
		p.Birth = there.node.BirthOf(store.OriginClient, "", 0)
		p.Shards.Add(store.ShardOf("state"))
		there.node.Send(p, nil)
		mend()
		w.expectRetained("state", "new")
	})
}

func TestAPausedOwnerOfASessionRetainsNothingStale(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there := w.nodes[0].p, w.nodes[1].p
		d := sensor{id: w.nameAt(there, "device"), stored: true, qos: 1}
		topic, shard := w.nameAt(here, "state"), store.ShardOf(d.id)
		old := d.connect(t, there)
		defer old.Close()
		c := sensor{id: "new"}.connect(t, here)
		defer c.Close()
		testenv.Receive(t, retain(t, c, topic, "new"))
		there.node.Stall(10 * grace)
		p := &mqtt.Publish{Topic: []byte(topic), Payload: []byte("old"), Retain: true}
		if _, err := old.Publish(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		pause(grace / 4)
		w.orders.give(shard, here.member)
		w.expectRetained(topic, "new")
	})
}

// The store of a former owner has changed a retained message after the feed of the next one.
func TestAFormerOwnerGetsTheRetainedMessagesAgain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, owner := w.nodes[0].p, w.nodes[2].p
		topic, c := w.nameAt(owner, "state"), sensor{id: "new"}.connect(t, owner)
		defer c.Close()
		shard := store.ShardOf(topic)
		w.orders.give(shard, here.member)
		pause(grace)
		testenv.Receive(t, retain(t, c, topic, "new"))
		owner.b.ReplaceRetained(shard, []*store.Message{{Topic: topic, Payload: []byte("old")}})
		owner.node.Gained(shard, 0)
		w.expectRetained(topic, "new")
	})
}

func TestARetainedMessageThatIsGivenUpIsCounted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, owner := w.nodes[0].p, w.nodes[2].p
		topic, c := w.nameAt(owner, "state"), sensor{id: "device"}.connect(t, here)
		defer c.Close()
		w.net.cut(here.port, owner.port)
		defer w.net.link(here.port, owner.port)
		p := &mqtt.Publish{Topic: []byte(topic), Payload: []byte("lost"), Retain: true}
		if _, err := c.Publish(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		pause(10 * time.Second)
		if here.b.Stats().Dropped[broker.DropStoreFull] != 1 {
			t.Errorf("dropped: %v", here.b.Stats().Dropped)
		}
	})
}

// The device has connected elsewhere and left again before anybody noticed the pause. The paused
// node's links still look alive when it wakes.
func TestAPausedNodeWaitsForAnswers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		here, there, owner := w.nodes[0].p, w.nodes[1].p, w.nodes[2].p
		w.empty(there)
		id, topic := w.nameAt(owner, "device"), w.nameAt(owner, "state")
		d := sensor{id: id, noWill: true}
		old := d.connect(t, there)
		defer old.Close()
		here.port.mute.Store(there.port)
		owner.port.mute.Store(there.port)
		next := d.connect(t, here)
		retain(t, next, topic, "new")
		pause(grace / 4)
		_ = next.Close()
		there.node.Stall(10 * grace)
		retain(t, old, topic, "old")
		pause(2 * grace)
		mend := w.isolate(there)
		here.port.mute.Store(nil)
		owner.port.mute.Store(nil)
		mend()
		pause(2 * grace)
		w.expectRetained(topic, "new")
	})
}
