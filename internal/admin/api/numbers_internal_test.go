package api

import (
	"math"
	"testing"
)

func TestNodeGetsItsShareOfThePaceOfAJob(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ perSecond, count, total, want int }{
		{1000, 1, 4, 250},
		{1, 1, 4, 1},
		{1000, 0, 0, 1},
		{1_000_000, 3000, 6000, 500_000},
	} {
		if got := shareOfPace(c.perSecond, c.count, c.total); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestCountOfAFindingDoesNotWrap(t *testing.T) {
	t.Parallel()
	for n, want := range map[int64]int{
		0: 0, 7: 7, 1 << 31: min(1<<31, math.MaxInt), 1 << 32: min(1<<32, math.MaxInt),
	} {
		if got := CountOf(n); got != want {
			t.Errorf("CountOf(%d) is %d, want %d", n, got, want)
		}
	}
}
