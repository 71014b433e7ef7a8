package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// State says whether a node may serve clients, and why not.
type State string

// These are the states of a node. Only one that is Serving is ready.
const (
	// Joining is the state of a node that starts, and does not accept clients yet.
	Joining State = "joining"
	// Copying is the state of a node that serves clients, but does not have its replicas yet.
	Copying State = "copying"
	// Serving is the state of a healthy node.
	Serving State = "serving"
	// WithoutQuorum is the state of a node that sees no progress of the cluster.
	WithoutQuorum State = "without_quorum"
	// Stalled is the state of a node whose disk is full or does not respond.
	Stalled State = "stalled"
	// Draining is the state of a node that gives its clients and its data to the others.
	Draining State = "draining"
	// Removed is the state of a node that is no member any more.
	Removed State = "removed"
)

// States has all states.
var States = []State{Joining, Copying, Serving, WithoutQuorum, Stalled, Draining, Removed}

// Impaired reports whether the state is a fault. Such a node serves no persistent sessions.
func (s State) Impaired() bool { return s == WithoutQuorum || s == Stalled || s == Removed }

var (
	// ErrRemoved is the problem of a node that is no member any more.
	ErrRemoved = errors.New("this node was removed from its cluster: stop it")

	errDraining = errors.New("the broker is drained, so that it can be stopped")
	errCopying  = errors.New("this node is still copying its replicas, so do not stop another one")
)

// State returns the state of this node and, unless it is Serving, the reason. Readiness, status,
// metrics and the admission of clients all follow from it. Without a cluster the state is empty.
// State may be called at any time, and waits neither for the network nor for the disk. It shows a
// change only when the broker acts on it, so a node that is not ready refuses clients already.
func (p *Part) State() (State, error) {
	enforced := p.enforcer.enforced.Load()
	// A removal is shown at once, because it drains the broker at once.
	if enforced != nil && !p.members.isRemoved(p.Members()) {
		return enforced.state, enforced.cause
	}
	return p.assess()
}

// assess derives the current state of this node, and its reason, from the members, the disk, the
// quorum and the broker. The first case that applies wins. The state is empty without a cluster.
func (p *Part) assess() (State, error) {
	// The reason is set only while a new node waits to be admitted, and so knows no members.
	if why := p.joinWaitReason.Load(); why != nil {
		return Joining, errors.New(*why)
	}
	members := p.Members()
	if members == nil {
		return "", nil
	}
	if p.members.isRemoved(members) {
		return Removed, ErrRemoved
	}
	// Besides a bad disk, a recovery on another node that has frozen this one counts as a stall.
	if err := p.replica.Stalled(); err != nil {
		return Stalled, fmt.Errorf("nothing can be written, so all that must be stored is "+
			"refused: %w", err)
	}
	switch {
	// started is set when Start has stopped waiting for the cluster.
	case !p.started.Load():
		return Joining, p.whyNotStarted()
	case !p.hasQuorum(p.replica.Health()):
		return WithoutQuorum, p.noQuorumError()
	case p.broker.Draining():
		return Draining, errDraining
	// This holds only until the node has had all its replicas once, so later moves keep it ready.
	case p.replica.Copying():
		return Copying, errCopying
	}
	return Serving, nil
}

// hasQuorum reports whether the cluster makes progress that this node can see. That needs some
// shard with an owner, and a majority of the data nodes. Either the group of all data nodes or the
// links prove the majority, so that neither one election nor one broken link changes the state.
func (p *Part) hasQuorum(groups replica.Health) bool {
	return groups.Leaderless < Groups && (groups.Quorum || p.router.HasQuorum())
}

// serves reports false while this node is without a quorum, stalled or removed.
func (p *Part) serves() bool {
	state, _ := p.State()
	return !state.Impaired()
}

// isStalled reports whether the disk of this node is full or does not respond.
func (p *Part) isStalled() bool {
	state, _ := p.State()
	return state == Stalled
}

// BeginShutdown is called before any part of the server is closed. A stalled node sends its clients
// away at once, because each part that writes waits for as long as the disk hangs.
func (p *Part) BeginShutdown() {
	if p.isStalled() {
		p.wg.Go(func() { p.broker.Drain(p.stop, 0) })
	}
}

// stateInterval is how often the state is assessed.
const stateInterval = 100 * time.Millisecond

// SlowSync returns how long the last sync of the Raft logs has taken if they are slow, or 0.
func (p *Part) SlowSync() time.Duration {
	if p.Members() == nil {
		return 0
	}
	return p.replica.SlowSync()
}
