package spool

import (
	"io/fs"
	"time"

	"github.com/uniomq/unio/internal/storage/appender"
)

// Log is a write-ahead log. It keeps small writes until the sync that follows them, so that one
// job of an appender can do both. Only one goroutine may call its methods, except SyncFlushed.
type Log struct {
	*file
	path    []byte // of the file, for appender.Guard
	pending []byte
	job     appender.Job
}

// maxPending is how many bytes a Log keeps. Larger writes share the cost of ordinary system calls.
const maxPending = pageSize

func newLog(f *file) *Log { return &Log{file: f, path: append([]byte(f.name), 0)} }

// Write implements vfs.File.
func (l *Log) Write(p []byte) (int, error) {
	if len(l.pending)+len(p) <= maxPending {
		l.pending = append(l.pending, p...)
		return len(p), nil
	}
	l.Flush()
	return l.file.Write(p)
}

// Flush passes all writes to the system, without a sync.
func (l *Log) Flush() { l.flushFrom(0) }

// flushFrom writes what is pending, except its first n bytes, which are written already.
func (l *Log) flushFrom(n int) {
	if n < len(l.pending) {
		_, _ = l.file.Write(l.pending[n:]) // The FS reports errors.
	}
	l.pending = l.pending[:0]
}

// SyncFlushed is SyncData for what was written before the last Flush.
func (l *Log) SyncFlushed() error {
	defer l.s.noteSync(time.Now())
	return l.file.SyncData()
}

// SyncData implements vfs.File. What the appender leaves undone becomes ordinary operations, which
// report or spool a failure.
func (l *Log) SyncData() error {
	defer l.s.noteSync(time.Now())
	done := l.append()
	if done.SyncErr != nil {
		l.s.fail(&fs.PathError{Op: "sync", Path: l.name, Err: done.SyncErr})
	}
	l.flushFrom(done.Written)
	if done.Synced {
		return nil
	}
	return l.file.SyncData()
}

// Sync implements vfs.File.
func (l *Log) Sync() error {
	l.Flush()
	return l.file.Sync()
}

// SyncTo implements vfs.File.
func (l *Log) SyncTo(length int64) (full bool, _ error) {
	l.Flush()
	return l.file.SyncTo(length)
}

// Close implements vfs.File.
func (l *Log) Close() error {
	l.Flush()
	return l.file.Close()
}

// appendable is a file that has an appender, as those of integrity.Tracker do.
type appendable interface {
	// Append runs a job for the file. It sets the descriptors and the note.
	Append(*appender.Job) appender.Result
}

// append gives the pending writes to the appender, if there is one and they need nothing else.
func (l *Log) append() appender.Result {
	if len(l.pending) == 0 || l.s.Behind() {
		return appender.Result{}
	}
	below, ok := l.disk().(appendable)
	if !ok || l.identity == nil || l.needsPadding(len(l.pending)) {
		return appender.Result{}
	}
	l.job = appender.Job{Data: l.pending, Guard: appender.Guard{
		Path: l.path, Inode: appender.Inode(l.identity),
		MinSize: l.written.Load(), Mark: l.padding.mark.Load(),
	}}
	done := below.Append(&l.job)
	if done.Written > 0 {
		l.written.Add(int64(done.Written))
		l.noteWrite(l.pending[:done.Written])
		l.extend()
	}
	return done
}
