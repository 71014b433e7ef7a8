package clock

import (
	"slices"
	"testing"
)

func TestSkipsMakeNothingOlder(t *testing.T) {
	month := Skip{From: noon, To: noon + 30*day}
	noticedLater := Skip{From: month.From + second, To: month.To + second}
	restarted := func(skips ...Skip) *History {
		return Begin(History{Skips: JoinSkips(skips, nil)}, noon+day)
	}
	witness := Begin(History{}, noon-day).With(30*day, month.To)
	witness.Skips = witness.AllSkips(month.To)
	for name, c := range map[string]struct {
		h              *History
		date, now, age int64
	}{
		"before it":             {restarted(month), noon - hour, month.To + hour, 2 * hour},
		"after it":              {restarted(month), month.To, month.To + hour, hour},
		"from a node that lags": {restarted(month), noon + 5*second, month.To + hour, hour},
		"by two nodes": {
			restarted(noticedLater, month), noon - hour, month.To + hour, 2*hour - second,
		},
		"at a node that saw it": {witness, noon - hour, month.To + hour, 2 * hour},
		"set back a little":     {restarted(month), noon - hour, month.To - day, hour},
		"undone":                {restarted(month), noon - hour, noon + day, day + hour},
		"long after it was undone": {
			restarted(month), noon + 10*day, noon + 20*day, 10 * day,
		},
		"another after it was undone": {
			restarted(month, Skip{From: noon + day, To: noon + 2*day}),
			noon, noon + 3*day, 2 * day,
		},
	} {
		if age := c.h.Age(c.date, c.now); age != c.age {
			t.Errorf("%s: the age is wrong by %d ms", name, age-c.age)
		}
	}
}

func TestAWrongClockAtTheStartOfOneNodeIsNoSkip(t *testing.T) {
	h := Begin(History{Seen: noon}, noon+400*day)
	if skips := h.AllSkips(noon + hour); len(skips) > 0 {
		t.Errorf("by the cluster's date, the skips are %v", skips)
	}
}

func TestANodeThatHasNotSeenALeapLearnsItFromTheSkips(t *testing.T) {
	later := noon + 400*day
	for name, c := range map[string]struct {
		witness *History
		want    int64
	}{
		"a leap": {Begin(History{Seen: noon}, later), 400 * day},
		"a jump": {Begin(History{}, noon).With(400*day, later), 0},
	} {
		other := Begin(History{Skips: c.witness.AllSkips(later)}, later)
		if got := other.Leapt(noon-hour, later+hour); got != c.want {
			t.Errorf("after %s, a date that is due moves by %d ms, want %d", name, got, c.want)
		}
	}
}

func TestOnlyTheLatestSkipsAreKept(t *testing.T) {
	var all []Skip
	for i := range int64(2 * maxSkips) {
		all = append(all, Skip{From: i * day, To: i*day + hour})
	}
	if got := JoinSkips(all[maxSkips/2:], all); !slices.Equal(got, all[maxSkips:]) {
		t.Errorf("the skips are %v", got)
	}
}
