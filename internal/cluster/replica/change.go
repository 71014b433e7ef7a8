package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// rebalancer moves the groups that this node leads towards the members and the leader that they
// should have. Only the Raft loop uses it.
type rebalancer struct {
	self          uint64
	interval      int // So many ticks pass between two calls for a group.
	members       *membership
	peers         *liveness
	isUnreachable func(id uint64) bool
	transfer      func(g *group, to uint64) // It makes another node the leader.

	// readyTicks is for how long the node that should lead each group has been able to.
	readyTicks [Groups + 1]int
	hurryUntil int // Before this tick, groups move without waiting for readyTicks.
}

// changeMembers brings the members of a group nearer to the wanted ones. Only the leader calls it,
// and Raft allows one change at a time.
func (b *rebalancer) changeMembers(g *group) {
	conf := g.log.conf.GetConfState()
	wanted, observers := b.members.wanted(g.number), b.members.observers(g.number)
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
	ready := b.peers.hearsMajority(wanted) // otherwise the change would cost the group its quorum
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
			stays := id == b.self && g.number != metaGroup // it hands over its clients first
			if !stays && !slices.Contains(wanted, id) && !slices.Contains(observers, id) {
				add(raftpb.ConfChangeRemoveNode, id)
			}
		}
	}
	if len(change.Changes) > 0 {
		_ = g.node.ProposeConfChange(change) // care tries again
		return
	}
	if !ready || slices.Contains(wanted, b.self) {
		b.balance(g, wanted)
		return
	}
	for _, id := range wanted { // the next leader removes this node
		if b.peers.hears(id) && !g.isBehind(id) {
			b.transfer(g, id)
			return
		}
	}
}

// balance gives a group that this node leads to the first wanted node, so that each node leads
// about as many groups. A move delays clients, so that node must first have been ready for
// balanceAfter ticks, unless an operator has asked for the balance.
func (b *rebalancer) balance(g *group, wanted []uint64) {
	to, readyFor := wanted[0], &b.readyTicks[g.number]
	if to == b.self || g.isBehind(to) || b.isUnreachable(to) {
		*readyFor = 0
		return
	}
	*readyFor += b.interval
	if *readyFor > balanceAfter || b.peers.now() < b.hurryUntil {
		*readyFor = 0
		b.transfer(g, to)
	}
}

// hurry makes balance move groups without its delay, for the next hurryTicks.
func (b *rebalancer) hurry() { b.hurryUntil = b.peers.now() + hurryTicks }

// balanceAfter is for how many ticks care must find that another node should lead.
const balanceAfter = 100

// hurryTicks is for how long Balance has an effect.
const hurryTicks = 600

// Balance makes groups that this node leads move at once to the nodes that should lead them.
func (r *Replica) Balance() {
	r.inbox.callLater(r.rebalancer.hurry)
}
