package handshake

import (
	"context"
	"sync"
	"time"
)

// Context is the context of a login. It behaves like one from context.WithDeadline, but it
// starts a timer and registers with the broker's context only when somebody asks for Done. Most
// logins never wait, and need neither.
type Context struct {
	parent   context.Context
	deadline time.Time

	mu     sync.Mutex      // guards the fields below
	timed  context.Context // nil until it is needed
	cancel context.CancelFunc
	ended  bool // End was called.
}

// NewContext returns a Context that ends with parent, or at the deadline. The caller must call End.
func NewContext(parent context.Context, deadline time.Time) *Context {
	return &Context{parent: parent, deadline: deadline}
}

// Deadline implements context.Context.
func (x *Context) Deadline() (time.Time, bool) { return x.deadline, true }

// Done implements context.Context.
func (x *Context) Done() <-chan struct{} {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.withTimer().Done()
}

// Err implements context.Context.
func (x *Context) Err() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.timed == nil && !x.ended && x.parent.Err() == nil && time.Until(x.deadline) > 0 {
		return nil
	}
	return x.withTimer().Err()
}

// Value implements context.Context.
func (x *Context) Value(key any) any {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.timed != nil {
		return x.timed.Value(key) // package context finds the parent of a derived context this way
	}
	return x.parent.Value(key)
}

// withTimer returns timed, and makes it first if necessary. mu is held.
func (x *Context) withTimer() context.Context {
	if x.timed == nil {
		x.timed, x.cancel = context.WithDeadline(x.parent, x.deadline)
		if x.ended {
			x.cancel()
		}
	}
	return x.timed
}

// End cancels the context.
func (x *Context) End() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ended = true
	if x.cancel != nil {
		x.cancel()
	}
}
