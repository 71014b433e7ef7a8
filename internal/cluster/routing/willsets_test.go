package routing

import (
	"testing"
	"time"

	"github.com/uniomq/unio/store"
)

// withWillOfNode3 returns a node that has the will of the client "dev" of the node 3.
func withWillOfNode3(t *testing.T, members int) *Node {
	n := linkedNode(members, Options{Grace: time.Hour})
	data := encodeWill(&store.Will{Message: &store.Message{Topic: "t", ClientID: "dev"}})
	for shard := range store.AllShards.All {
		receive(t, n, 3, (&shardPart{origin: 3, shard: shard, last: true}).frame())
	}
	w := &will{key: "dev", number: 1, claim: 5, data: data}
	receive(t, n, 3, newWill{origin: 3, position: 1, highest: 1, will: w}.frame())
	return n
}

// requestsAfter returns how many requests to publish wills a node sends the owner after some time.
func requestsAfter(n *Node, d time.Duration) int {
	n.wills.locked(func() { n.wills.tick(time.Now().Add(d)) })
	return len(takeSent(n, 2, framePublish))
}

func TestTheWillsOfALostNodeAreRequestedAfterThreeTimesGrace(t *testing.T) {
	n := withWillOfNode3(t, 3)
	n.Down(3)
	if got := requestsAfter(n, 2*time.Hour); got != 0 {
		t.Errorf("%d requests are sent early", got)
	}
	if got := requestsAfter(n, 3*time.Hour); got != store.Shards {
		t.Errorf("%d shards get a request", got)
	}
}

func TestHalfOfTheNodesRequestNoWills(t *testing.T) {
	n := withWillOfNode3(t, 4)
	n.Down(3)
	n.Down(4)
	if got := requestsAfter(n, 4*time.Hour); got != 0 {
		t.Errorf("%d requests are sent", got)
	}
}

func TestOnlyALaterConnectionRemovesAWill(t *testing.T) {
	n := withWillOfNode3(t, 3)
	for claim, want := range []int{1, 0} {
		receive(t, n, 2, replacedFrame(uint64(5+claim), "dev"))
		if got := len(n.wills.blockingWills("dev", 2, 9)); got != want {
			t.Errorf("after the claim %d, %d wills are left", 5+claim, got)
		}
	}
}

func TestAKeeperStaysUntilTheOthersHaveConfirmedTheLastWill(t *testing.T) {
	n, shard := linkedNode(4, Options{}), store.ShardOf("dev")
	declare := func(node uint64, shards store.ShardSet) {
		receive(t, n, node, shardsFrame(frameReplicaOf, &shards), []byte{frameKept})
	}
	for _, node := range []uint64{2, 3, 4} {
		declare(node, store.AllShards)
	}
	n.wills.locked(func() { n.wills.addOwn(&will{key: "dev", own: new(ownWill)}) })
	declare(4, store.ShardSet{})
	for _, node := range []uint64{2, 3} {
		if !n.wills.replicas[4].sent.Has(shard) {
			t.Fatalf("the shard is taken away before the node %d has its will", node)
		}
		receive(t, n, node, copiedFrame(1, 1))
		n.wills.locked(n.wills.updateKeepers)
	}
	if n.wills.replicas[4].sent.Has(shard) {
		t.Error("the shard is not taken away")
	}
}

// withShardOfNode3 returns a node that keeps the will of "dev" of the node 3, and a later one in
// another shard.
func withShardOfNode3(t *testing.T) (n *Node, shard byte) {
	n, shard = linkedNode(4, Options{Grace: time.Hour}), store.ShardOf("dev")
	receive(t, n, 3, (&shardPart{origin: 3, shard: shard, last: true}).frame())
	for i, key := range []string{"dev", "other"} {
		number := uint64(i + 1)
		w := &will{key: key, number: number}
		receive(t, n, 3, newWill{origin: 3, position: number, highest: number, will: w}.frame())
	}
	n.Down(3)
	return n, shard
}

func TestAShardWaitsOnlyForALaterCopyOfItself(t *testing.T) {
	for position, want := range map[uint64]bool{1: false, 2: true} {
		n, shard := withShardOfNode3(t)
		other := &shardPositions{origin: 3}
		other.positions[shard] = position
		receive(t, n, 4, other.frame())
		if waits := !n.wills.sets[3].shards[shard].lastHeard.IsZero(); waits != want {
			t.Errorf("for a copy at the position %d, it waits: %v", position, waits)
		}
	}
}

// A node of 0.6.0 that has not yet applied the rise to level 7 begins a link with such a frame. The
// error ends the link, and the next one begins as it should.
func TestAWholeSetOfWillsIsRefused(t *testing.T) {
	firstAndLast := append(appendNumbers([]byte{frameWills}, 2, 0, 0), 1, 1)
	if sender().Receive(2, firstAndLast) == nil {
		t.Error("the frame is accepted")
	}
}
