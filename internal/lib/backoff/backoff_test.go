package backoff

import (
	"math"
	"testing"
	"time"
)

func TestDelayDoublesUpToTheLongest(t *testing.T) {
	for doublings, want := range map[int]time.Duration{
		-1: time.Second, 0: time.Second, 1: 2 * time.Second, 5: 32 * time.Second,
		6: time.Minute, 34: time.Minute, 64: time.Minute, math.MaxInt: time.Minute,
	} {
		if got := Delay(time.Second, time.Minute, doublings); got != want {
			t.Errorf("after %d doublings: got %v, want %v", doublings, got, want)
		}
	}
}

func TestDelayIsNeverAboveTheLongest(t *testing.T) {
	if got := Delay(time.Minute, time.Second, 0); got != time.Second {
		t.Errorf("got %v, want 1s", got)
	}
}
