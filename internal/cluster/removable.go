package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
)

// A member that does not answer this node need not be lost: the fault may be in their link. So it
// counts as lost only if most nodes answer, and none of them has a link to it. A stalled member
// cannot write to its disk. A drained one is Leaving, and has no Copies, which are the Raft groups
// on its disk.

var (
	errRunning = fmt.Errorf("%w: it is running and holds replicas. Drain it first, and wait "+
		"until that is done", ErrNeeded)
	errStillLinked = fmt.Errorf("%w: it does not answer this node in time, but it is running and "+
		"has links to other nodes. Ask one of those, or stop it first", ErrNeeded)
)

// awaitRemovable returns nil if a member is lost, stalled or drained, and otherwise why it cannot
// be removed. While other nodes still have links to it, it checks again for a while, because the
// links of a node that has just stopped need time to end.
func (p *Part) awaitRemovable(ctx context.Context, m *replica.Member) error {
	// A link to a stopped node ends after Silence, and half as much again is a margin.
	deadline := time.Now().Add(p.Timeouts.Silence * 3 / 2)
	for {
		err := checkRemovable(m, p.Nodes(ctx))
		if !errors.Is(err, errStillLinked) || time.Now().After(deadline) ||
			!clock.Sleep(ctx, stateInterval) {
			return err
		}
	}
}

// checkRemovable returns nil if a member may be removed, given the status of all nodes. One that
// has answered must be stalled, or drained completely. One that has not must be lost for all: most
// voters have answered, and none of the nodes has a link to it.
func checkRemovable(m *replica.Member, all []Node) error {
	var witnesses, members []replica.Member
	isLinked := false
	for _, other := range all {
		members = append(members, other.Member)
		switch {
		// A node that has not answered has no About, which is its status, and is no witness.
		case other.About == nil:
		case other.ID != m.ID:
			witnesses = append(witnesses, other.Member)
			isLinked = isLinked || slices.Contains(other.Linked, m.ID)
		// The member itself has answered. HandsOver is set until it has given its list of offline
		// clients to the others.
		case other.State == Stalled || m.Leaving && other.Copies == 0 && !other.HandsOver:
			return nil
		default:
			return errRunning
		}
	}
	if isLinked {
		return errStillLinked
	}
	// Voters are the members that count for a majority.
	if 2*len(voters(witnesses)) <= len(voters(members)) {
		return files.ErrTooFew
	}
	return nil
}
