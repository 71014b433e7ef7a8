package clock

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
)

// A Jump is one setting of the clock. All its numbers are milliseconds, and its dates are since
// 1970, by the clock before the jump.
type Jump struct {
	Start int64 `json:"start"` // when the process began
	Era   int64 `json:"era"`   // since when the clock had run evenly
	From  int64 `json:"from"`
	By    int64 `json:"by"`
	// the stored sessions may still have the dates from before the jump
	Pending bool `json:"pending,omitempty"`
}

// History has the latest jumps of the clock, also those of earlier runs. It does not change.
type History struct {
	Jumps []Jump `json:"jumps"`

	start, era int64 // as in a Jump, by the present clock
}

const (
	// Version is that of a History as JSON.
	Version = format.Clock
	// Table is the table of the store that has it.
	Table = format.ClockTable

	maxJumps = 32
	// unset is the beginning of 2025. A clock that shows an earlier date was never set.
	unset = 1_735_689_600_000
	// slack is how much later than a date of the same moment another one may be read.
	slack = int64(Tolerance / 2 / time.Millisecond)
)

// Begin returns the History of a run that begins at a date, after the jumps of earlier runs.
func Begin(earlier []Jump, now int64) *History {
	h := &History{Jumps: earlier, start: now, era: now}
	if len(earlier) == 0 {
		return h
	}
	if last := earlier[len(earlier)-1]; last.From+last.By <= now {
		h.era = last.From + last.By
		return h
	}
	// The clock has gone back between the runs, so dates repeat. These jumps could then make
	// something expire early.
	h.Jumps = slices.DeleteFunc(slices.Clone(earlier), func(j Jump) bool {
		return j.By < 0 || j.From < unset
	})
	return h
}

// With returns the History with one more jump, which has led to the date now.
func (h *History) With(by, now int64) *History {
	kept := h.Jumps[max(len(h.Jumps)-maxJumps+1, 0):]
	j := Jump{Start: h.start, Era: h.era, From: now - by, By: by, Pending: true}
	return &History{Jumps: append(slices.Clone(kept), j), start: h.start + by, era: now}
}

// Settled returns the History without a pending jump.
func (h *History) Settled() *History {
	next := *h
	next.Jumps = slices.Clone(h.Jumps)
	for i := range next.Jumps {
		next.Jumps[i].Pending = false
	}
	return &next
}

// Correct returns what the present clock would have shown when a past date was read. If the clock
// has shown the date several times, the last time counts. If the clock was never set then, and it
// is not known for how long, the result is the beginning of this run.
func (h *History) Correct(date, now int64) int64 {
	if h.era-slack <= date && date <= now+slack {
		return date
	}
	first := -1
	for i, j := range h.Jumps {
		if j.Era-slack <= date && date <= j.From+slack {
			first = i
		}
	}
	if first >= 0 || date >= unset {
		for _, j := range h.Jumps[max(first, 0):] {
			// A jump back may only correct what was wrong since the start of its process.
			if date <= j.From+slack && (j.By > 0 || date >= min(j.Start, j.From+j.By)) {
				date += j.By
			}
		}
	}
	if date < unset && now >= unset {
		return h.start
	}
	return date
}
