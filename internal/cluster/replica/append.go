package replica

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// Propose implements disk.Replicator. A group has several shards, so the entry in its log begins
// with the shard's number.
func (r *Replica) Propose(shard byte, entry []byte) {
	data := append(make([]byte, 0, 1+len(entry)), shard)
	p := proposal{shard % Groups, append(data, entry...)}
	r.inbox.addProposal(p)
}

// Dropped implements disk.Dropper. It reports whether Raft has refused a proposal for a shard since
// the last call. What a leader has accepted is committed, unless it loses the shard.
func (r *Replica) Dropped(shard byte) bool { return r.dropped[shard].Swap(false) }

type proposal struct {
	group byte
	data  []byte
}

// maxTogetherBytes is the size up to which proposals of a group are given to Raft together. It
// refuses them only as a whole.
const maxTogetherBytes = 256 << 10

// stepProposals gives Raft the proposals of one turn of the loop. Those of a group go together, so
// they share one message to each follower, and its answer.
func (r *Replica) stepProposals(all []proposal) {
	slices.SortStableFunc(all, func(a, b proposal) int { return cmp.Compare(a.group, b.group) })
	for len(all) > 0 {
		n := countTogether(all)
		r.stepTogether(all[:n])
		all = all[n:]
	}
}

// countTogether returns how many of the first proposals are for the same group, and fit into
// maxTogetherBytes. That is at least one.
func countTogether(all []proposal) int {
	size := 0
	for n, p := range all {
		size += len(p.data)
		if n > 0 && (p.group != all[0].group || size > maxTogetherBytes) {
			return n
		}
	}
	return len(all)
}

// stepTogether gives Raft some proposals for one group in one message. If Raft refuses them, their
// shards are marked, so that the store proposes them again.
func (r *Replica) stepTogether(all []proposal) {
	g := r.groups[all[0].group]
	m := &raftpb.Message{
		Type: raftpb.MsgProp.Enum(), From: &r.o.ID, Entries: make([]*raftpb.Entry, len(all)),
	}
	for i, p := range all {
		m.Entries[i] = &raftpb.Entry{Data: p.data}
	}
	r.idle[g.number] = false // The loop then asks the group for its new work.
	if g.node.Step(m) == nil {
		return
	}
	for _, p := range all {
		r.dropped[p.data[0]].Store(true) // The first byte is the shard.
	}
}
