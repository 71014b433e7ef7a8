package routing

import (
	"testing"
	"time"

	wall "github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store/wire"
)

func TestTheMedianOfMissingClocksIsARange(t *testing.T) {
	for _, c := range []struct {
		known            []int
		count, low, high int
	}{
		{[]int{7}, 1, 7, 7},
		{[]int{9, 1}, 2, 1, 9},
		{[]int{9, 1}, 3, 1, 9},
		{[]int{9, 1, 2}, 3, 2, 2},
		{[]int{9, 1, 2, 3}, 4, 2, 3},
		{[]int{9, 1, 2, 3}, 5, 2, 3},
		{[]int{9, 1}, 4, 0, 0},
	} {
		low, high, ok := medianRange(c.known, c.count)
		if low != c.low || high != c.high || ok != (c.high != 0) {
			t.Errorf("%v of %d: got %d to %d, %t", c.known, c.count, low, high, ok)
		}
	}
}

// answer gives a node the pong of another one, whose dates are ahead by some time.
func answer(t *testing.T, n *Node, from uint64, own time.Duration, agreed *time.Duration) {
	t.Helper()
	n.pulse.locked(func() { n.pulse.ping(from) })
	a := pong{own: uint64(time.Now().Add(own).UnixMilli())}
	if agreed != nil {
		a.agreed = uint64(time.Now().Add(*agreed).UnixMilli())
	}
	receive(t, n, from, a.frame())
}

func expectDate(t *testing.T, n *Node, ahead time.Duration) {
	t.Helper()
	got := time.Until(wall.Now())
	if (got-ahead).Abs() > time.Second || (n.pulse.ClockError()+ahead).Abs() > time.Second {
		t.Errorf("the date is %v ahead, and the clock's error %v", got, n.pulse.ClockError())
	}
}

// These tests change the dates of the process, so they do not run in parallel.

func TestANodeWithAWrongClockFollowsTheOthers(t *testing.T) {
	defer wall.Leave()
	n := linkedNode(3, Options{})
	if n.pulse.KnowsDate() {
		t.Error("it knows the date before any answer")
	}
	answer(t, n, 2, 2*time.Hour, nil)
	expectDate(t, n, 0) // Of two dates, the earlier one counts.
	if got := n.DateDoubt(); (got - 2*time.Hour).Abs() > time.Second {
		t.Errorf("the doubt is %v", got)
	}
	answer(t, n, 3, 2*time.Hour, nil)
	expectDate(t, n, 2*time.Hour)
	n.Down(3)
	answer(t, n, 2, 2*time.Hour, nil)
	expectDate(t, n, 2*time.Hour)
	if got := n.DateDoubt(); got != 0 {
		t.Errorf("after all have answered, the doubt is %v", got)
	}
}

func TestAWallClockThatIsAheadMakesNoOtherNodeJump(t *testing.T) {
	c := newClock()
	told := func() time.Time {
		return time.UnixMicro(int64((&wire.Decoder{P: c.frame()[1:]}).Uint()))
	}
	right := time.Now().Add(-2 * time.Hour)
	c.observe(uint64(right.UnixMicro()))
	before := told()
	c.settle(right)
	if before.Sub(right).Abs() > time.Minute || told().Sub(right).Abs() > time.Minute {
		t.Errorf("at %v it tells %v, and then %v", right, before, told())
	}
}

func TestAClockThatWasNeverSetIsNoGuess(t *testing.T) {
	defer wall.Leave()
	n := linkedNode(3, Options{})
	answer(t, n, 2, time.Until(time.Unix(60, 0)), nil)
	expectDate(t, n, 0)
}

func TestOneWrongClockChangesNoDate(t *testing.T) {
	defer wall.Leave()
	n := linkedNode(3, Options{})
	answer(t, n, 2, -2*time.Hour, new(time.Duration(0)))
	expectDate(t, n, 0)
	answer(t, n, 3, 0, nil)
	expectDate(t, n, 0)
}
