package alert

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

const (
	fileName                    = "alerts.json" // in the folder of the store
	version      format.Version = 1
	maxFileBytes                = 256 << 20
)

// A file keeps the ledger across a restart. It is not in the store, which may be unable to write
// just when a problem is raised.
type file struct {
	path string // empty without persistence

	writing       sync.Mutex // held during a save; it guards the fields below
	savedRevision int
	failed        bool // The last save has failed, and the log has that.
}

type contents struct {
	Entries []entry `json:"entries"`
}

// load returns the saved entries. It leaves the file of a newer release as it is, for good.
func (f *file) load() ([]entry, error) {
	if f.path == "" {
		return nil, nil
	}
	data, err := files.Read(f.path, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var saved contents
	if err := version.Unmarshal(data, &saved); err != nil {
		err = fmt.Errorf("%s: %w", f.path, err)
		if errors.Is(err, format.ErrNewer) {
			f.path = ""
		}
		return nil, err
	}
	return saved.Entries, nil
}

// saveSoon saves on another goroutine, because the rounds must go on while a disk hangs. It does
// nothing while an earlier save is under way.
func (f *file) saveSoon(l *ledger, log *slog.Logger) {
	if !f.writing.TryLock() {
		return
	}
	go func() {
		defer f.writing.Unlock()
		f.save(l, log)
	}()
}

// close waits for a save that is under way, and saves what has changed since.
func (f *file) close(l *ledger, log *slog.Logger) {
	f.writing.Lock()
	defer f.writing.Unlock()
	f.save(l, log)
}

// save writes the ledger if it has changed. After an error the next call tries again.
func (f *file) save(l *ledger, log *slog.Logger) {
	revision := l.currentRevision()
	if f.path == "" || revision == f.savedRevision {
		return
	}
	data, err := version.Marshal(contents{l.list()})
	if err == nil {
		err = files.Replace(f.path, data)
	}
	if err == nil {
		f.savedRevision = revision
	} else if !f.failed {
		log.Warn("After a restart, problems may be announced again: " + err.Error() + ".")
	}
	f.failed = err != nil
}
