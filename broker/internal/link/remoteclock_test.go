package link

import (
	"testing"
	"time"
)

func TestTheRemoteClockRunsOnIfThisOneIsSet(t *testing.T) {
	right := start.UnixMilli()
	remote := NewRemoteClock(right, start.Add(-4*time.Second), start)
	later := start.Add(time.Minute)
	for _, c := range []struct{ ownDate, want int64 }{
		{60_000, right},             // The own clock has begun in 1970.
		{right + 60_000, 0},         // It has been set.
		{right + 64_000, 0},         // The reading may have been on its way for 4 s.
		{right + 160_000, -100_000}, // The own clock is ahead.
	} {
		if got := remote.Lead(c.ownDate, later); got != c.want {
			t.Errorf("at %d the lead is %d, want %d", c.ownDate, got, c.want)
		}
	}
	if got := (RemoteClock{}).Lead(right, later); got != 0 {
		t.Errorf("a clock that is not known leads by %d", got)
	}
}
