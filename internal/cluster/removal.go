package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// Raft tells a removed node nothing more, so one that was down at the time still takes itself for a
// member. It only notices that it has no quorum. Then it asks the others.

// watchRemoval asks the other members, whenever this node has no quorum, whether it was removed. If
// one confirms that, it drains this node for good, and ends its links. It returns then, or when the
// part stops.
func (p *Part) watchRemoval() {
	t := time.NewTicker(p.Timeouts.Watch)
	defer t.Stop()
	for p.hasQuorum(p.replica.Health()) || !slices.ContainsFunc(p.Members(), p.confirmsRemoval) {
		select {
		case <-t.C:
		case <-p.stop.Done():
			return
		}
	}
	// From here on the state is Removed, and a start that waits for a quorum returns. The drainer
	// sees the mark, so it needs no list of members.
	p.members.markRemoved()
	p.drainer.follow(nil)
	p.mesh.Unlink() // the members would count this node, and wait for its answers
}

// confirmsRemoval asks a member whether this node was removed. No answer counts as no.
func (p *Part) confirmsRemoval(m replica.Member) (removed bool) {
	if m.ID == p.identity.NodeID {
		return false
	}
	ctx, cancel := context.WithTimeout(p.stop, p.Timeouts.Request)
	defer cancel()
	err := p.requests.query(ctx, m.ID, request{Removed: p.identity.NodeID}, &removed)
	return err == nil && removed
}
