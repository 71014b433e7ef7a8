package replica

import (
	"errors"

	"go.etcd.io/raft/v3/raftpb"
)

// Raft relies on disks that keep what they have acknowledged. A node that returns to an old copy of
// its disk may form a majority with one that lags, and their leader then overwrites committed
// entries. Only a node that still has these entries can tell. It must not go on, because its store
// has applied them, and its data is all that is left of them.

// msgDiverged is the type of the message with which such a node informs the others. Raft does not
// use it between nodes.
const msgDiverged = raftpb.MsgBeat

var errDiverged = errors.New("they have acknowledged writes that the other nodes have lost, " +
	"because one of those has started from an old copy of its disk. Keep a copy of this node's " +
	"whole data folder: 'unio db salvage' reads these writes from its store, but the last ones " +
	"may be only in these logs. Then run 'unio cluster remove' for this node on another one, " +
	"and 'unio cluster join --force' here")

// isContradictedBy reports whether a message of a current leader has another entry in the place of
// one that this node has applied.
func (g *group) isContradictedBy(m *raftpb.Message) bool {
	if m.GetTerm() < g.log.hard.GetTerm() { // The sender is a former leader.
		return false
	}
	switch m.GetType() {
	case raftpb.MsgSnap:
		last := m.GetSnapshot().GetMetadata()
		return g.hasAppliedOther(last.GetIndex(), last.GetTerm())
	case raftpb.MsgApp:
		for _, e := range m.GetEntries() {
			if g.hasAppliedOther(e.GetIndex(), e.GetTerm()) {
				return true
			}
		}
		// An append also names the entry that precedes its own.
		return g.hasAppliedOther(m.GetIndex(), m.GetLogTerm())
	default:
		return false
	}
}

// hasAppliedOther reports whether the log has an applied entry of another term at an index.
func (g *group) hasAppliedOther(index, term uint64) bool {
	if index > g.applied || term == 0 {
		return false
	}
	own, err := g.log.Term(index)
	return err == nil && own != term
}

// stopDiverged makes this node fail, because it has applied entries that the leader lacks. First it
// informs the other members.
func (r *Replica) stopDiverged() {
	if r.logs.failed.Load() { // The node is stopping already.
		return
	}
	// Each message travels under a group. This one uses the meta group, which all nodes have.
	for id := range r.members.byID {
		if id != r.o.ID {
			r.outbox.add(r.groups[metaGroup],
				[]*raftpb.Message{{Type: msgDiverged.Enum(), From: new(r.o.ID), To: new(id)}})
		}
	}
	r.outbox.flush() // The loop sends nothing more once the logs have failed.
	r.logs.fail(errDiverged)
}
