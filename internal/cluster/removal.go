package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// Raft tells a removed node nothing more, so one that was down at the time still takes itself for a
// member. It only notices that it has no quorum. Then it asks the others.

// watchRemoval runs until the node is known to be removed, or the part stops.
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
	p.members.markRemoved()
	p.drainer.follow(nil)
	p.mesh.Unlink() // the members would count this node, and wait for its answers
}

func (p *Part) confirmsRemoval(m replica.Member) (removed bool) {
	if m.ID == p.identity.NodeID {
		return false
	}
	ctx, cancel := context.WithTimeout(p.stop, p.Timeouts.Request)
	defer cancel()
	err := p.requests.query(ctx, m.ID, request{Removed: p.identity.NodeID}, &removed)
	return err == nil && removed // Release 0.2.0 does not answer.
}
