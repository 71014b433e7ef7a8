package routing

import (
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// waitsForShard0 reports whether a message at QoS 1 goes to the shard 0.
func waitsForShard0(n *Node, topic string) bool {
	var p broker.Parcel
	n.Route([]byte(topic), 1, &p)
	return p.Shards.Has(0)
}

// inTransit returns a node of five whose shard 0 has lost its owner, and is recorded by three.
func inTransit(t *testing.T) *Node {
	n := linkedNode(5, Options{Grace: time.Hour})
	receive(t, n, 2, feedFrame(0, 1, "own"), lostFrame(0, 1), ownerlessFrame(0, nil))
	if !waitsForShard0(n, "other") {
		t.Error("two records of five are enough")
	}
	receive(t, n, 3, ownerlessFrame(0, []string{"third"}))
	return n
}

func TestARecordedShardWantsTheFiltersOfAllRecords(t *testing.T) {
	n := inTransit(t)
	receive(t, n, 4, ownerlessFrame(0, []string{"late"}))
	receive(t, n, 3, []byte{frameOwned, 0})
	for topic, want := range map[string]bool{"own": true, "third": true, "late": true, "x": false} {
		if got := waitsForShard0(n, topic); got != want {
			t.Errorf("the shard wants %s: %v", topic, got)
		}
	}
	n.Down(4)
	if !waitsForShard0(n, "x") {
		t.Error("the record of a node without a link counts")
	}
}

// A Clean Start does not wait for a shard that counts as ownerless, and leaves its stored session.
func TestASlowStartIsNotTakenForFailedElections(t *testing.T) {
	n := linkedNode(3, Options{Grace: time.Hour})
	n.view.started = time.Now().Add(-24 * time.Hour)
	n.view.withFeed.Remove(0)
	n.view.shards[0] = shardState{}
	receive(t, n, 2, ownerlessFrame(0, nil))
	receive(t, n, 3, ownerlessFrame(0, nil))
	if !n.view.ownerless.Has(0) {
		t.Fatal("the records of a quorum do not count")
	}
	if n.Ownerless(0) {
		t.Error("the elections count as failed at once")
	}
	n.view.shards[0].recordedAt = time.Now().Add(-2 * time.Hour)
	if !n.Ownerless(0) {
		t.Error("the elections never count as failed")
	}
}

func TestAPausedNodeReliesOnNoRecord(t *testing.T) {
	n, p := inTransit(t), parcels(1)[0]
	n.Stall(time.Hour)
	n.Send(p, nil)
	if len(n.outbound.shardStreams[0].transfers) != 1 {
		t.Error("the message has skipped the shard")
	}
	n.coordinator.locked(func() { n.coordinator.tick(time.Now(), true) })
	if n.view.ownerless.Has(0) {
		t.Error("the shard counts as recorded")
	}
}

func TestANodeAnswersOnlyWhenAllKnowThatItsRecordIsLifted(t *testing.T) {
	n := inTransit(t)
	receive(t, n, 5, feedFrame(0, 2), numberFrame(frameSubscribeBarrier, 77))
	for node := uint64(2); node <= 5; node++ {
		if len(takeSent(n, 5, frameBarrierAck)) > 0 {
			t.Fatalf("it has answered before the node %d", node)
		}
		receive(t, n, node, numberFrame(frameBarrierAck, n.view.lastBarrier.Load()))
	}
	if len(takeSent(n, 5, frameBarrierAck)) != 1 {
		t.Error("it does not answer")
	}
}

func TestALiftWaitsUntilANodeHasNoticedThatItsLinkHasEnded(t *testing.T) {
	n := inTransit(t)
	receive(t, n, 5, feedFrame(0, 2))
	n.Down(4)
	for _, node := range []uint64{2, 3, 5} {
		receive(t, n, node, numberFrame(frameBarrierAck, n.view.lastBarrier.Load()))
	}
	now := time.Now()
	if !n.records.isWithdrawing(now) || n.records.isWithdrawing(now.Add(time.Hour)) {
		t.Errorf("the lift ends at %v", n.records.withdrawingUntil)
	}
}

func TestAnAnnouncementWaitsForALinkThatBeginsMeanwhile(t *testing.T) {
	n, done := linkedNode(3, Options{Grace: time.Hour}), false
	n.Down(3)
	n.Announced(func() { done = true })
	n.Up(3)
	for node := uint64(1); node <= 3; node++ {
		if done {
			t.Fatalf("it has ended without the node %d", node)
		}
		receive(t, n, node, numberFrame(frameBarrierAck, n.view.lastBarrier.Load()))
	}
	if !done {
		t.Error("it does not end")
	}
}

func TestAnAnnouncementThatOvertakesAFeedWaitsForGrace(t *testing.T) {
	n, done := linkedNode(2, Options{Grace: time.Hour}), false
	n.feeds.links[2].awaitedBarrier = 1000 // The window is full.
	n.Gained(0, 1)
	n.Announced(func() { done = true })
	for node := uint64(1); node <= 2; node++ {
		receive(t, n, node, numberFrame(frameBarrierAck, n.view.lastBarrier.Load()))
	}
	if done {
		t.Fatal("it has ended while the other node may route by the feed of the earlier owner")
	}
	n.announcements.locked(func() { n.announcements.complete(time.Now().Add(time.Hour)) })
	if !done {
		t.Error("it does not end")
	}
}

func TestANodeThatReturnsHoldsUpOnlyItsMessages(t *testing.T) {
	n := linkedNode(3, Options{Grace: time.Hour})
	n.Down(3)
	n.Up(3)
	acknowledged := make(map[string]bool)
	for _, topic := range []string{"wanted", "unwanted"} {
		p := &broker.Parcel{Message: &store.Message{Topic: topic, QoS: 1}}
		n.Route([]byte(topic), 1, p)
		n.Send(p, func(error) { acknowledged[topic] = true })
	}
	if len(acknowledged) > 0 {
		t.Errorf("before the node's filters have come: %v", acknowledged)
	}
	receive(t, n, 3, cleanFiltersFrame([]string{"wanted"}))
	if acknowledged["wanted"] || !acknowledged["unwanted"] {
		t.Errorf("afterwards: %v", acknowledged)
	}
}
