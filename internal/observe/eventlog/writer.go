package eventlog

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/journal"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/observe/eventlog/lastseen"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

const (
	// pausePerEntry bounds the work in a lasting storm of connects. The pauses begin only after a
	// burst of entryBurst entries, and they do not delay the write of each interval.
	pausePerEntry = 5 * time.Millisecond
	entryBurst    = 10_000
	// defaultInterval is that of event_history_interval. Whoever sets a longer one wants to spare a
	// memory card, so the roster's entries then wait for it, too.
	defaultInterval = time.Minute
)

// savedEvents are the kinds of events that are saved.
var savedEvents = []reason.Event{
	reason.Connected, reason.Disconnected, reason.Refused, reason.Denied, reason.Limited,
	reason.Dropped, reason.Fault, reason.WouldDeny,
}

// A writer appends to the journal. A full write has all that the file lacks. The writes between two
// full ones have only the changes of the roster.
type writer struct {
	journal  *journal.Journal[record]
	roster   *roster.Roster
	timeline *timeline.Timeline
	interval time.Duration // It is the time between two full writes: but see isFirstDropUnsaved.
	maxBytes int64

	// The journal has the events up to savedSeq, and the later ones in savedEarly.
	savedSeq   uint64
	savedEarly []uint64
	// lastFullWrite is zero if the next one is due.
	lastFullWrite time.Time
	hasSavedDrop  bool // The last full write had a dropped message.
	// pausedUntil lies in the past by the pauses that a burst of entries may leave out.
	pausedUntil time.Time
	needsStop   bool // The journal has records after its last stop record.
	// The next full write has the records in moved, and then removes the files in superseded.
	moved      []record
	superseded []string
	err        error // It is the result of the last write.
}

// supersede has a file removed once the journal has its content, given the error of reading it.
func (w *writer) supersede(path string, readErr error) {
	if !errors.Is(readErr, fs.ErrNotExist) && !errors.Is(readErr, format.ErrNewer) {
		w.superseded = append(w.superseded, path)
	}
}

// saveWhatIsDue returns the error of the last write, which may be an earlier one. The roster must
// have read the timeline up to seq.
func (w *writer) saveWhatIsDue(seq uint64) error {
	switch {
	case time.Since(w.lastFullWrite).Round(time.Second) >= w.interval, w.isFirstDropUnsaved():
		return w.saveAll(seq, false)
	case w.err == nil && w.interval <= defaultInterval && !time.Now().Before(w.pausedUntil):
		w.err = w.roster.Save(w.appendEntries)
	}
	return w.err
}

// isFirstDropUnsaved reports whether messages have begun to be dropped since the last full write.
// They may be the last sign before a crash, so they do not wait for the interval. That adds at most
// one write to each interval.
func (w *writer) isFirstDropUnsaved() bool {
	return w.timeline.LastDrop() > w.savedSeq && !w.hasSavedDrop && w.err == nil &&
		w.interval <= defaultInterval
}

func isDrop(r record) bool { return r.Event == reason.Dropped }

// appendEntries appends changes of the roster. To spare memory cards, it syncs only for a client
// that is new and still connected. The other records survive a crash of the process anyway, and the
// system writes them to the disk soon.
func (w *writer) appendEntries(entries []roster.Entry) error {
	write := w.journal.AppendWithoutSync
	if slices.ContainsFunc(entries, isNewAndConnected) {
		write = w.journal.Append
	}
	return w.withEntries(entries, func(batch []record) error {
		if len(batch) == 0 {
			return nil
		}
		batch = append(batch, w.takeConnects(entries)...)
		sortBySeq(batch)
		w.needsStop = true
		return write(batch, time.Now())
	})
}

// takeConnects returns the unsaved connects that belong to disconnects, and keeps them out of the
// next full write. Earlier releases go by the order of the file, so they would take a connect after
// its disconnect for one that a crash has ended.
func (w *writer) takeConnects(entries []roster.Entry) (connects []record) {
	savedEarly := slices.Sorted(slices.Values(w.savedEarly))
	filter := timeline.Filter{Events: []reason.Event{reason.Connected}, After: w.savedSeq}
	for i := range entries {
		end := &entries[i].Event
		if end.Event != reason.Disconnected || end.Seq <= w.savedSeq {
			continue
		}
		filter.Client, filter.Tenant, filter.Before = end.Client, end.Tenant, end.Seq
		for _, connect := range w.timeline.Events(filter, 1) {
			if _, isSaved := slices.BinarySearch(savedEarly, connect.Seq); !isSaved {
				connects = append(connects, recordOf(&connect))
				w.savedEarly = append(w.savedEarly, connect.Seq)
			}
		}
	}
	return connects
}

