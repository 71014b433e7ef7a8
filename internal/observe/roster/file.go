package roster

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/journal"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

const (
	fileName                = "events.journal.clients"
	version  format.Version = 1
	// bytesPerClient sizes the file. A full file is cut to half, and a record has about 300 bytes.
	bytesPerClient = 800

	updateEvery = time.Second
	// pausePerRecord bounds the work in a lasting storm of connects. The pauses begin only after a
	// burst of recordBurst records, and event_history_interval is the longest one.
	pausePerRecord = 5 * time.Millisecond
	recordBurst    = 10_000
	// defaultInterval is that of event_history_interval. Whoever sets a longer one wants to spare a
	// memory card, so each pause is then that long.
	defaultInterval = time.Minute
)

// file is the state of the journal. Except for the faults, it belongs to the goroutine of
// Roster.updating while that runs.
type file struct {
	journal   *journal.Journal[Client] // It is nil if nothing is saved.
	loaded    []Client                 // These are the records of the start, until Resume.
	mayWrite  bool
	nextWrite time.Time // It lies in the past by the pauses that a burst may leave out.

	loadFault, saveFault atomic.Pointer[string]
}

// label implements journal.Options.Label.
func (c *Client) label() journal.Label {
	name := c.MountPoint + "\x00" + c.ID
	label := journal.Label{
		Time: c.Time, Key: name, Subject: name, Ongoing: c.Connected && !c.Forgotten,
		Owners: [3]string{c.Tenant, c.Host()},
	}
	if c.OneTime || c.Forgotten {
		label.Owners[1] = "(not offline)"
	}
	if c.Displaced {
		label.Owners[1] = "(displaced)"
	}
	if c.Returning {
		label.Owners[2] = "(returning)"
	}
	return label
}

