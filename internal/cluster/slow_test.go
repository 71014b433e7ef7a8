package cluster

import (
	"strings"
	"testing"
	"time"
)

func TestTheStatusNamesWhatIsSlowOrHasAWrongClock(t *testing.T) {
	slowTo := func(ids ...uint64) *About {
		a := &About{Copies: Groups, Slow: make(map[uint64]time.Duration)}
		for _, id := range ids {
			a.Slow[id] = 800 * time.Millisecond
		}
		return a
	}
	late := &About{Copies: Groups, ClockError: -2 * time.Hour}
	for _, c := range []struct {
		answers [3]*About
		want    string
	}{
		{[3]*About{slowTo(3), slowTo(3), slowTo(1, 2)}, "c is slow, with a round trip of 800ms"},
		{[3]*About{slowTo(3), slowTo(3), nil}, "c is slow"},
		{[3]*About{slowTo(3), slowTo(), slowTo(1)}, "the link between a and c is slow"},
		{[3]*About{slowTo(), late, slowTo()}, "b has a different clock, which is 2h0m0s behind"},
	} {
		got := (&Health{Quorum: true}).Problems(threeNodes(c.answers))
		if len(got) != 1 || !strings.HasPrefix(got[0], c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
