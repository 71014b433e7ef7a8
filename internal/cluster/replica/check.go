package replica

import (
	"bytes"
	"fmt"
	"math/rand/v2"

	"go.etcd.io/raft/v3/raftpb"
)

// The copies of a shard must be equal. Only a bug or a faulty node makes them differ, and nobody
// would notice that before the next failover. So a leader sometimes adds an entry to the log that
// has nothing but a shard. Each node makes a hash of this shard as of that entry, and sends it
// to the others.

// msgHash is the type of the message with a hash. Raft does not use it between nodes.
const msgHash = raftpb.MsgCheckQuorum

// check is what is known of one such entry.
type check struct {
	index  uint64
	hashes map[uint64][]byte // by node
}

// Differences returns how often the copy of another node was not equal to that of this one.
func (r *Replica) Differences() int64 { return r.differences.Load() }

// proposeCheck begins the check of a random shard that this node owns.
func (r *Replica) proposeCheck() {
	var own []byte
	for _, g := range r.groups {
		if g.leaseTerm != 0 {
			own = append(own, g.shards()...)
		}
	}
	if len(own) > 0 {
		r.Propose(own[rand.IntN(len(own))], nil)
	}
}

// checkAt makes the hash that an entry asks for, if it does. The store has just got the entry.
func (r *Replica) checkAt(g *group, e *raftpb.Entry) {
	last, _ := g.log.LastIndex()
	if len(e.GetData()) != 1 || g.checking || e.GetIndex()+maxCheckLag < last {
		return
	}
	g.checking = true
	hash := r.store.HashLater(e.GetData()[0])
	r.tasks.Go(func() {
		sum, index, err := hash()
		r.inbox.call(func() {
			g.checking = false
			if err != nil {
				r.o.Log.Error(fmt.Sprintf("cluster: the check of group %d: %v", g.number, err))
			} else if index == e.GetIndex() { // a shard that was fetched may be ahead
				r.tell(g, index, sum[:])
			}
		})
	})
}

// maxCheckLag is how many entries may follow a check that a node still takes part in.
const maxCheckLag = 100

// tell gives a hash to all nodes of a group, also to this one.
func (r *Replica) tell(g *group, index uint64, hash []byte) {
	for _, id := range g.log.conf.GetConfState().GetVoters() {
		m := &raftpb.Message{
			Type: msgHash.Enum(), From: new(r.o.ID), To: new(id), Index: new(index), Context: hash,
		}
		if id == r.o.ID {
			r.compare(g, m)
		} else {
			r.outbox.add(g, []*raftpb.Message{m})
		}
	}
}

// compare takes the hash of a node, and compares those of others with that of this one.
func (r *Replica) compare(g *group, m *raftpb.Message) {
	if m.GetIndex() < g.check.index {
		return
	}
	if m.GetIndex() > g.check.index || g.check.hashes == nil {
		g.check = check{m.GetIndex(), make(map[uint64][]byte)}
	}
	g.check.hashes[m.GetFrom()] = m.GetContext()
	own := g.check.hashes[r.o.ID]
	for id, other := range g.check.hashes {
		if own == nil || bytes.Equal(own, other) {
			continue
		}
		delete(g.check.hashes, id)
		r.differences.Add(1)
		r.o.Log.Error(fmt.Sprintf("cluster: the data of group %d differs from that of %s at "+
			"entry %d. Replace the node that differs from both others, and please report this",
			g.number, r.members.byID[id].Address, g.check.index))
	}
}
