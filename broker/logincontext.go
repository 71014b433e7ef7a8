package broker

import (
	"context"
	"sync"
	"time"
)

// loginContext is the context of a login. It behaves like one from context.WithDeadline, but it
// starts a timer and registers with the broker's context only when somebody asks for Done. Most
// logins never wait, and need neither.
type loginContext struct {
	parent   connContext
	deadline time.Time

	mu     sync.Mutex      // guards the fields below
	timed  context.Context // nil until it is needed
	cancel context.CancelFunc
	ended  bool // end was called
}

func (x *loginContext) Deadline() (time.Time, bool) { return x.deadline, true }

func (x *loginContext) Done() <-chan struct{} {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.withTimer().Done()
}

func (x *loginContext) Err() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.timed == nil && !x.ended && x.parent.Err() == nil && time.Until(x.deadline) > 0 {
		return nil
	}
	return x.withTimer().Err()
}

func (x *loginContext) Value(key any) any {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.timed != nil {
		return x.timed.Value(key) // package context finds the parent of a derived context this way
	}
	return x.parent.Value(key)
}

// withTimer returns timed, and makes it first if necessary. mu is held.
func (x *loginContext) withTimer() context.Context {
	if x.timed == nil {
		x.timed, x.cancel = context.WithDeadline(x.parent, x.deadline)
		if x.ended {
			x.cancel()
		}
	}
	return x.timed
}

// end cancels the context.
func (x *loginContext) end() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ended = true
	if x.cancel != nil {
		x.cancel()
	}
}
