package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// The wanted nodes of a group are those that should be its voters, and the first one should lead
// it. All nodes compute them from the members of the cluster. The meta group has that list of
// members, and no shards. Only it has observers: the nodes that are leaving or only take clients.
//
// A node is heard if it has sent a message lately. It is behind if it is still fetching the group's
// shards, or lacks more than a short end of the log.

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

// changeMembers takes the next step for a group that this node leads: it proposes a change of the
// members, or else moves the leadership. It is called at intervals, which also repeats a proposal
// that is lost, or that Raft has refused because it allows one change at a time.
func (b *rebalancer) changeMembers(g *group) {
	wanted := b.members.wanted(g.number)
	if len(wanted) == 0 { // No member that takes data is known.
		return
	}
	if len(g.log.conf.GetConfState().GetVotersOutgoing()) > 0 {
		// A change of several voters passes through a joint configuration, which an empty change
		// ends. Raft proposes that itself, but drops it during a transfer of the leadership.
		_ = g.node.ProposeConfChange(new(raftpb.ConfChangeV2))
		return
	}
	changes, ready := b.nextChanges(g, wanted)
	if len(changes) > 0 {
		_ = g.node.ProposeConfChange(&raftpb.ConfChangeV2{Changes: changes})
		return
	}
	// No member can change now. Unless this node must leave the group and the others are ready for
	// that, only the leadership may still move.
	if !ready || slices.Contains(wanted, b.self) {
		b.balance(g, wanted)
		return
	}
	for _, id := range wanted { // This node should leave the group. The next leader removes it.
		if b.peers.hears(id) && !g.isBehind(id) {
			b.transfer(g, id)
			return
		}
	}
}

// nextChanges returns the changes that bring a group nearer to its wanted voters. A new node first
// becomes a learner, and gets the data. Votes are given and taken only when the wanted nodes are
// ready: most of them are up, none is loading, and the learners among them have caught up.
// Otherwise the change could cost the group its quorum.
func (b *rebalancer) nextChanges(
	g *group, wanted []uint64,
) (changes []*raftpb.ConfChangeSingle, ready bool) {
	conf, observers := g.log.conf.GetConfState(), b.members.observers(g.number)
	add := func(kind raftpb.ConfChangeType, id uint64) {
		changes = append(changes, &raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id)})
	}
	for _, id := range observers { // They should follow the group without a vote.
		if !slices.Contains(conf.GetLearners(), id) {
			add(raftpb.ConfChangeAddLearnerNode, id) // This also takes the vote of a voter.
		}
	}
	ready = b.peers.hearsMajority(wanted)
	for _, id := range wanted {
		switch {
		case g.isPeerLoading[id] && g.hasMember(id): // It is fetching the shards, or about to stop.
			ready = false
		case slices.Contains(conf.GetVoters(), id): // It has its vote already.
		case !slices.Contains(conf.GetLearners(), id): // It is new to the group.
			add(raftpb.ConfChangeAddLearnerNode, id)
			ready = false
		case g.isBehind(id):
			ready = false
		default:
			add(raftpb.ConfChangeAddNode, id) // The learner has caught up, and gets a vote.
		}
	}
	if !ready { // Only the changes that add a new node as a learner are safe.
		newLearners := slices.DeleteFunc(changes, func(c *raftpb.ConfChangeSingle) bool {
			return g.hasMember(c.GetNodeId())
		})
		return newLearners, false
	}
	for _, id := range slices.Concat(conf.GetVoters(), conf.GetLearners()) {
		// The leader of shards does not remove itself. changeMembers moves the leadership instead,
		// so that the clients are handed over.
		stays := id == b.self && g.number != metaGroup
		if !stays && !slices.Contains(wanted, id) && !slices.Contains(observers, id) {
			add(raftpb.ConfChangeRemoveNode, id)
		}
	}
	return changes, true
}

// balance gives a group that this node leads to the first wanted node, so that each node leads
// about as many groups. A move delays clients, so that node must first have been ready for
// balanceAfter ticks, unless an operator has asked for the balance.
func (b *rebalancer) balance(g *group, wanted []uint64) {
	to, readyFor := wanted[0], &b.readyTicks[g.number]
	// Clients could not be passed on to a node that has not been found at its address.
	if to == b.self || g.isBehind(to) || b.isUnreachable(to) {
		*readyFor = 0
		return
	}
	*readyFor += b.interval
	if *readyFor > balanceAfter || b.peers.now() < b.hurryUntil {
		*readyFor = 0 // If the transfer fails, the wait begins again.
		b.transfer(g, to)
	}
}

// hurry makes balance move groups without its delay, for the next hurryTicks.
func (b *rebalancer) hurry() { b.hurryUntil = b.peers.now() + hurryTicks }

// balanceAfter is for how many ticks another node must be ready to lead before it gets the group.
const balanceAfter = 100

// hurryTicks is for how long Balance has an effect.
const hurryTicks = 600

// Balance makes groups that this node leads move at once to the nodes that should lead them.
func (r *Replica) Balance() { r.inbox.callLater(r.rebalancer.hurry) }
