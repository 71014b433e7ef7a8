// Package crash makes the crash of a broker a problem of its next start.
//
// A running broker has a mark in the folder of its store, which it removes when it stops in order.
// A start that finds the mark follows a crash. See ADR 143.
package crash

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/observe/eventlog"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/part"
)

const (
	// A crash is shown for shownFor, and for shownAtMost while some of its clients are missing.
	shownFor    = time.Hour
	shownAtMost = 24 * time.Hour
	// returnTime is how long the notification of a crash waits for missing clients.
	returnTime = time.Minute
	// A series has crashes with runs of less than shortRun between them. From loopLength crashes
	// on, it is a loop.
	shortRun   = 10 * time.Minute
	loopLength = 3
)

// Options are what a Watch needs of a server.
type Options struct {
	Log      *slog.Logger
	Broker   *broker.Broker
	Timeline *timeline.Timeline
	EventLog *eventlog.Log
}

// Watch is a part of a server. It must start after the store is open, and before the flows, which
// remove Go's reports of crashes.
type Watch struct {
	o       Options
	folder  string // It is empty without persistence.
	started time.Time
	own     *mark // It is nil unless this run looks after the mark.
	failure atomic.Pointer[error]
	last    atomic.Pointer[crash]
	cfg     atomic.Pointer[config.Config]

	absent   absentees
	owners   owners
	counting part.Periodic
}

// A crash is the end of the run before this one.
type crash struct {
	at     time.Time
	why    string
	series series
}

// New returns a Watch.
func New(o Options) *Watch { return &Watch{o: o} }

// Prepare implements part.Part. The first configuration decides, as for the store.
func (w *Watch) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		w.cfg.Store(cfg)
		if w.started.IsZero() && cfg.Persistence {
			w.folder = cfg.StorePath()
		}
	}}, nil
}

func (w *Watch) path() string { return filepath.Join(w.folder, markName) }

// Start implements part.Part. A mark that cannot be read or written does not stop the broker.
func (w *Watch) Start() error {
	w.started = time.Now()
	if w.folder == "" {
		return nil
	}
	earlier, err := readMark(w.path())
	if errors.Is(err, format.ErrNewer) {
		w.o.Log.Warn("Crashes are not noticed: " + err.Error() + ".")
		return nil
	}
	w.own = &mark{Started: w.started.UTC(), Boot: bootID()}
	if !errors.Is(err, fs.ErrNotExist) { // A crash may have cut the mark short.
		w.own.Series = w.follow(earlier).series
	}
	// An embedding program that has brought its own store has no folder.
	if err := w.own.write(w.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		w.o.Log.Warn("A crash of this run would not be noticed: " + err.Error() + ".")
	}
	return nil
}

// follow notes and logs the crash of the run that has left a mark.
func (w *Watch) follow(earlier mark) *crash {
	report, reported := readReport(w.folder)
	lastAlive, clients := w.o.EventLog.LastRun()
	c := &crash{at: latest(earlier.Started, earlier.Ended, lastAlive, reported).UTC()}
	if c.at.IsZero() {
		c.at = w.started.UTC()
	}
	c.why = earlier.cause(report, w.own.Boot)
	c.series = series{Crashes: 1, First: c.at}
	if earlier.Series.Crashes > 0 && c.at.Sub(earlier.Started) < shortRun {
		c.series = series{Crashes: earlier.Series.Crashes + 1, First: earlier.Series.First}
	}
	w.absent.expect(clients, w.o.Timeline.Seq())
	w.last.Store(c)
	w.o.Log.Warn(fmt.Sprintf("The last run has not ended in order: %s. Clients that were "+
		"connected: %d.", c.describe(), len(clients)))
	w.counting.Start(countEvery, w.countReturned)
	return c
}

func latest(all ...time.Time) (last time.Time) {
	for _, t := range all {
		if t.After(last) {
			last = t
		}
	}
	return last
}

func (c *crash) isLoop() bool { return c.series.Crashes >= loopLength }

func (c *crash) describe() string {
	at := c.at.Format(time.RFC3339)
	if c.isLoop() {
		return fmt.Sprintf("the broker is in a crash loop, with %d crashes since %s; the last one "+
			"was at about %s, and %s", c.series.Crashes, c.series.First.Format(time.RFC3339), at,
			c.why)
	}
	return fmt.Sprintf("the broker crashed at about %s, and %s", at, c.why)
}

// Fail notes why the server ends by itself. Only the first error counts.
func (w *Watch) Fail(err error) { w.failure.CompareAndSwap(nil, &err) }

// Failure returns the error that Fail has got, or nil.
func (w *Watch) Failure() error {
	if failure := w.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

// Close implements part.Part. After a failure the mark stays, with the error if the disk allows it.
func (w *Watch) Close(context.Context) error {
	w.counting.Stop()
	if w.own == nil {
		return nil
	}
	if failure := w.Failure(); failure != nil {
		w.own.Ended, w.own.Failure = time.Now().UTC(), failure.Error()
		_ = w.own.write(w.path()) // The old mark tells of the crash, too.
		return nil
	}
	if err := files.Remove(w.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		w.o.Log.Warn("The next start will take this stop for a crash: " + err.Error() + ".")
	}
	return nil
}

// Routes adds the questions by which a node finds its clients on the others.
func (w *Watch) Routes(_ *admin.API, m *fanout.Nodes) {
	w.absent.question = fanout.AddInternal(m, "connected-clients", w.connectedHere)
	w.addOwners(m)
}

// Problems returns the crash before this start, for as long as it is shown. It does not wait.
func (w *Watch) Problems(caller *admin.Caller) []api.Finding {
	c := w.last.Load()
	if c == nil || caller.Tenant != "" || !w.isShown() {
		return nil
	}
	w.noteReturnedHere()
	missing, all := w.absent.count()
	text := c.describe()
	if all > 0 {
		text += fmt.Sprintf("; %d of the %d clients that were connected have not returned",
			missing, all)
	}
	return []api.Finding{{
		Kind: "broker", Severity: api.SeverityWarning, Cause: api.CauseCrash, Text: text,
		Count: missing, Unit: api.UnitClients, Since: c.at, Important: true,
		Premature: missing > 0 && !c.isLoop() && time.Since(w.started) < returnTime,
		Subject:   fmt.Sprint(c.series.First.UnixNano(), min(c.series.Crashes, loopLength)),
	}}
}

func (w *Watch) isShown() bool {
	missing, _ := w.absent.count()
	age := time.Since(w.started)
	return age < shownFor || missing > 0 && age < shownAtMost
}
