package metrics

import (
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/metrics/history"
)

// levels are the resolutions of the history. The first one is for those who look now. It is not
// stored, because that would write more to a memory card than it is worth.
var levels = []history.Level{
	{Step: time.Second, Rows: 15 * 60},
	{Step: 10 * time.Second, Rows: 24 * 60 * 6, Stored: true},
	{Step: 5 * time.Minute, Rows: 30 * 24 * 12, Stored: true},
}

// HistoryFile is the file of the history in the folder of the store. It is written every minute.
const HistoryFile = "history"

const (
	// saveInterval is the longest time between two writes to the file.
	saveInterval = time.Minute

	// The end of a burst of drops is saved at once, because that is what an operator looks for
	// after a crash. To spare memory cards, there may be earlySaveBurst such writes in a row, and
	// then one in each earlySaveInterval.
	earlySaveBurst    = 6
	earlySaveInterval = 10 * time.Minute
)

// recorder writes the history. Each second it updates the newest row of every level, so that
// answers and the file never lack what has happened since a step began. One goroutine uses it.
type recorder struct {
	history *history.History
	sample  func() *sample
	log     *slog.Logger
	folder  string // It has the file, and is empty without one.
	reader  *reader
	last    reading
	rows    []openRow // by level
	numbers []float32 // of a row

	dropTrack  int     // the index of messages_dropped
	savedDrops float64 // its counter at the last write
	saved      time.Time
	earlySaves *rate.Limiter
	failed     bool // the last write
}

// openRow is the newest row of a level.
type openRow struct {
	end       time.Time
	since     reading   // from which on this process has recorded the row
	inherited []float32 // what the previous process has recorded of it; nil after the first row
}

// newHistory returns a history of all tracks. Its last series has the recorded seconds.
func newHistory(features ...Metric) *history.History {
	var names, rates []string
	r := newReader(features...)
	for i, t := range r.tracks {
		names = append(names, t.Name)
		if r.metrics[i].Kind == Counter {
			rates = append(rates, t.Name)
		}
	}
	return history.New(append(names, history.Recorded), levels, rates...)
}

// open reads the history of an earlier process. folder is that of the store.
func (r *recorder) open(folder string, now time.Time) {
	r.folder = folder
	if err := r.history.Open(filepath.Join(folder, HistoryFile), now); err != nil {
		r.log.Warn("The metrics history starts over: " + err.Error())
	}
}

// run records until stop is closed.
func (r *recorder) run(stop <-chan struct{}) {
	r.begin(time.Now())
	t := time.NewTimer(clock.UntilSecond())
	defer t.Stop()
	for {
		select {
		case <-t.C:
			r.tick(time.Now())
			t.Reset(clock.UntilSecond())
		case <-stop:
			r.finish(time.Now())
			return
		}
	}
}

func (r *recorder) begin(now time.Time) {
	r.last = r.reader.read(r.sample(), now)
	r.rows = make([]openRow, len(levels))
	r.numbers = make([]float32, len(r.history.Names()))
	r.dropTrack = slices.Index(r.history.Names(), "messages_dropped")
	r.earlySaves = rate.NewLimiter(rate.Every(earlySaveInterval), earlySaveBurst)
	r.history.AddStart(now)
	r.save(now) // A run that crashes within its first minute has started, too.
}

// tick records the second that is over, and saves the history if that is due.
func (r *recorder) tick(now time.Time) {
	dropsBefore := r.drops()
	r.record(now)
	hasBurstEnded := r.drops() == dropsBefore && r.drops() > r.savedDrops
	switch {
	case now.Sub(r.saved) >= saveInterval:
		r.save(now)
	case hasBurstEnded && r.earlySaves.AllowN(now, 1):
		r.save(now)
	}
}

func (r *recorder) drops() float64 { return r.last.numbers[r.dropTrack] }

// mostLate is how many seconds may pass until the next reading, on a machine with much to do. It is
// not more than the step of the second level.
const mostLate = 10

