package coverage

import (
	"fmt"
	"strings"
	"testing"
)

func TestAnErasureConcernsOnlyTheFiltersThatOverlapIt(t *testing.T) {
	var e Erasures
	e.Add("door/+", 20)
	e.Add("door/+", 10)
	e.Add("key", 30)
	for wanted, want := range map[string]int64{"door/a": 20, "hall": 0, "#": 30, "": 30} {
		if got := e.Before(wanted); got != want {
			t.Errorf("%q: got %d, want %d", wanted, got, want)
		}
	}
}

func TestErasuresAreBoundedAndForgetOnlySoThatTheyClaimLess(t *testing.T) {
	for _, padding := range []string{"", strings.Repeat("x", maxFilterBytes)} {
		var e Erasures
		date := func(n int) int64 { return int64(1 + n*37%100) }
		for n := range 100 {
			e.Add(fmt.Sprint(padding, n), date(n))
		}
		for n := range 100 {
			if got := e.Before(fmt.Sprint(padding, n)); got < date(n) {
				t.Errorf("filter %d is complete from %d, and was erased up to %d", n, got, date(n))
			}
		}
		size := len(fmt.Sprint(e))
		if len(e.Filters) > maxErasedFilters+1 || size > maxFilterBytes {
			t.Errorf("%d filters take %d bytes", len(e.Filters), size)
		}
	}
}

func TestAnErasedHeadIsNotTrimmedUntilTheLimitsPassIt(t *testing.T) {
	var e Erasures
	e.MoveHead(10, 12)
	e.MoveHead(12, 15)
	for floor, want := range map[uint64]uint64{10: 10, 15: 10, 16: 16} {
		if got := e.TrimmedUpTo(floor); got != want {
			t.Errorf("floor %d: got %d, want %d", floor, got, want)
		}
	}
}
