package incident

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/journal"
	"github.com/uniomq/unio/internal/part"
)

const (
	fileName                    = "problems.journal" // in the folder of the store
	version      format.Version = 1
	maxFileBytes                = 2 << 20
	saveEvery                   = time.Minute
	// saveOutageEvery is how soon the end of an outage is saved.
	saveOutageEvery = 10 * time.Second
)

// Prepare implements part.Part. The first configuration decides, as for the store.
func (l *Log) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		if !l.started && cfg.Persistence {
			l.path = filepath.Join(cfg.StorePath(), fileName)
		}
	}}, nil
}

// Start implements part.Part. A file that cannot be read does not stop the broker.
func (l *Log) Start() error {
	l.started = true
	if l.path == "" {
		return nil
	}
	j, stored, err := journal.Open(journal.Options[record]{
		Path: l.path, Name: "problems", Version: version, MaxBytes: maxFileBytes, MaxAge: maxAge,
		Label: labelOf,
	}, clock.Now())
	if err != nil {
		l.log.Warn("the history of problems is incomplete", slog.Any("error", err))
		l.mu.Lock()
		l.loadFault = err.Error()
		l.mu.Unlock()
	}
	l.journal = j
	l.restore(stored)
	l.savedAt = time.Now()
	l.saving.Start(saveOutageEvery, l.saveIfDue)
	return nil
}

// Close implements part.Part.
func (l *Log) Close(context.Context) error {
	l.saving.Stop()
	if l.journal != nil {
		l.save()
	}
	return nil
}

func labelOf(r *record) journal.Label {
	lastTrue := r.Resolved
	if lastTrue.IsZero() {
		lastTrue = clock.Now()
	}
	return journal.Label{
		Time: lastTrue, Key: strconv.FormatInt(r.ID, 10),
		Owners: [3]string{r.Kind, r.Tenant},
	}
}

// restore takes over the records of the file.
func (l *Log) restore(stored []record) {
	slices.SortStableFunc(stored, func(a, b record) int { return cmp.Compare(a.ID, b.ID) })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unsaved = make(map[*record]bool)
	for i := range stored {
		r := &stored[i]
		r.restore(&r.Since)
		r.restore(&r.Resolved)
		r.restore(&r.LastBegan)
		r.Outage = r.SavedOutage
		r.interrupted = r.Resolved.IsZero()
		l.records = append(l.records, r)
		l.lastID = max(l.lastID, r.ID)
		if r.Closed {
			continue
		}
		if earlier := l.unclosed[r.Key]; earlier != nil { // the line with its end was damaged
			earlier.Resolved = r.Since
			l.close(earlier)
		}
		l.unclosed[r.Key] = r
	}
}

func (l *Log) saveIfDue() {
	l.mu.Lock()
	isUrgent := l.hasEndedOutage
	l.mu.Unlock()
	if isUrgent || time.Since(l.savedAt) > saveEvery-saveOutageEvery/2 {
		l.savedAt = time.Now()
		l.save()
	}
}

// save appends the records that have changed. After an error it tries again the next time, unless
// there are more than the history keeps.
func (l *Log) save() {
	l.mu.Lock()
	changed := slices.SortedFunc(maps.Keys(l.unsaved),
		func(a, b *record) int { return cmp.Compare(a.ID, b.ID) })
	clear(l.unsaved)
	l.hasEndedOutage = false
	batch := make([]record, len(changed))
	for i, r := range changed {
		batch[i] = r.dated()
		batch[i].SavedOutage = r.Outage
	}
	l.mu.Unlock()
	err := l.journal.Append(batch, clock.Now())
	if err != nil {
		l.log.Warn("the history of problems was not saved", slog.Any("error", err))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.saveFault = ""
		return
	}
	l.saveFault = err.Error()
	for _, r := range changed[max(len(changed)-maxResolved, 0):] {
		l.markUnsaved(r)
	}
}

// Faults returns the errors of reading at the start, and of the last write. Each text is empty if
// there was none.
func (l *Log) Faults() (loading, saving string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.loadFault, l.saveFault
}
