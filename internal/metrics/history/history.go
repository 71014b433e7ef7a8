// Package history keeps series of numbers for charts: the last minutes in detail, and the last
// weeks roughly. Each [Level] is a ring of rows, and a row has one number of each series. Memory is
// taken when rows need it.
//
// A row that was never added is a gap, and stays one. The package does not guess.
//
// The rows of levels with Level.Stored can also be in a file, see [History.Open].
//
// The package reads no clock and starts no goroutine.
package history

import (
	"slices"
	"sync"
	"time"
)

// A Level is one resolution.
type Level struct {
	Step   time.Duration // between two rows; whole seconds
	Rows   int           // how many are kept
	Stored bool          // they can be in a file
}

// History has the same series at each of its levels. Several goroutines may use it.
type History struct {
	names []string // of the series

	mu     sync.Mutex // guards levels and starts
	levels []level
	starts starts

	file file
}

// New returns a history without any rows. The levels come in the order of their steps, the shortest
// first, and each step is a multiple of the one before.
func New(names []string, levels []Level) *History {
	h := &History{names: slices.Clone(names)}
	for _, l := range levels {
		h.levels = append(h.levels, newLevel(l, len(names)))
	}
	return h
}

// Names returns the names of the series.
func (h *History) Names() []string { return slices.Clone(h.names) }

// Add adds a row with one number for each series; NaN for one that has none. The numbers are those
// from since to at. If this is longer than a step, the rows between have them, too. It should not
// be much longer: then nobody knows what has happened in each step.
func (h *History) Add(l int, since, at time.Time, numbers []float32) {
	if at.Year() < firstYear {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	to := h.levels[l].index(at)
	for i := min(h.levels[l].index(since)+1, to); i <= to; i++ {
		h.levels[l].put(i, numbers)
	}
}

// firstYear is the first year that a clock can show. Some machines begin in 1970, until they have
// asked for the time. That would empty the history.
const firstYear = 2024

// Numbers are some numbers of one series. NaN is a gap, and null in JSON.
type Numbers []float32

// A Chart is a part of some series, with the same times.
type Chart struct {
	From   time.Time          // of the first number
	Step   time.Duration      // between two numbers
	Series map[string]Numbers // by name
	Starts []time.Time        // in the range that was asked for, see History.AddStart
}

// maxPoints is the highest number of points of a Chart.
const maxPoints = 10_000

// Range returns the numbers of some series after the time from, up to the time to. Each is the
// average of its step. There are at most so many points, and fewer if the history is not that
// detailed. Unknown names are left out.
func (h *History) Range(names []string, from, to time.Time, points int) Chart {
	h.mu.Lock()
	defer h.mu.Unlock()
	begin, end := clamp(from), clamp(to)
	points = min(max(points, 1), maxPoints)
	wanted := max(end-begin, 0) / int64(points)
	finest := 0
	for i := range h.levels {
		if h.levels[i].step <= wanted {
			finest = i
		}
	}
	unit := h.levels[finest].step
	step := unit * max((max(end-begin, 0)+unit*int64(points)-1)/(unit*int64(points)), 1)
	first := (begin/step + 1) * step
	n := 0
	if end >= first {
		n = int((end-first)/step) + 1
	}
	c := Chart{
		From: time.Unix(first, 0).UTC(), Step: time.Duration(step) * time.Second,
		Series: make(map[string]Numbers), Starts: h.starts.between(begin, end),
	}
	for _, name := range names {
		series := slices.Index(h.names, name)
		if series < 0 {
			continue
		}
		all := make(Numbers, n)
		for i := range all {
			all[i] = h.average(finest, series, first+int64(i)*step, step)
		}
		c.Series[name] = all
	}
	return c
}

// clamp returns a time in seconds, and no time that would overflow something.
func clamp(t time.Time) int64 { return min(max(t.Unix(), 0), 1<<40) }

// average returns the average of a series in the time of length step that ends at end, both in
// seconds. It uses the first level from l on that knows this time from its beginning. If there is
// none, the history begins in it, and l has what there is. Before the history begins is a gap, also
// where a longer row has this time in it. mu is held.
func (h *History) average(l, series int, end, step int64) float32 {
	rows := func(l int) (first, last int64) {
		s := h.levels[l].step
		first = (end-step)/s + 1
		return first, max(end/s, first)
	}
	first, last := rows(l)
	for i := l; i < len(h.levels); i++ {
		from, to := rows(i)
		if !h.levels[i].knows(from) {
			continue
		}
		// After a restart, only a stored level still knows where the history begins.
		for finer := l; finer <= i; finer++ {
			level := &h.levels[finer]
			knowsBegin := finer == l || level.hasAllRows()
			if knowsBegin && end <= level.begin() && level.begin() < to*h.levels[i].step {
				return gap // the row is about what came after the beginning
			}
		}
		l, first, last = i, from, to
		break
	}
	return h.levels[l].average(first, last, series)
}
