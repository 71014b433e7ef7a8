package clock

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestFormatOfTheHistory(t *testing.T) {
	rewrite := func(text []byte) ([]byte, error) {
		var h History
		if err := Version.Unmarshal(text, &h); err != nil {
			return nil, err
		}
		return Version.Marshal(h)
	}
	golden.Document(t, "jumps", Version, rewrite)
	golden.Document(t, "leaps", Version, rewrite)
	golden.Document(t, "skips", Version, rewrite)
}

func TestCorrect(t *testing.T) {
	const minute, day, today = 60_000, 24 * 60 * 60_000, unset + 700*24*60*60_000
	set := Begin(History{}, 0).With(today, today+minute) // a minute after a start in 1970
	back := Begin(History{}, today).With(-day, today+minute-day)
	again := Begin(*Begin(*set, 0), today+day)
	for name, c := range map[string]struct {
		h               *History
		date, now, want int64
	}{
		"no jump":             {Begin(History{}, today), today - day, today, today - day},
		"before it was set":   {set, 5000, today + day, today + 5000},
		"after it was set":    {set, today + 2*minute, today + day, today + 2*minute},
		"from an earlier run": {set, today - day, today + day, today - day},
		"in a later run":      {Begin(*set, today+day), 5000, today + day, today + 5000},
		"it was never set":    {Begin(History{}, today), 5000, today + day, today},
		"it is not set yet":   {Begin(History{}, 0), today, 5000, today},
		"1970 again":          {again, 5000, today + day, today + day},
		"before a jump back":  {back, today, today + 2*minute - day, today - day},
		"it was ahead":        {back, today - 2*day, today + 2*minute - day, today - 2*day},
		"shown twice":         {back, today, today + minute, today},
		"back and forward":    {back.With(day, today+2*minute), today, today + day, today},
	} {
		if got := c.h.Correct(c.date, c.now); got != c.want {
			t.Errorf("%s: %d is corrected by %d, want %d", name, c.date, got-c.date, c.want-c.date)
		}
	}
}

// The date before a jump is computed from that after it, so it may be a millisecond too early.
func TestADateJustBeforeAJumpIsCorrectedOnce(t *testing.T) {
	const now, month = 1_800_000_000_000, 30 * 86_400_000
	h := Begin(History{}, now+month).With(-month, now+5000).With(-month, now+9000-month)
	const want = now + 9001 - month
	if got := h.Correct(now+9001, now+9500-month); got != want {
		t.Errorf("got %d, want %d", got, int64(want))
	}
}

const (
	second int64 = 1000
	hour         = 3600 * second
	day          = 24 * hour
	noon         = unset + 700*day
)

func TestAJumpCorrectsOnlyItsOwnRun(t *testing.T) {
	const outage = 10 * hour
	now := noon + outage + hour
	h := Begin(*Begin(History{}, noon-day), noon).With(outage, noon+30*second+outage)
	if got := h.Correct(noon-1, now); got != noon-1 {
		t.Errorf("a date of the run before has moved by %d ms", got-noon+1)
	}
	if got := h.Correct(noon+second, now); got != noon+second+outage {
		t.Errorf("a date of the same run has moved by %d ms", got-noon-second)
	}
	if got := h.CorrectBetween(noon+second, now, 0, 0); got != noon+second {
		t.Errorf("a date that two runs have shown has moved by %d ms", got-noon-second)
	}
	if got := h.Age(noon-hour, now); got != 2*hour {
		t.Errorf("the age is %d ms, although the jump may be a mistake", got)
	}
	h.Jumps[0].Number, h.Jumps[0].Run = 0, 0
	if got := h.Correct(noon-1, now); got != noon-1+outage {
		t.Errorf("a jump of release 0.5.0 now moves a date by %d ms", got-noon+1)
	}
}

func TestNothingGetsOlderByALeap(t *testing.T) {
	const far = noon + 400*day
	before := Begin(History{}, noon-hour).Seeing(noon)
	ahead := Begin(*before, far)
	again := Begin(*ahead.Seeing(far + hour), far+2*hour)
	rebooted := Begin(*again.Seeing(far + 3*hour), noon+4*hour)
	corrected := ahead.With(-400*day, noon+hour)
	for name, c := range map[string]struct {
		h                    *History
		date, now, want, age int64
	}{
		"a boot ahead":            {ahead, noon - hour, far + second, noon - hour, hour + second},
		"a second one":            {again, noon - hour, far + 2*hour, noon - hour, 3 * hour},
		"a right boot":            {rebooted, noon - hour, noon + 4*hour, noon - hour, 5 * hour},
		"dated ahead, and a boot": {rebooted, far + hour, noon + 4*hour, noon + 2*hour, 2 * hour},
		"the clock is set":        {corrected, noon - hour, noon + hour, noon - hour, 2 * hour},
		"dated ahead, and set": {
			corrected, far + second, noon + hour, noon + second, hour - second,
		},
		"a long outage": {
			Begin(*before, noon+300*day), noon, noon + 300*day, noon, 300 * day,
		},
		"set far ahead, and a boot": {
			Begin(*Begin(History{}, noon).With(400*day, far+hour), noon+2*hour), noon + second,
			noon + 2*hour, noon + hour + second, hour - second,
		},
		"never set, and two boots": {
			Begin(*Begin(*Begin(*before, 0), noon+hour), noon+2*hour), second, noon + 2*hour,
			noon + hour, hour,
		},
		"set back a little while ahead": {
			ahead.With(-hour, far+second-hour), noon - 2*hour, far + second - hour, noon - 2*hour,
			hour + second,
		},
		"from 1970 to far ahead": {
			Begin(*before, 0).With(far, far), noon - hour, far, noon - hour, hour,
		},
	} {
		date, age := c.h.Correct(c.date, c.now), c.h.Age(c.date, c.now)
		if date != c.want || age != c.age {
			t.Errorf("%s: the date is wrong by %d ms, and the age by %d ms", name, date-c.want,
				age-c.age)
		}
	}
}

func TestNumbersTellApartADateThatWasShownTwice(t *testing.T) {
	back := Begin(History{}, noon).With(-hour, noon+30*second-hour)
	firstBoot := Begin(History{}, 0).With(noon, noon+30*second)
	secondBoot := Begin(*firstBoot, 0).With(noon+day, noon+day+30*second)
	for name, c := range map[string]struct {
		h           *History
		date        int64
		after, upTo int
		want        int64
	}{
		"before a jump back": {back, noon + second, 0, 1, noon + second - hour},
		"after it":           {back, noon + second, 1, Ongoing, noon + second},
		"the first 1970":     {secondBoot, second, 0, 1, noon + second},
		"the second 1970":    {secondBoot, second, 1, Ongoing, noon + day + second},
	} {
		if got := c.h.CorrectBetween(c.date, noon+2*day, c.after, c.upTo); got != c.want {
			t.Errorf("%s: the date is wrong by %d ms", name, got-c.want)
		}
	}
}
