package integrity

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/appender"
)

// Tracker is a file system that rewrites PROGRESS after each sync of the manifest or a log. So
// PROGRESS is never ahead of the disk. PROGRESS itself is synced with the manifest, which means at
// each flush, and at Close. In between, the system writes it in its own time.
//
// An older PROGRESS is still true. So an error in writing it is only a warning.
type Tracker struct {
	vfs.FS
	dir    string
	log    *slog.Logger
	warned sync.Once
	// appender is nil if the system has none, or if the files are not those of the system.
	appender *appender.Appender

	mu      sync.Mutex
	file    vfs.File // nil: it is not open
	extents []extent
	buffer  []byte
}

// Track returns the file system for the database in a folder, which must exist. The caller has the
// lock of the folder, and closes the Tracker after the database. f is the result of Open or Check,
// or nil for a database that is new or was just built.
func Track(fsys vfs.FS, dir string, f *Folder, log *slog.Logger) (_ *Tracker, err error) {
	t := &Tracker{FS: fsys, dir: dir, log: log}
	if f == nil {
		if f, err = examine(fsys, dir); err != nil {
			return nil, err
		}
	}
	f.Warn(log)
	for _, e := range f.whole {
		file, err := fsys.OpenReadWrite(fsys.PathJoin(dir, e.name), vfs.WriteCategoryUnspecified)
		if err != nil {
			return nil, err
		}
		e.size, e.sum, err = sumOf(file, e.size)
		// A killed process may have left data that is not synced yet.
		if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
			return nil, err
		}
		t.extents = append(t.extents, e)
	}
	if len(t.extents) > 0 {
		t.extents = append(t.extents, f.former...) // for the next start, if this one ends early
		t.note(t.extents[0])
	}
	if fsys == vfs.Default {
		t.appender, _ = appender.New() // Without one, the logs only cost more CPU time.
	}
	return t, nil
}

// Renew updates PROGRESS after a database was changed without a Tracker.
func Renew(dir string) error {
	t, err := Track(vfs.Default, dir, nil, slog.New(slog.DiscardHandler))
	if err == nil {
		t.Close()
	}
	return err
}

// Close syncs and closes PROGRESS.
func (t *Tracker) Close() {
	if t.appender != nil {
		t.appender.Close()
	}
	t.mu.Lock()
	f := t.file
	t.file = nil
	t.mu.Unlock()
	if f != nil {
		t.warn(errors.Join(f.Sync(), f.Close()))
	}
}

func (t *Tracker) warn(err error) {
	if err != nil {
		t.warned.Do(func() {
			t.log.Warn(fmt.Sprintf("%s: %v; later damage to the newest log may go unnoticed",
				t.PathJoin(t.dir, ProgressName), err))
		})
	}
}

// note records that an extent is on the disk.
func (t *Tracker) note(e extent) {
	f, err := t.write(e)
	if err == nil && isManifest(e.name) {
		err = f.SyncData()
	}
	t.warn(err)
}

func (t *Tracker) write(e extent) (_ vfs.File, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := indexOf(t.extents, e.name); i < 0 {
		t.extents = append(t.extents, e)
	} else if e.size > t.extents[i].size {
		t.extents[i] = e
	}
	if t.file == nil {
		f, err := t.OpenReadWrite(t.PathJoin(t.dir, ProgressName), vfs.WriteCategoryUnspecified)
		if err != nil {
			return nil, err
		}
		t.file = f
	}
	t.buffer = appendProgress(t.buffer[:0], t.extents)
	_, err = t.file.WriteAt(t.buffer, 0)
	return t.file, err
}

// tracked returns the name of a manifest or a log of the database, and else nothing.
func (t *Tracker) tracked(path string) string {
	name := t.PathBase(path)
	if path != t.PathJoin(t.dir, name) || !isManifest(name) && logNumber(name) == 0 {
		return ""
	}
	return name
}

func (t *Tracker) forget(path string) {
	name := t.tracked(path)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.extents = slices.DeleteFunc(t.extents, func(e extent) bool { return e.name == name })
}

func (t *Tracker) wrap(path string, f vfs.File, err error) (vfs.File, error) {
	name := t.tracked(path)
	if err != nil || name == "" {
		return f, err
	}
	t.forget(path)
	return &trackedFile{File: f, t: t, written: extent{name: name}}, nil
}

// Create implements vfs.FS.
func (t *Tracker) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := t.FS.Create(path, c)
	return t.wrap(path, f, err)
}

// ReuseForWrite implements vfs.FS.
func (t *Tracker) ReuseForWrite(old, path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	t.forget(old)
	f, err := t.FS.ReuseForWrite(old, path, c)
	return t.wrap(path, f, err)
}

// Remove implements vfs.FS.
func (t *Tracker) Remove(path string) error {
	t.forget(path)
	return t.FS.Remove(path)
}

// Unwrap implements vfs.FS.
func (t *Tracker) Unwrap() vfs.FS { return t.FS }

// trackedFile is a manifest or a log. One goroutine may sync it while another one writes.
type trackedFile struct {
	vfs.File
	t *Tracker

	mu      sync.Mutex
	written extent
}

// Write implements vfs.File.
func (f *trackedFile) Write(p []byte) (int, error) {
	before := f.written     // Only the writer changes it.
	after := before.with(p) // Write may change p.
	n, err := f.File.Write(p)
	if n < len(p) {
		after = before.with(p[:n])
	}
	f.setWritten(after)
	return n, err
}

func (f *trackedFile) setWritten(e extent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.written = e
}

// Sync implements vfs.File.
func (f *trackedFile) Sync() error { return f.sync(f.File.Sync) }

// SyncData implements vfs.File.
func (f *trackedFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f *trackedFile) sync(sync func() error) error {
	f.mu.Lock()
	written := f.written
	f.mu.Unlock()
	if err := sync(); err != nil {
		return err
	}
	f.t.note(written)
	return nil
}
