// Package history keeps series of numbers for charts: the last minutes in detail, and the last
// weeks roughly. Each [Level] is a ring of rows, and a row has one number of each series. Memory is
// taken when rows need it.
//
// A row that was never added is a gap, and stays one. The package does not guess.
//
// A row may cover less than its step, because the process ran only for a part of it, or because the
// step is not over. The series [Recorded] says how much, so that a rate times it is an exact count.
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

// Recorded is the name of the series that has the seconds which the other numbers of a row are
// about. A row without it, as releases up to 0.4.0 wrote them, is taken to cover its whole step.
const Recorded = "recorded_seconds"

// History has the same series at each of its levels. Several goroutines may use it.
type History struct {
	names    []string // of the series
	isRate   []bool   // by series
	recorded int      // the index of the series Recorded, or -1

	mu     sync.Mutex // guards levels and starts
	levels []level
	starts starts

	file file
}

// New returns a history without any rows. The levels come in the order of their steps, the shortest
// first, and each step is a multiple of the one before. rates names the series that count something
// per second.
func New(names []string, levels []Level, rates ...string) *History {
	h := &History{names: slices.Clone(names), recorded: slices.Index(names, Recorded)}
	for _, name := range names {
		h.isRate = append(h.isRate, slices.Contains(rates, name))
	}
	for _, l := range levels {
		h.levels = append(h.levels, newLevel(l, len(names)))
	}
	return h
}

// Names returns the names of the series.
func (h *History) Names() []string { return slices.Clone(h.names) }

// Add sets a row, with one number for each series; NaN for one that has none. The numbers are those
// from since to at. If this is longer than a step, the rows between have them, too, and share the
// recorded seconds. It should not be much longer: then nobody knows what has happened in each step.
func (h *History) Add(l int, since, at time.Time, numbers []float32) {
	if at.Year() < firstYear {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	level := &h.levels[l]
	last := level.index(at)
	first := min(level.index(since)+1, last)
	for i := first; i <= last; i++ {
		level.put(i, numbers)
		if h.recorded >= 0 {
			level.row(i)[h.recorded] /= float32(last - first + 1)
		}
	}
}

// Row returns a copy of the row of a level that ends at a time. It has gaps if it was never added.
func (h *History) Row(l int, end time.Time) []float32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	level := &h.levels[l]
	numbers := make([]float32, len(h.names))
	for series := range numbers {
		numbers[series] = level.at(level.index(end), series)
	}
	return numbers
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

// Step returns the time between two numbers that Range returns for the same arguments.
func (h *History) Step(from, to time.Time, points int) time.Duration {
	_, step := h.resolution(clamp(to)-clamp(from), points)
	return time.Duration(step) * time.Second
}

// resolution returns the coarsest level that suits so many points in so many seconds, and the
// seconds between two points.
func (h *History) resolution(seconds int64, points int) (l int, step int64) {
	seconds = max(seconds, 0)
	count := int64(min(max(points, 1), maxPoints))
	for i := range h.levels {
		if h.levels[i].step <= seconds/count {
			l = i
		}
	}
	unit := h.levels[l].step
	return l, unit * max((seconds+unit*count-1)/(unit*count), 1)
}

// Range returns the numbers of some series after the time from, up to the time to. Each is the
// average of the recorded seconds of its step, and the series Recorded has their number. There are
// at most so many points, and fewer if the history is not that detailed. Unknown names are left
// out.
func (h *History) Range(names []string, from, to time.Time, points int) Chart {
	h.mu.Lock()
	defer h.mu.Unlock()
	begin, end := clamp(from), clamp(to)
	finest, step := h.resolution(end-begin, points)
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
			stepEnd := first + int64(i)*step
			all[i] = h.number(finest, series, stepEnd-step, stepEnd)
		}
		c.Series[name] = all
	}
	return c
}

// clamp returns a time in seconds, and no time that would overflow something.
func clamp(t time.Time) int64 { return min(max(t.Unix(), 0), 1<<40) }
