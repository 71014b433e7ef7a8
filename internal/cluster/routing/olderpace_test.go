package routing

import (
	"testing"
	"time"
)

func TestOnlyARiseOfWillsIsABurst(t *testing.T) {
	t.Parallel()
	var burst willBurst
	now := time.Now()
	for _, phase := range []struct {
		name      string
		perSecond int
		length    time.Duration
		want      bool // This is the answer for the last will of the phase.
	}{
		{"a few wills", paceWindow / 2, time.Minute, false},
		{"a rise", 4 * paceWindow, time.Second, true},
		{"the last wills of the burst", 1, 2 * time.Second, true},
		{"a rate that lasts", 4 * paceWindow, paceTime, false},
		{"a few wills again", 1, 2 * pacePeriod, false},
		{"the next rise", 4 * paceWindow, time.Second, true},
	} {
		var got bool
		interval := time.Second / time.Duration(phase.perSecond)
		for end := now.Add(phase.length); now.Before(end); now = now.Add(interval) {
			got = burst.add(1, now)
		}
		if got != phase.want {
			t.Errorf("%s: got %v, want %v", phase.name, got, phase.want)
		}
	}
}
