package routing

import (
	"sync"
	"time"
)

// The number of a claim is the cluster's time when the CONNECT came. So all nodes agree on which of
// two connections is the later one, however late they hear of them. See ADR 90.

// clock is the cluster's time in microseconds. It begins at the wall clock, runs with the monotonic
// one, and jumps forward to the time of any node that is ahead. Its methods take mu themselves.
type clock struct {
	started time.Time

	mu     sync.Mutex
	offset uint64
	// heard is the least offset that the times of other nodes demand. Until the clock is settled,
	// only that is passed on, so that a wrong wall clock makes no other node jump.
	heard       uint64
	isSettled   bool
	last        uint64 // This is the last claim number or stamp.
	lastRunning uint64 // This is the last number or tick before which the node had not stood still.
}

// clockError is far more than the clocks of two linked nodes differ by, in microseconds.
const clockError = 100_000

func newClock() *clock {
	now := time.Now()
	return &clock{started: now, offset: uint64(max(0, now.UnixMicro()))}
}

func (c *clock) atLocked(t time.Time) uint64 {
	return c.offset + uint64(t.Sub(c.started).Microseconds())
}

func (c *clock) now() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.atLocked(time.Now())
}

// settle sets the clock, once, to the date on which the nodes agree, in place of this machine's
// wall clock. It never goes below a time that another node has sent. It does nothing after the
// clock has given out a number, because numbers must not go back. That date is the median of their
// wall clocks.
func (c *clock) settle(date time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isSettled {
		return
	}
	c.isSettled = true
	// The offset is the cluster's time at c.started.
	c.offset = max(c.heard, uint64(max(0, date.Add(-time.Since(c.started)).UnixMicro())))
	// The clock may just have gone back, and beforePause must not return a time in the future.
	c.lastRunning = min(c.lastRunning, c.atLocked(time.Now()))
}

// frame returns the frameTime for other nodes.
func (c *clock) frame() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.atLocked(time.Now())
	if !c.isSettled {
		now -= c.offset - c.heard
	}
	return numberFrame(frameTime, now)
}

// next returns a time that is later than all that it has returned before.
func (c *clock) next() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = max(c.last+1, c.atLocked(time.Now()))
	c.lastRunning, c.isSettled = c.last, true
	return c.last
}

// afterPause returns a time that is later than all earlier ones, on a node that has just resumed.
// It leaves lastRunning alone, so that beforePause still returns times from before the pause.
func (c *clock) afterPause() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last, c.isSettled = max(c.last+1, c.atLocked(time.Now())), true
	return c.last
}

// beforePause returns a time just after the last one at which the node is known to have run. That
// is for a packet that may have lain in a socket during the pause.
func (c *clock) beforePause() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRunning++
	c.last, c.isSettled = max(c.last, c.lastRunning), true
	return c.lastRunning
}

// noteRunning notes a tick that has followed no pause.
func (c *clock) noteRunning(tick time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRunning = max(c.lastRunning, c.atLocked(tick))
}

// observe moves the clock forward to the time of another node, if that is ahead. It returns by how
// much. The next number is higher than that time.
func (c *clock) observe(other uint64) (jump uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// other-passed is the offset with which this clock would show the other time now. An offset
	// cannot be negative, so an even earlier time demands none.
	if passed := uint64(time.Since(c.started).Microseconds()); other > passed {
		c.heard = max(c.heard, other-passed)
	}
	if c.heard > c.offset {
		jump, c.offset = c.heard-c.offset, c.heard
	}
	c.last = max(c.last, other)
	return jump
}

// learnTime moves the clock forward to the time of another node, and passes a large jump on to the
// other nodes at once.
func (v *view) learnTime(other uint64) {
	if v.clock.observe(other) > clockError {
		v.broadcast(v.clock.frame())
	}
}

// broadcastTime keeps the clocks from drifting apart. A new link gets the time from wills.linkUp.
func (c *coordinator) broadcastTime(now time.Time) {
	if now.Sub(c.lastTimeBroadcast) >= time.Second {
		c.lastTimeBroadcast = now
		c.view.broadcast(c.view.clock.frame())
	}
}