func isNewAndConnected(e roster.Entry) bool {
	return e.Event.Event == reason.Connected && !e.Returning
}

// withEntries has the records of entries written. It keeps their events out of the next full write,
// unless this one fails, and extends the pause.
func (w *writer) withEntries(entries []roster.Entry, write func([]record) error) error {
	batch, savedBefore := make([]record, len(entries)), len(w.savedEarly)
	for i := range entries {
		batch[i] = recordOfEntry(&entries[i])
		w.savedEarly = append(w.savedEarly, entries[i].Seq)
	}
	w.pauseAfter(len(entries))
	err := write(batch)
	if err != nil {
		w.savedEarly = w.savedEarly[:savedBefore]
	}
	return err
}

// pauseAfter extends the pause of the roster's entries, after a write with so many of them. Each
// costs pausePerEntry, and a quiet time earns credit for up to entryBurst of them. Unlike a
// rate.Limiter, it accepts a write of any size, and forgives the debt beyond one interval.
func (w *writer) pauseAfter(entries int) {
	now := time.Now()
	w.pausedUntil = later(w.pausedUntil, now.Add(-entryBurst*pausePerEntry))
	w.pausedUntil = w.pausedUntil.Add(time.Duration(entries) * pausePerEntry)
	if latest := now.Add(w.interval); w.pausedUntil.After(latest) {
		w.pausedUntil = latest
	}
}

// saveAll does a full write, of the events up to seq. The roster must have read them. After an
// error, the next one tries again with those that are still in the timeline.
func (w *writer) saveAll(seq uint64, stopping bool) error {
	write := func(ofRoster []record) error {
		batch := slices.Concat(w.moved, w.unsavedRecords(seq), ofRoster)
		sortBySeq(batch)
		if len(batch) > 0 {
			w.needsStop, w.lastFullWrite = true, time.Now()
			w.hasSavedDrop = slices.ContainsFunc(batch, isDrop)
		}
		if stopping && w.needsStop {
			batch = append(batch, record{Event: stopped, Time: time.Now().UTC()})
		}
		return w.journal.Append(batch, time.Now())
	}
	w.err = w.roster.Save(func(all []roster.Entry) error { return w.withEntries(all, write) })
	if w.err != nil {
		return w.err
	}
	w.savedSeq, w.moved = seq, nil
	w.savedEarly = slices.DeleteFunc(w.savedEarly, func(early uint64) bool { return early <= seq })
	if len(w.savedEarly) == 0 {
		w.savedEarly = nil
	}
	w.superseded = slices.DeleteFunc(w.superseded,
		func(path string) bool { return files.Remove(path) == nil })
	return nil
}

// unsavedRecords returns the events after savedSeq and up to seq, the newest first. If they are
// more than half of the journal can hold, the sources with the most events lose their oldest ones.
func (w *writer) unsavedRecords(seq uint64) (batch []record) {
	if seq == w.savedSeq {
		return nil
	}
	const recordSize = 200 // in bytes, about
	maxRecords := int(w.maxBytes / 2 / recordSize)
	savedEarly := slices.Sorted(slices.Values(w.savedEarly))
	filter := timeline.Filter{Events: savedEvents, After: w.savedSeq}
	for page := range w.timeline.Pages(filter) {
		batch = slices.Grow(batch, len(page))
		for i := range page {
			e := &page[i]
			isHealthCheck := e.Event == reason.Refused && lastseen.IsProbe(e)
			_, isSaved := slices.BinarySearch(savedEarly, e.Seq)
			// Each further drop renumbers its event, so in a flood that is always after seq.
			isTooNew := e.Seq > seq && e.Event != reason.Dropped
			if !isHealthCheck && !isSaved && !isTooNew {
				batch = append(batch, recordOf(e))
			}
		}
		batch = fairbuf.First(batch, maxRecords, (*record).source)
	}
	return batch
}
