package spool

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// file is a file or the folder, open for changes.
type file struct {
	s     *FS
	name  string
	below atomic.Pointer[vfs.File] // an empty file in memory, until the real one is open
	// identity tells a log from a copy. It is nil if the files are not those of the system.
	identity fs.FileInfo
	// Only operations change these three. Those of a file never run at the same time.
	written   atomic.Int64
	allocated int64
	padding   padding
	// the copy of a table in FS.tables, and which of those that is; the lock of s guards them
	copy   vfs.File
	copyIn *vfs.MemFS
}

func (f *file) disk() vfs.File { return *f.below.Load() }

// Write implements vfs.File.
func (f *file) Write(p []byte) (int, error) {
	rest := p
	f.s.run(operation{
		do: func() error {
			if isLog(f.name) {
				if err := f.lost(); err != nil {
					return err
				}
			}
			pads := f.identity != nil && f.needsPadding(len(rest))
			n, err := f.disk().Write(rest)
			f.written.Add(int64(n))
			if err == nil && isLog(f.name) {
				f.extend()
				if pads {
					f.pad()
				}
				f.noteWrite(rest)
			}
			rest = rest[n:]
			return err
		},
		keep: func() error {
			rest = slices.Clone(rest)
			return f.keepReadable(rest)
		},
	})
	return len(p), nil
}

// keepReadable appends p to the copy of a table. A new copy begins with what the disk has.
func (f *file) keepReadable(p []byte) (err error) {
	s := f.s
	if !isTable(f.name) {
		return nil
	}
	if s.tables == nil {
		s.tables = vfs.NewMem()
	}
	if f.copyIn != s.tables {
		f.copy, err = s.tables.Create(s.PathBase(f.name), vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		f.copyIn = s.tables
		stored := io.NewSectionReader(f.disk(), 0, f.written.Load())
		if _, err = io.Copy(f.copy, stored); err != nil {
			return err
		}
	}
	_, err = f.copy.Write(slices.Clone(p)) // a vfs.File may change its argument
	return err
}

// The least and the most that a log has allocated beyond its end.
const (
	minHeadroom = 64 << 10
	maxHeadroom = 512 << 10
)

// extend allocates blocks beyond the end of a log, where the system can do so. Another program
// cannot take them, so commits that are under way when it fills the disk still complete.
func (f *file) extend() {
	written := f.written.Load()
	headroom := min(max(written, minHeadroom), maxHeadroom)
	if f.allocated-written > headroom/2 {
		return
	}
	f.allocated = written + headroom
	if err := f.disk().Preallocate(written, headroom); noRoom(err) {
		f.s.measure()
	}
}

// WriteAt implements vfs.File.
func (f *file) WriteAt(p []byte, offset int64) (int, error) {
	if isTable(f.name) {
		return 0, errors.ErrUnsupported
	}
	data := slices.Clone(p)
	f.s.run(operation{do: func() error {
		_, err := f.disk().WriteAt(data, offset)
		return err
	}})
	return len(p), nil
}

// Sync implements vfs.File.
func (f *file) Sync() error {
	f.s.run(operation{do: func() error { return once(f.disk().Sync()) }})
	return nil
}

// SyncData implements vfs.File.
func (f *file) SyncData() error {
	f.s.run(operation{do: func() error { return once(f.disk().SyncData()) }})
	return nil
}

// SyncTo implements vfs.File.
func (f *file) SyncTo(length int64) (full bool, _ error) {
	f.s.run(operation{do: func() error {
		_, err := f.disk().SyncTo(length)
		return once(err)
	}})
	return false, nil
}

// Close implements vfs.File.
func (f *file) Close() error {
	f.s.run(operation{
		do: func() error {
			f.unpad()
			return once(f.disk().Close())
		},
		discard: func() { _ = f.disk().Close() }, // nothing in it counts any more
	})
	return nil
}

// Preallocate implements vfs.File. It does nothing: Pebble would give each log more than the size
// of a memtable from its first byte on. See extend.
func (f *file) Preallocate(int64, int64) error { return nil }

// Read implements vfs.File.
func (f *file) Read(p []byte) (int, error) { return f.disk().Read(p) }

// ReadAt implements vfs.File.
func (f *file) ReadAt(p []byte, offset int64) (int, error) { return f.disk().ReadAt(p, offset) }

// Stat implements vfs.File.
func (f *file) Stat() (vfs.FileInfo, error) { return f.disk().Stat() }

// Prefetch implements vfs.File.
func (f *file) Prefetch(int64, int64) error { return nil }

// Fd implements vfs.File.
func (f *file) Fd() uintptr { return f.disk().Fd() }
