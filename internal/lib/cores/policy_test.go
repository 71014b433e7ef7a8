package cores

import (
	"testing"
	"time"
)

func TestOnlyALightLoadRunsOnOneCore(t *testing.T) {
	t.Parallel()
	now := sample{at: time.Unix(1e9, 0)}
	p := newPolicy(now)
	for i, phase := range []struct {
		load     float64
		length   time.Duration
		isAsked  bool
		isNarrow bool
	}{
		{load: 0.1, length: 3 * time.Second, isNarrow: true},
		{load: 0.8, length: 3 * time.Second, isNarrow: true},
		{load: 1, length: shortWindow},
		{load: 0.1, length: wideTime - time.Second},
		{load: 0.1, length: 3 * time.Second, isNarrow: true},
		{load: 0.1, length: wideTime - time.Second, isAsked: true},
		{load: 0.85, length: time.Minute},
		{load: 0.7, length: 2 * time.Second, isNarrow: true},
		{load: 0.002, length: 2 * time.Second},
		{load: 0.05, length: 2 * time.Second, isNarrow: true},
	} {
		if phase.isAsked {
			p.widen(now.at)
		}
		for range phase.length / shortWindow {
			now.at = now.at.Add(shortWindow)
			now.used += time.Duration(phase.load * float64(shortWindow))
			p.observe(now)
		}
		if p.isNarrow != phase.isNarrow {
			t.Fatalf("phase %d, %+v: one core is %t", i, phase, p.isNarrow)
		}
	}
}
