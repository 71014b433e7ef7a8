//go:build !simulation

package process

import "time"

// Patched reports whether the program has the simulator's runtime. Without it, processes cannot be
// paused or preempted and have no clocks, and virtual time stops while a goroutine waits for a
// mutex.
const Patched = false

// A Process is a set of goroutines.
type Process struct{}

// New returns a process whose wall clock is ahead by an offset.
func New(time.Duration) *Process { return new(Process) }

// SetClock gives the wall clock another offset, in whole seconds. The monotonic clock runs on.
func (*Process) SetClock(time.Duration) {}

// Enter moves the calling goroutine, and those that it starts later, into the process.
func (*Process) Enter() {}

// Pause keeps all goroutines of the process from running for a time.
func (*Process) Pause(time.Duration) {}

// Preempt makes the goroutines of the process wait now and then before they take a lock.
func (*Process) Preempt(time.Duration) {}

func seedRuntime(uint64) {}

func clockOffset() time.Duration { return 0 }