// Start implements part.Part. It reads the file. A file that cannot be read is reported, and does
// not stop the broker.
func (r *Roster) Start() error {
	r.started = true
	if !r.cfg.Persistence || r.cfg.EventHistory.MaxBytes == 0 {
		return nil
	}
	j, records, err := journal.Open(journal.Options[Client]{
		Path: filepath.Join(r.cfg.StorePath(), fileName), Name: "clients", Version: version,
		Label: (*Client).label, MaxBytes: int64(max(r.Limit(), 100) * bytesPerClient),
		MaxAge: r.cfg.EventHistory.MaxAge,
	}, time.Now())
	if err != nil {
		r.options.Log.Warn("some clients from before the start are not listed",
			slog.Any("error", err))
		r.file.loadFault.Store(new(err.Error()))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !errors.Is(err, format.ErrNewer) {
		r.file.journal, r.unsaved = j, map[hash]*record{}
	}
	r.file.loaded = records
	for _, c := range records {
		r.read = max(r.read, c.Seq)
		switch {
		case c.Forgotten:
		case c.Displaced:
			r.displaced[c.Tenant] = recordOf(&c)
		default:
			r.clients[c.hash()], r.saved[c.hash()] = recordOf(&c), true
		}
	}
	return nil
}

// SavedAfter returns the events in the file whose Seq is above seq, the oldest first. The event log
// writes less often, so it gets from here what a crash has cost it. It must be called between Start
// and Resume.
func (r *Roster) SavedAfter(seq uint64) (events []timeline.Event) {
	for i := range r.file.loaded {
		c := &r.file.loaded[i]
		mayLackEnd := c.Connected && c.Forgotten // The next start would blame a crash.
		if c.Seq > seq && !mayLackEnd {
			events = append(events, c.Event())
		}
	}
	slices.SortFunc(events, func(a, b timeline.Event) int { return cmp.Compare(a.Seq, b.Seq) })
	return events
}

// Resume begins to follow the timeline, and to write. Call it once the timeline is restored and the
// store is open. lastAlive is when the previous run is last known to have been alive.
func (r *Roster) Resume(lastAlive time.Time) {
	r.mu.Lock()
	lastSaved := r.read
	r.update()
	r.endConnections(lastSaved, &reason.Crash, lastAlive) // The event log may have lost some.
	r.resumed = true
	r.mu.Unlock()
	r.file.loaded, r.file.mayWrite = nil, r.file.journal != nil
	r.updating.Start(updateEvery, r.updateAndSave)
}

func (r *Roster) updateAndSave() {
	r.mu.Lock()
	r.update()
	if time.Since(r.rankedAt) > expireEvery {
		r.trim()
	}
	r.boundUnsaved()
	r.mu.Unlock()
	if r.file.mayWrite && !time.Now().Before(r.file.nextWrite) {
		r.save(false)
	}
}

// Close implements part.Part. It saves the last changes.
func (r *Roster) Close(context.Context) error {
	r.updating.Stop()
	if !r.file.mayWrite {
		return nil
	}
	r.mu.Lock()
	r.update()
	r.endConnections(r.read, &reason.Shutdown, time.Now()) // The timeline may have lost some.
	r.mu.Unlock()
	r.save(true)
	return nil
}

// save appends the changes. To spare memory cards, it syncs only for a client that is new and still
// connected. The other records survive a crash of the process anyway, and the system writes them to
// the disk soon.
func (r *Roster) save(stopping bool) {
	changed := r.unsavedClients()
	if len(changed) == 0 {
		return
	}
	batch, write := make([]Client, len(changed)), r.file.journal.AppendWithoutSync
	for i, c := range changed {
		batch[i] = c.describe()
		if stopping || c.IsConnect() && !c.returning {
			write = r.file.journal.Append
		}
	}
	interval := r.cfg.EventHistory.Interval
	if err := write(batch, time.Now()); err != nil {
		if r.file.saveFault.Swap(new(err.Error())) == nil {
			r.options.Log.Warn("the list of clients cannot be saved", slog.Any("error", err))
		}
		r.file.nextWrite = time.Now().Add(interval)
		return
	}
	r.file.saveFault.Store(nil)
	r.file.pauseAfter(len(batch), interval)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range changed {
		key := c.key().hash()
		if r.unsaved[key] == c {
			delete(r.unsaved, key)
		}
		if c.forgotten {
			delete(r.saved, key)
		}
	}
}

// pauseAfter sets the time of the next write, after one of so many records.
func (f *file) pauseAfter(records int, interval time.Duration) {
	now := time.Now()
	if earliest := now.Add(-recordBurst * pausePerRecord); f.nextWrite.Before(earliest) {
		f.nextWrite = earliest
	}
	f.nextWrite = f.nextWrite.Add(time.Duration(records) * pausePerRecord)
	if latest := now.Add(interval); interval > defaultInterval || f.nextWrite.After(latest) {
		f.nextWrite = latest
	}
}

// unsavedClients returns the changes that the file lacks, the oldest first. They count as saved
// from now on, because a client may be dropped while they are written.
func (r *Roster) unsavedClients() []*record {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unsaved) > r.Limit() {
		r.trim()
	}
	for key := range r.unsaved {
		r.saved[key] = true
	}
	return slices.SortedFunc(maps.Values(r.unsaved),
		func(a, b *record) int { return cmp.Compare(a.Seq, b.Seq) })
}

// boundUnsaved gives up the records of forgotten clients if they pile up while nothing is written.
// The caller holds mu.
func (r *Roster) boundUnsaved() {
	if len(r.unsaved) <= 8*r.Limit() {
		return
	}
	for key, c := range r.unsaved {
		if c.forgotten {
			delete(r.unsaved, key)
			delete(r.saved, key)
		}
	}
}

// Faults returns the errors of reading at the start, and of the last write. Each text is empty if
// there was none.
func (r *Roster) Faults() (loading, saving string) {
	if text := r.file.loadFault.Load(); text != nil {
		loading = *text
	}
	if text := r.file.saveFault.Load(); text != nil {
		saving = *text
	}
	return loading, saving
}
