package routing

import (
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// The tests of the parts use one node, which has the number 1, does not tick, and gets its frames
// from the test.

// recorder is a Mesh that keeps what is sent.
type recorder struct {
	Mesh
	mu   sync.Mutex
	sent map[uint64][][]byte
}

func (r *recorder) Send(to uint64, frame []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent[to] = append(r.sent[to], frame)
}

// takeSent returns the frames of one kind that a node has sent to another one, and forgets all
// frames to that one.
func takeSent(n *Node, to uint64, kind byte) (frames [][]byte) {
	r := n.view.mesh.(*recorder)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, frame := range r.sent[to] {
		if frame[0] == kind {
			frames = append(frames, frame)
		}
	}
	delete(r.sent, to)
	return frames
}

// linkedNode returns a node that has links to all members, which have the numbers from 1 on. The
// node 2 owns all shards.
func linkedNode(members int, o Options) *Node {
	o.Mesh = &recorder{sent: make(map[uint64][][]byte)}
	n := newNode(1, broker.Make(), o)
	n.view.pause.lastTick = time.Now().Add(time.Hour)
	n.SetMembers(members)
	for node := range uint64(members) {
		n.Up(node + 1)
		n.view.peers[node+1].hasSentFilters = true
	}
	n.view.withFeed = store.AllShards
	for i := range n.view.shards {
		n.view.shards[i].owner = 2
	}
	return n
}

// filtersOf returns the routes to one shard.
func (r *routes) filtersOf(shard byte) []string {
	var shards store.ShardSet
	shards.Add(shard)
	return r.recordsOf(shards)[shard]
}

// sender returns a node that sends to another one, which owns all shards and never replies.
func sender() *Node { return linkedNode(2, Options{}) }
