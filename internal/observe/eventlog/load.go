package eventlog

import (
	"errors"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/journal"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// maxHeartbeatGap is how long a broker may run without writing Options.Heartbeat. Whatever has
// changed the store later than that was another process, such as a repair or a failed start.
const maxHeartbeatGap = 90 * time.Second

// fileClockTick is by how much the modification time of a file may be early, because the system
// takes it from a coarse clock.
const fileClockTick = 10 * time.Millisecond

// bytesPerClient sizes the roster's room in the journal. An entry has about 300 bytes, and the
// roster has two of them for each client of its limit.
const bytesPerClient = 700

// Start implements part.Part. It fills the timeline and the roster. A file that cannot be read is
// reported, and does not stop the broker.
func (l *Log) Start() error {
	l.started = true
	if l.cfg.Persistence {
		l.lastAlive = l.lastRunWrite()
	}
	if !clock.IsBelievable(l.lastAlive, clock.Now(), 0) {
		l.options.Log.Warn("By the system clock, the broker has last run more than a year ago, on " +
			l.lastAlive.UTC().Format(time.DateOnly) + ". Nothing expires for that time. If the " +
			"clock is wrong, set it.")
	}
	if !l.cfg.Persistence || l.cfg.EventHistory.MaxBytes == 0 {
		return nil
	}
	history := l.cfg.EventHistory
	j, records, journalErr := journal.Open(journal.Options[record]{
		Path: l.pathOf(fileName), Name: "events", Version: version, Label: (*record).label,
		MaxBytes: l.maxBytes(), MaxAge: history.MaxAge,
		MaxRowBytes: int64(max(l.Roster.Limit(), 100) * bytesPerClient),
	}, time.Now())
	l.reportLoad(journalErr)
	w := &writer{
		journal: j, roster: l.Roster, timeline: l.options.Timeline,
		interval: history.Interval, maxBytes: l.maxBytes(),
	}
	clients, err := readClients(l.pathOf(clientsName), history.MaxAge)
	l.reportLoad(err)
	w.supersede(l.pathOf(clientsName), err)
	lastSeen, err := readLastSeen(l.pathOf(lastSeenName))
	l.reportLoad(err)
	w.supersede(l.pathOf(lastSeenName), err)

	w.moved = unknownTo(records, clients)
	w.savedSeq = l.restore(records, w.moved, lastSeen)
	if !errors.Is(journalErr, format.ErrNewer) {
		l.writer = w
	}
	return nil
}

// restore fills the timeline and the roster from the records of the journal, and from what the
// files of earlier releases had. It returns the Seq up to which the events need not be saved.
func (l *Log) restore(records, clients []record, lastSeen []timeline.Event) (savedSeq uint64) {
	why, endedAt := &reason.Crash, l.lastAlive
	if last := len(records) - 1; last >= 0 && records[last].Event == stopped {
		why, endedAt = &reason.Shutdown, records[last].Time
	}
	entries := append(entriesOf(records), entriesOf(clients)...)
	stopSeq := lastSeq(records)
	isAdopted := func(r record) bool { return r.Seq == 0 && r.Roster != nil }
	records = inOrder(append(slices.DeleteFunc(records, isAdopted), clients...))
	if last := len(records) - 1; last >= 0 {
		if records[last].Seq > stopSeq { // The last run has written only the file of the clients.
			why, endedAt = &reason.Crash, l.lastAlive
		}
		endedAt = later(endedAt, records[last].Time)
	}
	saved, interrupted := eventsOf(records), missingDisconnects(records, why, endedAt)
	unsaved := slices.Concat(interrupted, lastSeen)

	l.options.Timeline.SetMemoryLimit(l.cfg.MemoryLimit)
	l.options.Timeline.Restore(saved)
	savedSeq = l.options.Timeline.Seq()
	l.options.Timeline.Restore(unsaved)
	rosterSeq := savedSeq
	if len(entries) == 0 {
		rosterSeq = 0 // Release 0.4.0 had no roster, so it begins with the events.
	}
	l.Roster.Restore(entries, rosterSeq)
	l.lastEnd, l.restoredSeq = why, l.options.Timeline.Seq()

	l.lastAlive = later(l.lastAlive, endedAt)
	l.interrupted = clientsOf(l.cfg, interrupted)
	l.departures = lastDepartures(l.cfg, saved, unsaved)
	return savedSeq
}

func lastSeq(records []record) (seq uint64) {
	for i := range records {
		seq = max(seq, records[i].Seq)
	}
	return seq
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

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

// maxBytes returns the size of the journal without the roster. Reading it takes a few times as
// much memory.
func (l *Log) maxBytes() int64 {
	const memoryDivisor = 32
	return int64(fairbuf.Share(l.cfg.MemoryLimit, memoryDivisor, int(l.cfg.EventHistory.MaxBytes)))
}
