package integrity

import (
	"hash/crc32"

	"github.com/uniomq/unio/internal/storage/appender"
)

// Append is Write and SyncData in one job of the Tracker's appender. Without an appender it does
// nothing.
func (f *trackedFile) Append(job *appender.Job) appender.Result {
	if f.t.appender == nil {
		return appender.Result{}
	}
	job.Log = f.Fd()
	before := f.written // Only the writer changes it.
	after := before.with(job.Data)
	done := f.t.appendAndNote(job, after)
	if done.Written < len(job.Data) {
		after = before.with(job.Data[:done.Written])
	}
	f.setWritten(after)
	if done.Synced && !done.Noted {
		f.t.note(after)
	}
	return done
}

// with returns the extent after p was appended to its file.
func (e extent) with(p []byte) extent {
	e.size += int64(len(p))
	e.sum = crc32.Update(e.sum, castagnoli, p)
	return e
}

// appendAndNote runs a job that syncs a log up to an extent, and then rewrites PROGRESS. It holds
// the lock meanwhile, or it could overwrite what was noted about a new manifest.
func (t *Tracker) appendAndNote(job *appender.Job, e extent) appender.Result {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := indexOf(t.extents, e.name)
	if i < 0 || t.file == nil {
		return t.appender.Run(job)
	}
	before := t.extents[i]
	t.extents[i] = e
	t.buffer = appendProgress(t.buffer[:0], t.extents)
	job.NoteFile, job.Note = t.file.Fd(), t.buffer
	done := t.appender.Run(job)
	if !done.Synced {
		t.extents[i] = before
	}
	return done
}
