package replica

import (
	"maps"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3"

	"github.com/uniomq/unio/store"
)

// The wanted nodes of a group are those that should be its voters. On this node a group is loading
// while its shards are fetched, left once the others have removed the node, and dropped once the
// node has given up its replica. The meta group, the last one, has the members of the cluster
// instead of shards. A zone is the nodes with the same cluster_zone, which may fail together.

// share is this node's part of the groups. The Raft loop publishes it at each tick, so that it can
// be read while the loop waits for the disk.
type share struct {
	leads, copies, moving int
	copying               bool
	criticalZones         []string
	shards                store.ShardSet
	replicas              int
}

// Leads returns how many groups this node serves. A stalled node serves none, even while it is
// still giving up its leases.
func (r *Replica) Leads() int {
	leads := min(r.share.latest.Load().leads, r.leases.count())
	if leads > 0 && r.Stalled() != nil {
		return 0
	}
	return leads
}

// Copies returns of how many groups this node has a complete replica. While the node leaves the
// cluster, incomplete ones count too, because they are still needed there. The result is neither
// none nor all until the same is true of the group with the members.
func (r *Replica) Copies() int { return r.share.latest.Load().copies }

// Moving returns how many of the groups that this node leads will get another leader, or other
// members.
func (r *Replica) Moving() int { return r.share.latest.Load().moving }

// Copying reports whether this node still lacks replicas that it should have had since its start.
// Once it has had all of them, later moves do not count: a drain adds replicas to all other nodes
// at once, and they must stay ready.
func (r *Replica) Copying() bool { return r.share.latest.Load().copying }

// CriticalZones returns the zones whose loss would cost a group that this node leads its quorum.
func (r *Replica) CriticalZones() []string { return r.share.latest.Load().criticalZones }

// Shards returns the shards of which this node is or should be a replica, and how many replicas a
// shard should have.
func (r *Replica) Shards() (here store.ShardSet, replicas int) {
	s := r.share.latest.Load()
	return s.shards, s.replicas
}

// shareTracker computes this node's share from the groups. Only the Raft loop uses it, except for
// latest.
type shareTracker struct {
	self      uint64
	groups    *[Groups + 1]*group
	members   *membership
	peers     *liveness
	isLinked  func(id uint64) bool
	hasQuorum func(group byte) bool

	hasCopied bool // The node has had all its replicas at some time since its start.
	latest    atomic.Pointer[share]
}

// publish computes this node's share from the groups, and makes it visible to other goroutines. A
// group counts as led only while the node holds its lease. That is the right to serve its shards.
func (t *shareTracker) publish() {
	s := share{copies: t.countCopies(), copying: t.isCopying(), criticalZones: t.criticalZones()}
	for _, g := range t.groups[:Groups] {
		s.replicas = max(s.replicas, len(t.members.wanted(g.number)))
		// This node is a replica of the group, or should become one.
		if g.hasMember(t.self) && !g.left || slices.Contains(t.members.wanted(g.number), t.self) {
			for shard := int(g.number); shard < store.Shards; shard += Groups {
				s.shards.Add(byte(shard))
			}
		}
		if g.leaseTerm == 0 { // This node does not hold the lease.
			continue
		}
		s.leads++
		// Its voters or its leader will change.
		if !g.isSettled(t.self, t.members.wanted(g.number)) {
			s.moving++
		}
	}
	t.latest.Store(&s)
}

// countCopies returns in how many groups this node is a voter with the shards. On a leaving node,
// loading groups count too. The result is at least 1 while the node votes in the meta group, and
// less than Groups until it does, so that whoever waits for none or all also waits for that group.
func (t *shareTracker) countCopies() (n int) {
	has := func(g *group) bool {
		return slices.Contains(g.log.conf.GetConfState().GetVoters(), t.self) && !g.left &&
			!g.dropped && (!g.loading || t.members.byID[t.self].Leaving)
	}
	for _, g := range t.groups[:Groups] {
		if has(g) {
			n++
		}
	}
	if has(t.groups[metaGroup]) {
		return max(n, 1)
	}
	return min(n, Groups-1)
}

// isCopying reports whether this node has yet to get replicas that it should have. It leaves out
// the groups without a quorum, because nothing can be copied from them. Once the node has had all
// its replicas, the result stays false.
func (t *shareTracker) isCopying() (copying bool) {
	if t.hasCopied {
		return false
	}
	_, isMember := t.members.byID[t.self]
	if !isMember || !t.groups[metaGroup].caughtUp() { // It is not known yet what it should have.
		return true
	}
	complete := true
	for _, g := range t.groups {
		if slices.Contains(t.members.wanted(g.number), t.self) && !t.countsForQuorum(g) {
			complete = false
			copying = copying || t.hasQuorum(g.number)
		}
	}
	t.hasCopied = complete
	return copying
}

// caughtUp reports whether this node knows the leader, and has applied what the group had committed
// when the node began to follow it. Heartbeats do not tell how much that is, and may come long
// before the first append or snapshot. Each leader sends one of these to a node that has returned,
// also in an idle group: see Unreachable.
func (g *group) caughtUp() bool {
	knowsCommit := g.firstCommitSeen > 0 || g.leads()
	return knowsCommit && g.node.BasicStatus().Lead != raft.None && g.applied >= g.firstCommitSeen
}

// countsForQuorum reports whether this node has the data of a group, and a vote in it. The vote may
// have to wait for a lost node, and then the data is enough.
func (t *shareTracker) countsForQuorum(g *group) bool {
	if g.loading || !g.hasMember(t.self) || !g.caughtUp() {
		return false
	}
	if g.isCompleteVoter(t.self) && len(g.log.conf.GetConfState().GetVotersOutgoing()) == 0 {
		return true
	}
	return slices.ContainsFunc(t.members.wanted(g.number), func(id uint64) bool {
		return id != t.self && !t.isLinked(id)
	})
}

// criticalZones returns the zones without which a group that this node leads would have no quorum
// of voters that are up and have the shards.
func (t *shareTracker) criticalZones() (critical []string) {
	if len(t.members.zones) == 0 {
		return nil
	}
	for _, zone := range slices.Compact(slices.Sorted(maps.Values(t.members.zones))) {
		needsZone := func(g *group) bool {
			survives := func(id uint64) bool {
				return t.peers.hears(id) && !g.isPeerLoading[id] && t.members.zones[id] != zone
			}
			_, quorum := assessQuorum(g.log.conf.GetConfState(), survives, nil)
			return !quorum && g.leads()
		}
		if slices.ContainsFunc(t.groups[:], needsZone) {
			critical = append(critical, zone)
		}
	}
	return critical
}
