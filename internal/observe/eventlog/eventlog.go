// Package eventlog is the record of who was here. It makes the events of the timeline survive a
// restart, and owns the two indexes of them: the roster, and the last event of each client. See ADR
// 160.
//
// One goroutine reads the timeline, so clients never wait for it. It appends each event once to one
// journal in the folder of the store, and writes nothing while nothing happens. The last connect or
// disconnect of a client is also its entry in the roster, and is written within a second. The other
// events are written soon after the first one, and then at most once in each interval.
// Only the first of a series of dropped messages does not wait for that.
//
// A client whose connection has no end in the journal was connected when the broker ended. The next
// start adds that end, with the reason that the broker crashed or was shut down.
package eventlog

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/eventlog/lastseen"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/part"
)

const fileName = "events.journal"

const (
	// updateEvery is how often the roster is updated, and a write may be due.
	updateEvery = time.Second
	// lastSeenEvery is how often Log.LastSeen is updated while nobody asks it.
	lastSeenEvery = 5 * time.Minute
)

// Options are the dependencies of a Log.
type Options struct {
	Log      *slog.Logger
	Timeline *timeline.Timeline
	// Heartbeat is the name of a file in the folder of the store that a running broker writes at
	// its start and every minute. After a crash, the modification times of this file and of those
	// beside it say when the broker was last alive.
	Heartbeat string
	// HasSession is that of roster.Options.
	HasSession func(roster.Key) bool
}

// Log is a part of a server. It must start before the broker, and close after it.
type Log struct {
	Roster   *roster.Roster
	LastSeen *lastseen.Index

	options Options
	// cfg is the configuration of the start, which decides as it does for the store.
	cfg     *config.Config
	started bool

	// departures has the last disconnect of each client before the start. Only Start changes it.
	departures map[roster.Key]*timeline.Event
	// These describe the end of the last run: see LastRun.
	lastAlive   time.Time
	interrupted []roster.Key
	lastEnd     *reason.Reason // It is a crash or a shutdown.
	restoredSeq uint64         // The events up to this Seq are from before the start.
	// loadFault and saveFault describe what went wrong with the file. They are nil if nothing did.
	loadFault, saveFault atomic.Pointer[string]

	updating        part.Periodic
	writing         sync.Mutex // It is held during each write, and guards the fields below.
	writer          *writer    // It is nil if nothing is saved.
	mayWrite        bool       // BeginSaving was called.
	lastSeenUpdated time.Time
}

// New returns a Log.
func New(o Options) *Log {
	return &Log{
		Roster:   roster.New(roster.Options{Timeline: o.Timeline, HasSession: o.HasSession}),
		LastSeen: lastseen.New(o.Timeline),
		options:  o,
	}
}

// Prepare implements part.Part.
func (l *Log) Prepare(cfg *config.Config) (part.Prepared, error) {
	if !l.started {
		return part.Prepared{Use: func() {
			l.cfg = cfg
			l.Roster.Configure(cfg)
		}}, nil
	}
	var p part.Prepared
	next, inForce := cfg.EventHistory, l.cfg.EventHistory
	if next.MaxBytes != inForce.MaxBytes {
		p.Restart = append(p.Restart, "event_history_size has changed")
	}
	if next.MaxAge != inForce.MaxAge {
		p.Restart = append(p.Restart, "event_history_age has changed")
	}
	if next.Interval != inForce.Interval {
		p.Restart = append(p.Restart, "event_history_interval has changed")
	}
	return p, nil
}

func (l *Log) pathOf(name string) string { return filepath.Join(l.cfg.StorePath(), name) }

// BeginSaving starts the goroutine. Call it once the store is open: until then the folder may
// belong to another broker that is running, and the roster cannot ask for sessions.
func (l *Log) BeginSaving() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.Roster.Resume(l.restoredSeq, l.lastEnd, l.lastAlive)
	l.mayWrite, l.lastSeenUpdated = l.writer != nil, time.Now()
	if l.mayWrite {
		// Only this start knows when the last run has ended.
		l.reportSave(l.writer.saveAll(l.Roster.Update(), false))
		l.writer.lastFullWrite = time.Time{}
	}
	l.updating.Start(updateEvery, l.update)
	return nil
}

// Forget is Roster.Forget, and returns once the file has that.
func (l *Log) Forget(matches func(*roster.Client) bool) error {
	l.Roster.Forget(matches)
	return l.saveRoster()
}

// Adopt adds the entries of another node to the roster, and returns once the file has them.
func (l *Log) Adopt(entries []roster.Entry) error {
	l.Roster.Adopt(entries)
	return l.saveRoster()
}

func (l *Log) saveRoster() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if !l.mayWrite {
		return nil
	}
	err := l.writer.saveAll(l.Roster.Update(), false)
	l.reportSave(err)
	return err
}

func (l *Log) update() {
	l.writing.Lock()
	defer l.writing.Unlock()
	seq := l.Roster.Update()
	if l.mayWrite {
		l.reportSave(l.writer.saveWhatIsDue(seq))
	}
	if time.Since(l.lastSeenUpdated) >= lastSeenEvery {
		l.LastSeen.Update()
		l.lastSeenUpdated = time.Now()
	}
}

// Close implements part.Part. It saves the last events.
func (l *Log) Close(context.Context) error {
	l.updating.Stop()
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.mayWrite {
		l.reportSave(l.writer.saveAll(l.Roster.Update(), true))
	}
	l.mayWrite = false
	return nil
}

// reportSave notes the result of the last write.
func (l *Log) reportSave(err error) {
	if err == nil {
		l.saveFault.Store(nil)
		return
	}
	if l.saveFault.Swap(new(err.Error())) == nil {
		l.options.Log.Warn("client events cannot be saved", slog.Any("error", err))
	}
}

// Faults returns the errors of reading at the start, and of the last write. Each text is empty if
// there was none.
func (l *Log) Faults() (loading, saving string) {
	if text := l.loadFault.Load(); text != nil {
		loading = *text
	}
	if text := l.saveFault.Load(); text != nil {
		saving = *text
	}
	return loading, saving
}
