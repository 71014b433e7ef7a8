package clock

import (
	"cmp"
	"math"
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

	// Number counts the jumps from 1, and Run is the number of the first one of the same process.
	// Releases up to 0.5.0 have stored neither, and have also corrected the dates of earlier runs
	// by their jumps. That stays so for those, because the past must not move once more.
	Number int `json:"number,omitempty"`
	Run    int `json:"run,omitempty"`
	// Repeated says that a later run may have shown the dates from before the jump again.
	Repeated bool `json:"repeated,omitempty"`
}

// History has the latest jumps of the clock, also those of earlier runs. It does not change.
type History struct {
	Jumps []Jump `json:"jumps"`
	Leaps []Leap `json:"leaps,omitempty"`
	// Skips are those that a node of a cluster knows, in ascending order.
	Skips []Skip `json:"skips,omitempty"`
	// Seen is a recent date at which the broker has run, or 0: see [History.Seeing].
	Seen int64 `json:"seen,omitempty"`
	// IsUnset says that the clock has never been set in the last run so far. SetAt is the beginning
	// of the first run after one that has ended so.
	IsUnset bool  `json:"unset,omitempty"`
	SetAt   int64 `json:"set_at,omitempty"`
	// UnsetUntil is the last moment at which the clock was not set. Each jump moves it along.
	UnsetUntil int64 `json:"unset_until,omitempty"`

	run        int // It is Jump.Run for the jumps of this process.
	began      int64
	start, era int64 // as in a Jump, by the present clock
}

const (
	// Version is that of a History as JSON.
	Version = format.Clock
	// Table is the table of the store that has it.
	Table = format.ClockTable

	maxJumps = 128
	// unset is the beginning of 2025. A clock that shows an earlier date was never set.
	unset = 1_735_689_600_000
	// slack is how much later than a date of the same moment another one may be read.
	slack = int64(Tolerance / 2 / time.Millisecond)
)

// Begin returns the History of a run that begins at a date, after that of the earlier runs.
func Begin(earlier History, now int64) *History {
	h := &earlier
	last, _ := h.Numbers()
	h.run, h.began, h.start, h.era = last+1, now, now, now
	h.noteReturn(now)
	if now >= unset && (h.IsUnset || h.SetAt == 0) {
		h.SetAt, h.UnsetUntil = now, now
	}
	if len(h.Jumps) == 0 {
		return h.Seeing(now)
	}
	if last := h.Jumps[len(h.Jumps)-1]; last.From+last.By <= now {
		h.era = last.From + last.By
		return h.Seeing(now)
	}
	// The clock has gone back between the runs, so dates repeat. These jumps could then make
	// something expire early.
	h.Jumps = slices.Clone(h.Jumps)
	for i := range h.Jumps {
		j := &h.Jumps[i]
		j.Repeated = j.Repeated || j.By < 0 || j.From < unset
	}
	h.Jumps = slices.DeleteFunc(h.Jumps, func(j Jump) bool { return j.Repeated && j.Number == 0 })
	return h.Seeing(now)
}

// Began returns the date that the clock has shown at the beginning of this run.
func (h *History) Began() int64 { return h.began }

// Numbers returns Jump.Number of the last jump, and of the last one that went back, or 0.
func (h *History) Numbers() (last, lastBack int) {
	for i := range h.Jumps {
		last = h.Jumps[i].Number
		if h.Jumps[i].By < 0 {
			lastBack = last
		}
	}
	return last, lastBack
}

