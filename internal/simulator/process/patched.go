//go:build simulation

package process

import (
	"runtime"
	"time"
)

// Patched reports whether the program has the simulator's runtime.
const Patched = true

// A Process is a set of goroutines.
type Process struct{ state runtime.SimulatedProcess }

// New returns a process whose wall clock is ahead by an offset.
func New(offset time.Duration) *Process {
	return &Process{runtime.SimulatedProcess{ClockOffset: int64(offset), BootOffset: int64(offset)}}
}

// SetClock gives the wall clock another offset, in whole seconds. The monotonic clock runs on.
func (p *Process) SetClock(offset time.Duration) { p.state.ClockOffset = int64(offset) }

// Enter moves the calling goroutine, and those that it starts later, into the process.
func (p *Process) Enter() { runtime.EnterSimulatedProcess(&p.state) }

// Pause keeps all goroutines of the process from running for a time.
func (p *Process) Pause(d time.Duration) {
	p.state.PausedUntil = max(p.state.PausedUntil, origin.Add(Now()+d).UnixNano())
}

func seedRuntime(seed uint64) { runtime.BeginSimulation(seed) }

func clockOffset() time.Duration {
	if p := runtime.CurrentSimulatedProcess(); p != nil {
		return time.Duration(p.ClockOffset)
	}
	return 0
}
