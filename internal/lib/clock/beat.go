package clock

import "time"

// UntilBeat returns the time from now to the next multiple of period on the wall clock: more than
// zero and at most period, however the clock is set. Periodic work waits for it instead of a ticker
// of its own, so that an idle process wakes once for all of it. Each timer that fires alone wakes
// several threads of Go's runtime.
func UntilBeat(now time.Time, period time.Duration) time.Duration {
	return now.Truncate(period).Add(period).Sub(now)
}

// UntilSecond is UntilBeat for work that is done once a second.
func UntilSecond() time.Duration { return UntilBeat(time.Now(), time.Second) }