// record adds the time since the last reading to the newest row of each level.
func (r *recorder) record(now time.Time) {
	seconds := now.Unix() - r.last.second
	if seconds == 0 {
		return
	}
	if r.folder != "" && max(seconds, -seconds) > int64(clock.Unbelievable/2/time.Second) {
		r.open(r.folder, now) // The file still has the rows that the wrong clock has hidden.
	}
	if seconds < 0 || seconds > mostLate {
		seconds = 1 // A gap remains: the machine has slept, or its clock has changed.
	}
	is := r.reader.read(r.sample(), now)
	is.follow(&r.last, seconds)
	for i, l := range levels {
		end := endOfStep(now, l.Step)
		if !end.Equal(r.rows[i].end) {
			r.rows[i] = openRow{end: end, since: r.last}
		}
		if r.last.recorded == 0 {
			r.rows[i].inherited = r.history.Row(i, end)
		}
		r.update(i, &is, max(l.Step, time.Duration(seconds)*time.Second))
	}
	r.last = is
}

// finish counts the rest of a second towards the last whole one, and saves the history.
func (r *recorder) finish(now time.Time) {
	r.amendLastSecond(r.reader.read(r.sample(), now))
	r.save(now)
}

// recordLateDrops adds the messages that were dropped after finish, such as the wills of the
// clients that a shutdown has disconnected. The other numbers can no longer be read then.
func (r *recorder) recordLateDrops(stats broker.Stats, now time.Time) {
	is := r.last
	is.numbers = slices.Clone(is.numbers)
	for i, t := range r.reader.tracks {
		if t.Metric == dropsMetric {
			is.numbers[i] = t.numberIn(r.reader.metrics[i], &sample{Stats: stats})
		}
	}
	if is.numbers[r.dropTrack] > r.drops() {
		r.amendLastSecond(is)
		r.save(now)
	}
}

// amendLastSecond replaces the last reading with a later one that adds no time. So the gauges of a
// broker that is shutting down do not count.
func (r *recorder) amendLastSecond(is reading) {
	if r.last.recorded == 0 {
		return
	}
	is.follow(&r.last, 0)
	for i, l := range levels {
		if l.Stored {
			r.update(i, &is, l.Step)
		}
	}
	r.last = is
}

// update writes the open row of a level, up to a reading. A length beyond the level's step also
// fills the rows before it.
func (r *recorder) update(level int, is *reading, length time.Duration) {
	row := &r.rows[level]
	r.reader.row(&row.since, is, r.numbers)
	if row.inherited != nil {
		mergeRows(r.numbers, row.inherited)
	}
	r.history.Add(level, row.end.Add(-length), row.end, r.numbers)
}

// mergeRows makes row the average of itself and another part of the same step. The last number of
// each is its recorded seconds.
func mergeRows(row, other []float32) {
	last := len(row) - 1
	seconds, otherSeconds := float64(row[last]), float64(other[last])
	if math.IsNaN(otherSeconds) {
		return
	}
	for i := range last {
		own, others := float64(row[i]), float64(other[i])
		switch {
		case math.IsNaN(own):
			row[i] = other[i]
		case !math.IsNaN(others):
			row[i] = float32((own*seconds + others*otherSeconds) / (seconds + otherSeconds))
		}
	}
	row[last] += other[last]
}

// endOfStep returns the end of the step that has the last whole second before a time. Steps count
// from 1970.
func endOfStep(t time.Time, step time.Duration) time.Time {
	seconds := int64(step / time.Second)
	return time.Unix((t.Unix()+seconds-1)/seconds*seconds, 0)
}

func (r *recorder) save(now time.Time) {
	r.saved, r.savedDrops = now, r.drops()
	err := r.history.Save()
	if err != nil && !r.failed {
		r.log.Warn("Unable to save the metrics history: " + err.Error())
	}
	r.failed = err != nil
}
