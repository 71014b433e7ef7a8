package cluster

import (
	"context"
	"sync/atomic"
	"time"
)

// stateEnforcer makes the router act on the state of this node, and only then publishes that state.
// So a node that shows a fault has stopped serving persistent sessions already.
type stateEnforcer struct {
	// assess derives the current state, and its reason.
	assess func() (State, error)
	// suspend stops the persistent sessions because of a cause, or with nil resumes them. With
	// isStalled, the broker also passes new clean sessions on to other nodes.
	suspend func(cause error, isStalled bool)

	enforced atomic.Pointer[assessment] // It is nil until the first call of enforce.
}

// watch assesses and enforces the state regularly until ctx ends.
func (e *stateEnforcer) watch(ctx context.Context) {
	ticker := time.NewTicker(stateInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			e.enforce()
		case <-ctx.Done():
			return
		}
	}
}

// enforce suspends the persistent sessions while the node is impaired, which means without a
// quorum, stalled by its disk, or removed. It then publishes the state.
func (e *stateEnforcer) enforce() {
	state, cause := e.assess()
	last := e.enforced.Load()
	switch {
	case last != nil && last.state == state: // Only the cause may have changed.
	case state.Impaired():
		e.suspend(cause, state == Stalled)
	default:
		e.suspend(nil, false)
	}
	// Part.State returns this to readiness, status and metrics from now on.
	e.enforced.Store(&assessment{state, cause})
}

// assessment is a state with its reason, which is nil for Serving.
type assessment struct {
	state State
	cause error
}
