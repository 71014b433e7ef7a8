package disk

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/internal/storage/spool"
)

// syncFS counts the syncs of the log. If the options say so, it delays them until the next
// interval, or leaves them to the system. A write still reaches the system before a commit is done.
// So it can be lost only if the machine fails, not if the process ends. Tables and the list of
// files are always synced, because the parts of the log that they replace are deleted.
type syncFS struct {
	vfs.FS
	now   bool
	syncs atomic.Int64
	// delayed wakes Store.watch when late is no longer empty. It is nil without an interval.
	delayed chan struct{}
	// While isHandingOver is set, a sync only passes the writes to the system, unless awaited says
	// that somebody relies on a sync: see Store.handOverLog.
	isHandingOver atomic.Bool
	awaited       atomic.Int32

	mu   sync.Mutex
	late map[*logFile]struct{} // files that were written after their last sync
}

func isLog(name string) bool { return strings.HasSuffix(name, ".log") }

func (fs *syncFS) wrap(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil || !isLog(name) {
		return f, err
	}
	spooled, _ := f.(*spool.Log)
	return &logFile{File: f, spooled: spooled, fs: fs}, nil
}

// Create implements vfs.FS.
func (fs *syncFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, c)
	return fs.wrap(name, f, err)
}

// ReuseForWrite implements vfs.FS.
func (fs *syncFS) ReuseForWrite(
	oldname, newname string, c vfs.DiskWriteCategory,
) (vfs.File, error) {
	f, err := fs.FS.ReuseForWrite(oldname, newname, c)
	return fs.wrap(newname, f, err)
}

// Unwrap implements vfs.FS.
func (fs *syncFS) Unwrap() vfs.FS { return fs.FS }

// logFile is a file of the log.
type logFile struct {
	vfs.File
	spooled *spool.Log // the same file; nil: it is not spooled, and then no sync is delayed
	fs      *syncFS
	// Only one goroutine writes and syncs, and so uses these.
	synced        bool   // It was synced at least once.
	size, durable uint64 // So many bytes were written, and so many of them are surely on the disk.
	isBehind      bool   // Pebble believes that more is on the disk.
}

// Write implements vfs.File.
func (f *logFile) Write(p []byte) (int, error) {
	if f.isBehind {
		integrity.LimitSynced(p, f.durable)
	}
	n, err := f.File.Write(p)
	f.size += uint64(n)
	return n, err
}

// Sync implements vfs.File.
func (f *logFile) Sync() error { return f.sync(f.File.Sync) }

// SyncData implements vfs.File.
func (f *logFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f *logFile) sync(now func() error) error {
	// After its first sync, the loss of the file can be noticed.
	onlyHandsOver := f.fs.isHandingOver.Load() && f.fs.awaited.Load() == 0
	if f.fs.now && !onlyHandsOver || f.spooled == nil || !f.synced {
		f.synced, f.durable, f.isBehind = true, f.size, false
		f.fs.syncs.Add(1)
		return now()
	}
	f.isBehind = true
	f.spooled.Flush()
	if onlyHandsOver {
		return nil
	}
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if f.fs.late == nil {
		f.fs.late = make(map[*logFile]struct{})
	}
	if len(f.fs.late) == 0 {
		select {
		case f.fs.delayed <- struct{}{}:
		default:
		}
	}
	f.fs.late[f] = struct{}{}
	return nil
}

// Close implements vfs.File. A log file is complete when it is closed. Close syncs it if a sync was
// delayed.
func (f *logFile) Close() error {
	f.fs.mu.Lock()
	delete(f.fs.late, f)
	f.fs.mu.Unlock()
	if f.isBehind {
		f.fs.syncs.Add(1)
		if err := f.File.SyncData(); err != nil {
			return err
		}
	}
	return f.File.Close()
}

// syncLate does all delayed syncs.
func (fs *syncFS) syncLate() error {
	fs.mu.Lock()
	defer fs.mu.Unlock() // so that no file is closed meanwhile
	for f := range fs.late {
		fs.syncs.Add(1)
		if err := f.spooled.SyncFlushed(); err != nil {
			return err
		}
		delete(fs.late, f)
	}
	return nil
}

// Sync forces everything that was written to the disk, whatever Options.Sync says. It does not
// wait for room on the disk, but returns an error.
func (s *Store) Sync() error {
	if err := s.failed(); err != nil {
		return err
	}
	err := s.syncLog()
	if err == nil {
		err = s.fs.syncLate()
	}
	if s.fail(err); err == nil && s.spool.Behind() {
		return s.behind()
	}
	return err
}

// watch checks the free space on the disk and does the delayed syncs, at regular times.
func (s *Store) watch() {
	space := time.NewTimer(clock.UntilSecond())
	defer space.Stop()
	var late <-chan time.Time // nil while there is nothing to sync
	began := time.Now()
	var flushed uint64
	defer s.watchdog.end(watching)
	for {
		s.watchdog.end(watching)
		select {
		case <-space.C:
			space.Reset(clock.UntilSecond())
			s.watchdog.begin(watching)
			s.touchFolder()
			s.space.check()
			flushed = s.flushWhileFull(flushed)
			s.reclaimer.wakeIfDue()
			s.syncDeferred()
			s.syncLazy()
		case <-s.fs.delayed:
			if late == nil {
				late = time.After(s.o.Interval - time.Since(began)%s.o.Interval)
			}
		case <-late:
			late = nil
			s.watchdog.begin(watching)
			if err := s.fs.syncLate(); err != nil {
				s.fail(err)
			}
		case <-s.stop:
			return
		}
	}
}
