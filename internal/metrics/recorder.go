package metrics

import (
	"log/slog"
	"path/filepath"
	"time"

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

// saveInterval is the time between two writes to the file.
const saveInterval = time.Minute

// recorder writes the history. One goroutine uses it.
type recorder struct {
	history *history.History
	sample  func() *sample
	log     *slog.Logger
	reader  *reader
	before  []reading // at the last row, by level
	numbers []float32 // of a row
	saved   time.Time
	failed  bool // the last write
}

func newHistory(features ...Metric) *history.History {
	var names []string
	for _, t := range Tracks(features...) {
		names = append(names, t.Name)
	}
	return history.New(names, levels)
}

// open reads the history of an earlier process. folder is that of the store.
func (r *recorder) open(folder string) {
	if err := r.history.Open(filepath.Join(folder, HistoryFile)); err != nil {
		r.log.Warn("The metrics history starts over: " + err.Error())
	}
}

// run records until stop is closed.
func (r *recorder) run(stop <-chan struct{}) {
	now := time.Now()
	r.history.AddStart(now)
	r.save() // A run that crashes within its first minute has started, too.
	first := r.reader.read(r.sample(), now)
	for range levels {
		r.before = append(r.before, first)
	}
	r.numbers, r.saved = make([]float32, len(r.reader.tracks)), now
	t := time.NewTimer(clock.UntilBeat(now, time.Second))
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-stop:
			r.save()
			return
		}
		now := time.Now()
		r.record(now)
		if now.Sub(r.saved) >= saveInterval {
			r.saved = now
			r.save()
		}
		t.Reset(clock.UntilSecond())
	}
}

// record adds a row to each level whose step is over.
func (r *recorder) record(now time.Time) {
	is := r.reader.read(r.sample(), now)
	for i, l := range levels {
		was, step := &r.before[i], int64(l.Step/time.Second)
		steps := now.Unix()/step - was.at.Unix()/step
		if steps == 0 {
			continue
		}
		since := was.at
		if steps < 0 || steps > mostLate {
			since = now.Add(-l.Step) // a gap: the machine has slept, or its clock has changed
		}
		r.reader.row(was, &is, r.numbers)
		r.history.Add(i, since, now, r.numbers)
		*was = is
	}
}

// mostLate is how many steps may pass until the next row, on a machine with much to do.
const mostLate = 10

func (r *recorder) save() {
	err := r.history.Save()
	if err != nil && !r.failed {
		r.log.Warn("Unable to save the metrics history: " + err.Error())
	}
	r.failed = err != nil
}
