package clock

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestFormatOfTheHistory(t *testing.T) {
	golden.Document(t, "jumps", Version, func(text []byte) ([]byte, error) {
		var h History
		if err := Version.Unmarshal(text, &h); err != nil {
			return nil, err
		}
		return Version.Marshal(h)
	})
}

func TestCorrect(t *testing.T) {
	const minute, day, today = 60_000, 24 * 60 * 60_000, unset + 700*24*60*60_000
	set := Begin(nil, 0).With(today, today+minute) // a minute after a start in 1970
	back := Begin(nil, today).With(-day, today+minute-day)
	again := Begin(Begin(set.Jumps, 0).Jumps, today+day)
	for name, c := range map[string]struct {
		h               *History
		date, now, want int64
	}{
		"no jump":             {Begin(nil, today), today - day, today, today - day},
		"before it was set":   {set, 5000, today + day, today + 5000},
		"after it was set":    {set, today + 2*minute, today + day, today + 2*minute},
		"from an earlier run": {set, today - day, today + day, today - day},
		"in a later run":      {Begin(set.Jumps, today+day), 5000, today + day, today + 5000},
		"it was never set":    {Begin(nil, today), 5000, today + day, today},
		"it is not set yet":   {Begin(nil, 0), today, 5000, today},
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
	h := Begin(nil, now+month).With(-month, now+5000).With(-month, now+9000-month)
	const want = now + 9001 - month
	if got := h.Correct(now+9001, now+9500-month); got != want {
		t.Errorf("got %d, want %d", got, int64(want))
	}
}
