// Package eventlog makes the events of the timeline survive a restart. It keeps them in a journal
// in the folder of the store, and puts them back into the timeline at the next start.
//
// One goroutine reads the new events from the timeline, and appends them with one write. Clients
// never wait for it. It writes nothing while nothing happens, soon after the first event, and then
// at most once in each interval. A crash loses the events since the last write, except for the last
// connect or disconnect of each client, which the roster has.
//
// A client whose connection has no end in the journal was connected when the broker ended. The next
// start adds that end, with the reason that the broker crashed or was shut down.
package eventlog

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/fair"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/journal"
	"github.com/uniomq/unio/internal/observe/lastseen"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/part"
)

const fileName = "events.journal"

// checkEvery is how often the timeline is checked for new events while a write is allowed.
const checkEvery = 2 * time.Second

// maxHeartbeatGap is how long a broker may run without writing Options.Heartbeat. Whatever has
// changed the store later than that was another process, such as a repair or a failed start.
const maxHeartbeatGap = 90 * time.Second

// fileClockTick is by how much the modification time of a file may be early, because the system
// takes it from a coarse clock.
const fileClockTick = 10 * time.Millisecond

// savedEvents are the kinds of events that are saved.
var savedEvents = []reason.Event{
	reason.Connected, reason.Disconnected, reason.Refused, reason.Denied, reason.Limited,
	reason.Dropped, reason.Fault, reason.WouldDeny,
}

// Options are the dependencies of a Log.
type Options struct {
	Log      *slog.Logger
	Timeline *timeline.Timeline
	// Heartbeat is the name of a file in the folder of the store that a running broker writes at
	// its start and every minute. After a crash, the modification times of this file and of those
	// beside it say when the broker was last alive.
	Heartbeat string
	// SavedAfter returns the connects and disconnects after a Seq that were saved elsewhere, the
	// oldest first. It may be nil.
	SavedAfter func(seq uint64) []timeline.Event
}

// Log is a part of a server. It must start before the broker, and close after it.
type Log struct {
	options Options
	// cfg is the configuration of the start, which decides as it does for the store.
	cfg     *config.Config
	started bool

	// departures has the last disconnect of each client before the start. Only Start changes it.
	departures map[session]*timeline.Event
	// These describe the end of the last run: see LastRun.
	lastAlive   time.Time
	interrupted []Client
	// loadFault and saveFault describe what went wrong with the file. They are nil if nothing did.
	loadFault, saveFault atomic.Pointer[string]

	saving part.Periodic
	// The fields below belong to the goroutine of saving while it runs.
	journal     *journal.Journal[record] // nil if nothing is saved
	mayWrite    bool                     // BeginSaving was called
	savedSeq    uint64                   // the journal has the events up to this Seq
	lastWrite   time.Time                // when the last write began; zero: the next is due
	needsStop   bool                     // the journal has events after its last stop record
	hasLastSeen bool                     // last-seen.json was read, and is to be removed
}

// New returns a Log.
func New(o Options) *Log { return &Log{options: o} }