// With returns the History with one more jump, which has led to the date now.
func (h *History) With(by, now int64) *History {
	next := h.Seeing(now - by)
	kept := h.Jumps[max(len(h.Jumps)-maxJumps+1, 0):]
	last, _ := h.Numbers()
	j := Jump{
		Start: h.start, Era: h.era, From: now - by, By: by, Pending: true, Number: last + 1,
		Run: h.run,
	}
	next.Jumps, next.start, next.era = append(slices.Clone(kept), j), h.start+by, now
	if j.From < unset {
		next.UnsetUntil = now
	} else if h.UnsetUntil != 0 {
		next.UnsetUntil += by
	}
	// The jump itself corrects what this run has dated since such a leap.
	next.Leaps = slices.DeleteFunc(slices.Clone(h.Leaps), func(l Leap) bool {
		return l.isUndoneAt(now) && l.To >= h.began
	})
	next.noteReturn(now)
	return next.Seeing(now)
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

// Correct returns what the present clock would have shown when a past date was read. A jump
// corrects only the dates of its own run: a board without a battery boots with the time at which it
// has stopped, and its jump is the time for which it was off.
//
// If the clock has shown the date several times, the last time counts. If the clock was never set
// then, and it is not known for how long, the result is the beginning of a later run.
func (h *History) Correct(date, now int64) int64 { return h.CorrectBetween(date, now, 0, Ongoing) }

// Ongoing is the upper bound of CorrectBetween for a date that may have been read just now.
const Ongoing = math.MaxInt

// CorrectBetween is Correct for a caller who knows which of the times it was: the first jump that
// the date's own run has seen after it, if there was any, has a number above after, up to upTo.
func (h *History) CorrectBetween(date, now int64, after, upTo int) int64 {
	if upTo == Ongoing && h.isOfThisEra(date, now) {
		return date
	}
	first := h.firstAfter(date, func(j *Jump) bool {
		mayBeNext := after < j.Number && j.Number <= upTo && (!j.Repeated || upTo != Ongoing)
		return j.Number == 0 || mayBeNext && date >= j.Start
	})
	isSet := first >= 0 || date >= unset
	for i := max(first, 0); i < len(h.Jumps) && isSet; i++ {
		j := &h.Jumps[i]
		if j.Number == 0 && j.mayConcern(date) ||
			j.Number != 0 && first >= 0 && j.Run == h.Jumps[first].Run {
			date += j.By
		}
	}
	return h.plausible(date, now, h.SetAt)
}

// Age returns how much time has passed at least since a past date was read. Whatever is deleted
// when it gets old goes by this. No jump counts, because it may be a mistake, and neither does a
// Leap or a Skip.
func (h *History) Age(date, now int64) int64 {
	age := h.ageByOwnJumps(date, now)
	// The skips include the jumps and leaps of this run, so the two must not be added.
	if skipped := h.Skipped(date, now); skipped > 0 {
		return min(age, now-date-skipped)
	}
	return age
}

func (h *History) ageByOwnJumps(date, now int64) int64 {
	if !h.isOfThisEra(date, now) {
		first := h.firstAfter(date, func(j *Jump) bool { return !j.Repeated })
		isSet := first >= 0 || date >= unset
		for i := max(first, 0); i < len(h.Jumps) && isSet; i++ {
			if j := &h.Jumps[i]; !j.Repeated && j.mayConcern(date) {
				date += j.By
			}
		}
		date = h.plausible(date, now, h.UnsetUntil)
	}
	return now - h.AfterLeaps(date, now)
}

func (h *History) isOfThisEra(date, now int64) bool {
	return h.era-slack <= date && date <= now+slack
}

// firstAfter returns the index of the last candidate before which the clock has shown a date, or
// -1.
func (h *History) firstAfter(date int64, isCandidate func(*Jump) bool) int {
	for i := len(h.Jumps) - 1; i >= 0; i-- {
		if j := &h.Jumps[i]; j.Era-slack <= date && date <= j.From+slack && isCandidate(j) {
			return i
		}
	}
	return -1
}

// mayConcern reports whether a date of any run may be wrong by the jump. A jump back concerns only
// what was wrong since the start of its process.
func (j *Jump) mayConcern(date int64) bool {
	return date <= j.From+slack && (j.By > 0 || date >= min(j.Start, j.From+j.By))
}

// plausible replaces a date from a clock that was far ahead. One from a clock that was never set
// becomes setAt.
func (h *History) plausible(date, now, setAt int64) int64 {
	if date < unset && now >= unset {
		return cmp.Or(setAt, h.start)
	}
	return h.beforeReturn(date, now)
}
