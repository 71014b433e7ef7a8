package replica

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
)

// The copies of a shard must be equal. Only a bug or a faulty node makes them differ, and nobody
// would notice that before the next failover. So a leader sometimes adds an entry to the log that
// has nothing but a shard. Each node makes a hash of this shard as of that entry, and sends it
// to the others.

// msgHash is the type of the message with a hash. Raft does not use it between nodes.
const msgHash = raftpb.MsgCheckQuorum

// hashCheck has the hashes that nodes have reported for the entry at an index.
type hashCheck struct {
	index  uint64
	hashes map[uint64][]byte // The key is the node.
}

// hashChecks exchanges the hashes with the other nodes, and compares them. Only the Raft loop uses
// it, except for differences.
type hashChecks struct {
	self      uint64
	log       *slog.Logger
	send      func(*group, []*raftpb.Message)
	addressOf func(id uint64) string

	latest      [Groups + 1]hashCheck
	differences atomic.Int64
}

// Differences returns how often the copy of another node was not equal to that of this one.
func (r *Replica) Differences() int64 { return r.checks.differences.Load() }

// proposeCheck proposes an empty entry for a random shard that this node owns. That makes all
// replicas hash the shard.
func (r *Replica) proposeCheck() {
	var own []byte
	for _, g := range r.groups {
		if g.leaseTerm != 0 { // This node holds the group's lease.
			own = append(own, g.shards()...)
		}
	}
	if len(own) > 0 {
		r.Propose(own[rand.IntN(len(own))], nil)
	}
}

// checkAt hashes a shard in a goroutine if an entry asks for that, which is so if it has only the
// shard's number. The store must just have got the entry. A node that is still hashing, or far
// behind the log, skips the check. One that catches up would only hash states that are long past.
func (r *Replica) checkAt(g *group, e *raftpb.Entry) {
	last, _ := g.log.LastIndex()
	if len(e.GetData()) != 1 || g.checking || e.GetIndex()+maxCheckLag < last {
		return
	}
	g.checking = true // This also keeps the replica from being dropped meanwhile.
	// HashLater fixes the state of the shard as of this entry. Its result does the slow work.
	hash := r.store.HashLater(e.GetData()[0])
	r.tasks.Go(func() {
		sum, index, err := hash()
		r.inbox.call(func() { // The function runs in the Raft loop.
			g.checking = false
			if err != nil {
				r.o.Log.Error(fmt.Sprintf("cluster: the check of group %d: %v", g.number, err))
			} else if index == e.GetIndex() { // A shard that was fetched may be ahead.
				r.checks.announce(g, index, sum[:])
			}
		})
	})
}

// maxCheckLag is how many entries may follow a check that a node still takes part in.
const maxCheckLag = 100

// announce sends this node's hash for the entry at an index to all voters of a group, and compares
// it with those that have come already.
func (c *hashChecks) announce(g *group, index uint64, hash []byte) {
	for _, id := range g.log.conf.GetConfState().GetVoters() {
		m := &raftpb.Message{
			Type: msgHash.Enum(), From: new(c.self), To: new(id), Index: new(index), Context: hash,
		}
		if id == c.self {
			c.compare(g.number, m)
		} else {
			c.send(g, []*raftpb.Message{m})
		}
	}
}

// compare records a node's hash for the latest check of a group. Once this node's own hash is
// known, each one that differs is logged and counted, once.
func (c *hashChecks) compare(group byte, m *raftpb.Message) {
	check := &c.latest[group]
	if m.GetIndex() < check.index { // The hash belongs to an earlier check.
		return
	}
	if m.GetIndex() > check.index || check.hashes == nil {
		*check = hashCheck{m.GetIndex(), make(map[uint64][]byte)} // A newer check begins.
	}
	check.hashes[m.GetFrom()] = m.GetContext()
	own := check.hashes[c.self]
	for id, other := range check.hashes {
		if own == nil || bytes.Equal(own, other) {
			continue
		}
		delete(check.hashes, id)
		c.differences.Add(1)
		c.log.Error(fmt.Sprintf("cluster: the data of group %d differs from that of %s at "+
			"entry %d. Replace the node that differs from both others, and please report this",
			group, c.addressOf(id), check.index))
	}
}
