package clock

import (
	"slices"
	"time"
)

// Unbelievable is how much time must seem to have passed, so that a wrong clock is more likely than
// a broker that was down for so long.
const Unbelievable = 365 * 24 * time.Hour

// SeenEvery is how often a broker that runs must store its History with a new date.
const SeenEvery = 24 * time.Hour

const (
	maxLeaps = 4
	// unseen is how much later than History.Seen a date may have been stored, in milliseconds.
	unseen = int64(2 * SeenEvery / time.Millisecond)
)

// A Leap is an Unbelievable distance between two dates at which the broker has run. Nothing gets
// older by it. Its numbers are milliseconds since 1970.
type Leap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// If a later run has found the clock right again, it has done so at Return. The clock had got
	// as far as Last.
	Return int64 `json:"return,omitempty"`
	Last   int64 `json:"last,omitempty"`
}

func (l *Leap) middle() int64 { return l.From + (l.To-l.From)/2 }

// isUndoneAt reports whether a date is much nearer to the beginning of the leap than to its end.
func (l *Leap) isUndoneAt(now int64) bool {
	return l.Return == 0 && l.From-unseen <= now && now < l.middle()
}

// Seeing returns the History of a broker that runs at a date.
func (h *History) Seeing(now int64) *History {
	next := *h
	next.IsUnset = now < unset
	if next.IsUnset {
		return &next
	}
	next.Seen = now
	if h.Seen >= unset && now-h.Seen > Unbelievable.Milliseconds() {
		kept := h.Leaps[max(len(h.Leaps)-maxLeaps+1, 0):]
		next.Leaps = append(slices.Clone(kept), Leap{From: h.Seen, To: now})
	}
	return &next
}

// noteReturn marks the leaps that a date proves wrong. h is not shared yet.
func (h *History) noteReturn(now int64) {
	h.Leaps = slices.Clone(h.Leaps)
	for i := range h.Leaps {
		if l := &h.Leaps[i]; l.isUndoneAt(now) {
			l.Return, l.Last = now, max(h.Seen, l.To)
		}
	}
}

// AfterLeaps returns a date as if the later leaps had taken no time.
func (h *History) AfterLeaps(date, now int64) int64 {
	for _, l := range h.Leaps {
		if l.Return == 0 && date < l.middle() && l.middle() <= now {
			date = min(date+l.To-l.From, l.To)
		}
	}
	return date
}

// beforeReturn moves a date from after a wrong leap to the time just before the clock was right
// again. So it keeps its order with all other dates.
func (h *History) beforeReturn(date, now int64) int64 {
	for _, l := range h.Leaps {
		if l.Return != 0 && date > now+slack && l.middle() <= date && date <= l.Last+unseen {
			return min(date+l.Return-l.Last, l.Return)
		}
	}
	return date
}

// IsBelievable reports whether the end of a lifetime that began at a date is recent enough to
// delete something for it. It is for those who have no History. A date from a clock that was never
// set says nothing against the present one.
func IsBelievable(date, now time.Time, lifetime time.Duration) bool {
	return now.Sub(date)-lifetime <= Unbelievable || date.UnixMilli() < unset
}
