package cluster

import (
	"context"
	"errors"
	"sync"

	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
)

// greeter contacts members at their recorded addresses, without a link. It remembers what it learns
// about why a member is lost, and finds out if this process is a copy of a running node.
type greeter struct {
	// opts have the ID and the address of this node. They are set when the node is opened.
	opts     mesh.Options
	timeouts *Timeouts
	failed   func(error) // It stops the server.

	copyCheck copyCheck
	// refusals has the error of the last invitation, by the ID of a lost member.
	refusals sync.Map
	// diverged has as its keys the IDs of the members that have stopped because their logs have
	// diverged from those of the others.
	diverged sync.Map
}

// markDiverged records that a member has stopped because its logs have diverged.
func (g *greeter) markDiverged(id uint64) { g.diverged.Store(id, nil) }

// hasRefused reports whether the last invitation of a member has failed with an error.
func (g *greeter) hasRefused(id uint64, target error) bool {
	found, _ := g.refusals.Load(id)
	err, _ := found.(error)
	return errors.Is(err, target)
}

// isEstranged reports whether the last invitation has found a member in another cluster.
func (g *greeter) isEstranged(id uint64) bool { return g.hasRefused(id, mesh.ErrOther) }

// invite notifies whoever is at the address of a lost member that the cluster exists, so that a new
// node there joins it. The answer also shows if that member is in another cluster now, or takes
// this process for a copy of a running node. In the latter case the server stops.
func (g *greeter) invite(ctx context.Context, m *replica.Member) {
	conn, err := mesh.OpenAt(ctx, g.opts, g.opts.ID, m.Address, request{Invite: g.opts.Address})
	if err == nil {
		_ = conn.Close()
	}
	// isCertain is true once the member has refused this process as a copy for several times
	// Silence, after which a dead link ends. One refusal may be due to links to this node's last
	// run.
	if g.copyCheck.isCertain(m.ID, err, g.timeouts.Silence) {
		g.failed(errCopy)
	}
	// The error only changes how the status and the log describe the lost member.
	g.refusals.Store(m.ID, err)
}

// describeLoss returns why a member has no link, as the rest of a sentence that begins with its
// name. isAvoided is set if this node has ended the link because it was too slow.
func (g *greeter) describeLoss(id uint64, isAvoided bool) string {
	if g.isEstranged(id) {
		return "is lost, and " + mesh.ErrOther.Error()
	}
	if g.hasRefused(id, mesh.ErrEarlier) {
		return runsEarlier
	}
	if _, is := g.diverged.Load(id); is {
		return hasDiverged
	}
	if isAvoided {
		return isTooSlow
	}
	return isLost
}

const hasDiverged = "has stopped, because it has acknowledged writes that the other nodes have " +
	"lost. One of them has started from an old copy of its disk. The log of the stopped node " +
	"says what to do"

const runsEarlier = "runs an earlier release"

const isLost = "is lost"
