// Package process has the virtual time of a simulation, and the processes that run in it.
//
// With the runtime that tools/simulation/build.sh makes, a simulation is repeatable, and a process
// has a wall clock of its own and can be paused. With Go's own runtime none of that holds: see
// Patched. All functions are for goroutines in a bubble of testing/synctest.
package process

import "time"

// origin is the date at which a simulation begins. The broker takes dates before 2025, such as that
// of a new bubble, for those of a clock that was never set.
var origin = time.Date(2027, time.January, 2, 0, 0, 0, 0, time.UTC)

// Begin starts a simulation. The first goroutine of the bubble calls it before anything else.
func Begin(seed uint64) {
	seedRuntime(seed)
	time.Sleep(time.Until(origin))
}

// Now returns the time since Begin. It is the same in all processes.
func Now() time.Duration { return time.Since(origin) - clockOffset() }

// SleepUntil waits until Now returns at least t.
func SleepUntil(t time.Duration) { time.Sleep(t - Now()) }
