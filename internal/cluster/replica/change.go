package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// changeMembers brings the members of a group nearer to the wanted ones. Only the leader calls it,
// and Raft allows one change at a time.
func (r *Replica) changeMembers(g *group) {
	conf := g.log.conf.GetConfState()
	wanted, observers := r.members.wanted(g.number), r.members.observers(g.number)
	if len(wanted) == 0 {
		return
	}
	change := new(raftpb.ConfChangeV2)
	if len(conf.GetVotersOutgoing()) > 0 {
		// An empty change leaves the joint configuration. Raft drops its own during a transfer.
		_ = g.node.ProposeConfChange(change)
		return
	}
	add := func(kind raftpb.ConfChangeType, id uint64) {
		change.Changes = append(
			change.Changes,
			&raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id)},
		)
	}
	for _, id := range observers {
		if !slices.Contains(conf.GetLearners(), id) {
			add(raftpb.ConfChangeAddLearnerNode, id) // this also takes its vote
		}
	}
	ready := r.peers.hearsMajority(wanted) // otherwise the change would cost the group its quorum
	for _, id := range wanted {
		switch {
		case g.isPeerLoading[id] && g.hasMember(id):
			ready = false
		case slices.Contains(conf.GetVoters(), id):
		case !slices.Contains(conf.GetLearners(), id):
			add(raftpb.ConfChangeAddLearnerNode, id) // it gets the data before it has a vote
			ready = false
		case g.isBehind(id):
			ready = false
		default:
			add(raftpb.ConfChangeAddNode, id)
		}
	}
	if !ready { // only new learners
		change.Changes = slices.DeleteFunc(change.Changes, func(c *raftpb.ConfChangeSingle) bool {
			return g.hasMember(c.GetNodeId())
		})
	} else {
		for _, id := range slices.Concat(conf.GetVoters(), conf.GetLearners()) {
			stays := id == r.o.ID && g.number != metaGroup // it hands over its clients first
			if !stays && !slices.Contains(wanted, id) && !slices.Contains(observers, id) {
				add(raftpb.ConfChangeRemoveNode, id)
			}
		}
	}
	if len(change.Changes) > 0 {
		_ = g.node.ProposeConfChange(change) // care tries again
		return
	}
	if !ready || slices.Contains(wanted, r.o.ID) {
		r.balance(g, wanted)
		return
	}
	for _, id := range wanted { // the next leader removes this node
		if r.peers.hears(id) && !g.isBehind(id) {
			r.transferLeadership(g, id)
			return
		}
	}
}

// balance gives a group to the node that should lead it, so that each leads about as many. It
// does that only when the other node has been there for some time, because a move delays
// clients.
func (r *Replica) balance(g *group, wanted []uint64) {
	to := wanted[0]
	if to == r.o.ID || g.isBehind(to) || r.o.Unreachable(to) {
		g.patience = 0
		return
	}
	if g.patience += r.o.CareEvery; g.patience > balanceAfter || r.ticks < r.hurry {
		g.patience = 0
		r.transferLeadership(g, to)
	}
}

// balanceAfter is for how many ticks care must find that another node should lead.
const balanceAfter = 100

// hurryTicks is for how long Balance has an effect.
const hurryTicks = 600

// Balance makes groups that this node leads move at once to the nodes that should lead them.
func (r *Replica) Balance() {
	r.inbox.callLater(func() { r.hurry = r.ticks + hurryTicks })
}
