package cluster

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
)

// Members returns the nodes of the cluster, as this one knows them. It is nil without a cluster.
func (p *Part) Members() []replica.Member { return p.members.all() }

// Level returns the level of the format that all nodes know: see wire.Newest. It is 0 without a
// cluster, and before the members are known.
func (p *Part) Level() int { return replica.Level(p.Members()) }

// KnowsMembers reports whether this node is in a cluster, and has got the list of its members.
func (p *Part) KnowsMembers() bool { return len(p.Members()) > 0 }

// keepOwnMemberCurrent proposes a new entry for this node whenever its name, address, level or
// options differ from those in the list of members. It runs until the part stops.
func (p *Part) keepOwnMemberCurrent() {
	t := time.NewTicker(p.Timeouts.JoinRetry)
	defer t.Stop()
	for {
		all := p.replica.Members()
		i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == p.identity.NodeID })
		if i >= 0 { // Otherwise the node has not got the members yet.
			// updated keeps what the cluster decides, such as Leaving.
			current := p.own.updated(all[i], p.isBelowOldestLevel())
			current.Level = p.levelToAnnounce(all[i].Level, current.Level)
			if current != all[i] {
				_ = p.replica.Set(current) // The next round tries again.
			}
		}
		select {
		case <-t.C:
		case <-p.stop.Done():
			return
		}
	}
}

// levelToAnnounce returns the level for this node's entry, given the listed one and the highest
// that it knows. It rises only while all members run programs that know the new level. An entry
// outlives its program, so it could otherwise raise the cluster level while its node goes back.
func (p *Part) levelToAnnounce(listed, known int) int {
	common := known
	for _, m := range p.members.others() {
		common = min(common, p.mesh.LevelOf(m.ID))
	}
	return min(known, max(listed, common))
}

// membersChanged passes a new list of members from Raft on to the mesh, the router and the drainer.
func (p *Part) membersChanged(all []replica.Member) {
	// The logs of a node that has just joined do not have the list yet. Its identity has the one
	// that it got when it was let in.
	if len(all) == 0 {
		all = p.identity.Members
	}
	peers := make([]mesh.Peer, len(all))
	for i, m := range all {
		peers[i] = mesh.Peer{ID: m.ID, Address: m.Address}
	}
	if p.members.replace(all) {
		// replace has found a new member. Messages may have been acknowledged without it, so the
		// router will notify it that its clients may have missed some. That must be noted before
		// SetPeers dials it.
		p.router.MemberAdded()
	}
	p.mesh.SetPeers(peers)
	// The router has a quorum while it is linked with most voters, the members that store data and
	// are not being drained. It names a node by its run number, which is new at each start, and
	// which the callback translates into an ID.
	voting := voters(all)
	p.router.SetVoters(len(voting), func(run uint64) bool {
		id := p.identity.NodeID
		if run != p.router.Node() {
			id = p.mesh.NodeOf(run)
		}
		return slices.ContainsFunc(voting, func(m replica.Member) bool { return m.ID == id })
	})
	// With the count of all members, the router knows whether any of them lacks a link.
	p.router.SetMembers(len(all))
	// This begins or ends the drain of this node, if its entry says so.
	p.drainer.follow(all)
}
