package cores

import (
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// Loads are CPU time divided by elapsed time.
const (
	// Below idleLoad there is too little to save, and frequent samples would cost more.
	idleLoad = 0.01
	// A process goes to one core below lightLoad, and leaves it at fullLoad.
	lightLoad, fullLoad = 0.8, 0.95
)

const (
	// shortWindow is how soon a process on one core notices that it needs more.
	shortWindow = 50 * time.Millisecond
	// longWindow is the least time over which a load counts as light or as idle. It is a little
	// less than the time between two samples of a process with all cores.
	longWindow = 900 * time.Millisecond
	// wideTime is how long a process keeps all cores after it has needed them.
	wideTime = 5 * time.Second
)

// sample is the CPU time that the process has used until some time.
type sample struct {
	at   time.Time
	used time.Duration
}

func (s sample) loadSince(earlier sample) float64 {
	return float64(s.used-earlier.used) / float64(s.at.Sub(earlier.at))
}

// policy decides whether the process runs on one core.
type policy struct {
	isNarrow    bool
	wideUntil   time.Time
	last        sample
	windowStart sample // The present long window has begun with it.
}

func newPolicy(first sample) policy {
	return policy{isNarrow: true, last: first, windowStart: first}
}

func (p *policy) widen(now time.Time) {
	p.isNarrow, p.wideUntil = false, now.Add(wideTime)
}

func (p *policy) observe(now sample) {
	if now.loadSince(p.last) >= fullLoad {
		p.widen(now.at)
	}
	p.last = now
	if now.at.Sub(p.windowStart.at) < longWindow {
		return
	}
	load := now.loadSince(p.windowStart)
	p.windowStart = now
	switch {
	case load < idleLoad:
		p.isNarrow = false
	case load < lightLoad && now.at.After(p.wideUntil):
		p.isNarrow = true
	}
}

// untilSample returns when observe must be called next. An idle process wakes only once a second.
func (p *policy) untilSample() time.Duration {
	if p.isNarrow {
		return shortWindow
	}
	return clock.UntilSecond()
}
