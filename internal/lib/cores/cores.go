// Package cores runs a process with a light load on one core (ADR 146).
//
// When a goroutine hands work to another one, Go wakes a second thread if it may use a second core.
// At a light load that costs a quarter of the CPU time, and gains nothing.
package cores

import (
	"os"
	"runtime"
	"sync"
	"time"
)

// process is the state of GOMAXPROCS.
var process struct {
	sync.Mutex
	policy policy
	// available is the usual GOMAXPROCS while that is lowered to 1, and 0 at other times.
	available int
}

// Count returns how many cores the process may use. Unlike GOMAXPROCS, it does not depend on the
// load, so limits and pools take their sizes from it.
func Count() int {
	process.Lock()
	defer process.Unlock()
	if process.available > 0 {
		return process.available
	}
	return runtime.GOMAXPROCS(0)
}

// Widen gives the process all its cores for some seconds. Work that may keep a core busy for many
// milliseconds calls it first, so that clients need not wait for it.
func Widen() {
	process.Lock()
	defer process.Unlock()
	process.policy.widen(time.Now())
	applyPolicy()
}

// applyPolicy sets GOMAXPROCS. The caller holds the lock.
func applyPolicy() {
	switch isNarrow := process.available > 0; {
	case process.policy.isNarrow && !isNarrow:
		process.available = runtime.GOMAXPROCS(1)
	case !process.policy.isNarrow && isNarrow:
		runtime.SetDefaultGOMAXPROCS()
		process.available = 0
	}
}

// FollowLoad chooses between one core and all of them until stop is called. It does nothing if the
// environment sets GOMAXPROCS, or on a system other than Linux. Only the owner of the process may
// call it.
func FollowLoad() (stop func()) {
	used, isKnown := cpuTime()
	if !isKnown || os.Getenv("GOMAXPROCS") != "" || Count() == 1 {
		return func() {}
	}
	process.Lock()
	process.policy = newPolicy(sample{at: time.Now(), used: used})
	applyPolicy()
	process.Unlock()

	stopped := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { follow(stopped) })
	return func() {
		close(stopped)
		running.Wait()
		Widen()
	}
}

func follow(stopped <-chan struct{}) {
	timer := time.NewTimer(shortWindow)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			timer.Reset(measure())
		case <-stopped:
			return
		}
	}
}

// measure gives the policy a sample, and returns how long the next one may wait.
func measure() time.Duration {
	used, _ := cpuTime()
	process.Lock()
	defer process.Unlock()
	process.policy.observe(sample{at: time.Now(), used: used})
	applyPolicy()
	return process.policy.untilSample()
}
