//go:build simulation

package process

import (
	"math/rand/v2"
	"runtime"
	"strings"
	"time"
)

const (
	// locksPerPreemption is how many locks a process takes for each preemption, on average.
	locksPerPreemption = 100

	module = "github.com/uniomq/unio/"
)

// Preempt makes the goroutines of the process wait now and then before they take a lock, for up to
// the given time. Others then run in the middle of functions that never block. 0 ends that.
func (p *Process) Preempt(longest time.Duration) {
	if longest == 0 {
		p.state.BeforeLock = nil
		return
	}
	p.state.BeforeLock = func() {
		if rand.N(locksPerPreemption) == 0 && isServerLocking() {
			time.Sleep(rand.N(longest))
		}
	}
}

// isServerLocking reports whether the lock is one of the server's own code. The locks of libraries
// may be shared by all processes, and those of the simulator stand for the kernel.
func isServerLocking() bool {
	var callers [4]uintptr
	const skipped = 3 // These are runtime.Callers, this function and BeforeLock.
	frames := runtime.CallersFrames(callers[:runtime.Callers(skipped, callers[:])])
	frame, more := frames.Next()
	for more && strings.HasPrefix(frame.Function, "sync.") {
		frame, more = frames.Next()
	}
	name, isOurs := strings.CutPrefix(frame.Function, module)
	return isOurs && !strings.HasPrefix(name, "internal/simulator")
}