// Prepare implements part.Part.
func (l *Log) Prepare(cfg *config.Config) (part.Prepared, error) {
	if !l.started {
		return part.Prepared{Use: func() { l.cfg = cfg }}, nil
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

// Start implements part.Part. It fills the timeline. A file that cannot be read is reported, and
// does not stop the broker.
func (l *Log) Start() error {
	l.started = true
	if l.cfg.Persistence {
		l.lastAlive = l.lastRunWrite()
	}
	if !l.cfg.Persistence || l.cfg.EventHistory.MaxBytes == 0 {
		return nil
	}
	j, records, journalErr := journal.Open(journal.Options[record]{
		Path: l.pathOf(fileName), Name: "events", Version: version, Label: (*record).label,
		MaxBytes: l.maxBytes(), MaxAge: l.cfg.EventHistory.MaxAge,
	}, time.Now())
	imported, importErr := readLastSeen(l.pathOf(lastSeenName))
	l.hasLastSeen = !errors.Is(importErr, os.ErrNotExist) && !errors.Is(importErr, format.ErrNewer)
	if !errors.Is(journalErr, format.ErrNewer) {
		l.journal = j
	}
	l.reportLoad(journalErr)
	l.reportLoad(importErr)

	saved := eventsOf(records)
	recovered := l.recoverAfter(saved)
	for i := range recovered {
		records = append(records, recordOf(&recovered[i]))
	}
	interrupted := missingDisconnects(records, l.lastAlive)
	if len(records) > 0 && records[len(records)-1].Time.After(l.lastAlive) {
		l.lastAlive = records[len(records)-1].Time
	}
	l.interrupted = clientsOf(l.cfg, interrupted)
	unsaved := slices.Concat(recovered, interrupted, imported)
	l.options.Timeline.SetMemoryLimit(l.cfg.MemoryLimit)
	l.options.Timeline.Restore(saved)
	l.savedSeq = l.options.Timeline.Seq()
	l.options.Timeline.Restore(unsaved)
	l.departures = lastDepartures(l.cfg, saved, unsaved)
	return nil
}

// recoverAfter returns the connects and disconnects that a crash has kept out of the journal.
func (l *Log) recoverAfter(saved []timeline.Event) []timeline.Event {
	if l.options.SavedAfter == nil {
		return nil
	}
	var last uint64
	for i := range saved {
		last = max(last, saved[i].Seq)
	}
	return l.options.SavedAfter(last)
}

func (l *Log) pathOf(name string) string { return filepath.Join(l.cfg.StorePath(), name) }

func (l *Log) reportLoad(err error) {
	if err == nil || errors.Is(err, os.ErrNotExist) {
		return
	}
	l.options.Log.Warn("some client events from before the start are missing",
		slog.Any("error", err))
	l.loadFault.Store(new(err.Error()))
}

// lastRunWrite returns when the last run has last written to the folder of the store, so no stored
// message is newer. It returns the zero time if there is no heartbeat.
func (l *Log) lastRunWrite() time.Time {
	heartbeat, err := os.Stat(l.pathOf(l.options.Heartbeat))
	if err != nil || heartbeat.IsDir() {
		return time.Time{}
	}
	last := heartbeat.ModTime()
	deadline := last.Add(maxHeartbeatGap)
	entries, _ := os.ReadDir(l.cfg.StorePath()) // After an error, the heartbeat has to do.
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
			continue // A command that only reads the store touches its empty lock file.
		}
		if written := info.ModTime(); written.After(last) && written.Before(deadline) {
			last = written
		}
	}
	return last.Add(fileClockTick)
}

// BeginSaving starts the writes. Call it once the store is open: until then the folder may belong
// to another broker that is running.
func (l *Log) BeginSaving() error {
	if l.journal == nil {
		return nil
	}
	l.mayWrite = true
	l.save(false) // only this start knows when the last run has ended
	l.lastWrite = time.Time{}
	l.saving.Start(checkEvery, l.saveIfDue)
	return nil
}

func (l *Log) saveIfDue() {
	if time.Since(l.lastWrite).Round(time.Second) >= l.cfg.EventHistory.Interval {
		l.save(false)
	}
}

// Close implements part.Part. It saves the last events.
func (l *Log) Close(context.Context) error {
	l.saving.Stop()
	if l.mayWrite {
		l.save(true)
	}
	return nil
}

// save appends the events that the journal does not have yet. After an error, the next call tries
// again with those that are still in the timeline.
func (l *Log) save(stopping bool) {
	seq := l.options.Timeline.Seq()
	batch := l.unsavedRecords(seq)
	if len(batch) > 0 {
		l.needsStop, l.lastWrite = true, time.Now()
	}
	if stopping && l.needsStop {
		batch = append(batch, record{Event: stopped, Time: time.Now().UTC()})
	}
	if err := l.journal.Append(batch, time.Now()); err != nil {
		if l.saveFault.Load() == nil {
			l.options.Log.Warn("client events cannot be saved", slog.Any("error", err))
		}
		l.saveFault.Store(new(err.Error()))
		return
	}
	l.saveFault.Store(nil)
	l.savedSeq = seq
	if l.hasLastSeen {
		l.hasLastSeen = files.Remove(l.pathOf(lastSeenName)) != nil // the next save tries again
	}
}

// unsavedRecords returns the events after savedSeq and up to seq, the oldest first. If they are
// more than half of the journal can hold, the sources with the most events lose their oldest ones.
func (l *Log) unsavedRecords(seq uint64) (batch []record) {
	const recordSize = 200 // in bytes, about
	maxRecords := int(l.maxBytes() / 2 / recordSize)
	filter := timeline.Filter{Events: savedEvents, After: l.savedSeq, Before: seq + 1}
	for page := range l.options.Timeline.Pages(filter) {
		for i := range page {
			e := &page[i]
			isHealthCheck := e.Event == reason.Refused && lastseen.IsProbe(e)
			if !isHealthCheck {
				batch = append(batch, recordOf(e))
			}
		}
		batch = fair.First(batch, maxRecords, (*record).source)
	}
	slices.Reverse(batch)
	return batch
}

// maxBytes returns the size of the journal. Reading it takes a few times as much memory.
func (l *Log) maxBytes() int64 {
	const memoryDivisor = 32
	return int64(fair.Share(l.cfg.MemoryLimit, memoryDivisor, int(l.cfg.EventHistory.MaxBytes)))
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
