package spool

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/lib/limits/resources"
)

func (s *FS) has(name string) bool { return s.PathDir(name) == s.dir }

func isLog(name string) bool { return strings.HasSuffix(name, ".log") }

// isTable reports whether Pebble reads a file after it has written it.
func isTable(name string) bool {
	return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob")
}

// Unwrap implements vfs.FS.
func (s *FS) Unwrap() vfs.FS { return s.FS }

// Create implements vfs.FS.
func (s *FS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if s.has(name) && c == compaction {
		return s.createForCompaction(name)
	}
	return s.openToWrite(name, func() (vfs.File, error) { return s.FS.Create(name, c) })
}

// OpenReadWrite implements vfs.FS. Reads do not see what waits in the queue.
func (s *FS) OpenReadWrite(
	name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption,
) (vfs.File, error) {
	return s.openToWrite(name,
		func() (vfs.File, error) { return s.FS.OpenReadWrite(name, c, o...) })
}

// ReuseForWrite implements vfs.FS.
func (s *FS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return s.openToWrite(name, func() (vfs.File, error) {
		f, err := s.FS.ReuseForWrite(old, name, c)
		if resources.Exhausted(err) {
			old = name // it is renamed already
		}
		return f, err
	})
}

func (s *FS) openToWrite(name string, open func() (vfs.File, error)) (vfs.File, error) {
	if !s.has(name) {
		return open()
	}
	empty, err := vfs.NewMem().Create("empty", vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	s.census.making(s.PathBase(name))
	f := &file{s: s, name: name}
	f.below.Store(&empty)
	s.run(operation{do: func() error {
		opened, err := open()
		if err != nil {
			return err
		}
		f.below.Store(&opened)
		if isLog(name) {
			f.extend()
			f.identity, _ = os.Stat(name)
			s.mu.Lock()
			s.newest = f
			s.mu.Unlock()
		}
		return nil
	}})
	if isLog(name) {
		return newLog(f), nil
	}
	return f, nil
}

// OpenDir implements vfs.FS.
func (s *FS) OpenDir(name string) (vfs.File, error) {
	dir, err := s.FS.OpenDir(name)
	if err != nil || !s.has(s.PathJoin(name, "file")) {
		return dir, err
	}
	f := &file{s: s, name: name}
	f.below.Store(&dir)
	return f, nil
}

// Rename implements vfs.FS.
func (s *FS) Rename(old, name string) error {
	if !s.has(name) {
		return s.FS.Rename(old, name)
	}
	s.run(operation{do: func() error { return s.FS.Rename(old, name) }})
	return nil
}

// Remove implements vfs.FS. A file that cannot be removed is only logged.
func (s *FS) Remove(name string) error {
	if !s.has(name) {
		return s.FS.Remove(name)
	}
	s.run(operation{do: func() error {
		s.census.removing(s.PathBase(name))
		err := s.FS.Remove(name)
		if noRoom(err) {
			return err
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Warn(s.name + ": " + err.Error())
		}
		return nil
	}})
	return nil
}

// copies returns the tables in memory if name is one of them, and else nil.
func (s *FS) copies(name string) *vfs.MemFS {
	if !s.held.Load() || !s.has(name) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tables == nil {
		return nil
	}
	if _, err := s.tables.Stat(s.PathBase(name)); err != nil {
		return nil
	}
	return s.tables
}

// Stat implements vfs.FS.
func (s *FS) Stat(name string) (vfs.FileInfo, error) {
	if tables := s.copies(name); tables != nil {
		return tables.Stat(s.PathBase(name))
	}
	return s.FS.Stat(name)
}

// pause is the time between two attempts to open a file.
const pause = 250 * time.Millisecond

// Open implements vfs.FS. Between Start and Stop it waits for a descriptor.
func (s *FS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	if tables := s.copies(name); tables != nil {
		return tables.Open(s.PathBase(name))
	}
	f, err := s.FS.Open(name, o...)
	if resources.Exhausted(err) && s.started() {
		f, err = s.awaitDescriptor(err, func() (vfs.File, error) { return s.FS.Open(name, o...) })
	}
	if err == nil && isLog(name) {
		return s.upToNow(name, f), nil
	}
	return f, err
}

// awaitDescriptor repeats open, which has failed with cause, until there is a descriptor. The FS is
// stalled meanwhile, because writes may wait behind the read.
func (s *FS) awaitDescriptor(cause error, open func() (vfs.File, error)) (vfs.File, error) {
	s.countWaitingRead(1, cause)
	defer s.countWaitingRead(-1, cause)
	for {
		select {
		case <-time.After(pause):
		case <-s.stop:
			return nil, cause
		}
		if f, err := open(); !resources.Exhausted(err) {
			return f, err
		}
	}
}

func (s *FS) countWaitingRead(change int, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waitingReads += change
	s.unreadable = nil
	if s.waitingReads > 0 {
		s.unreadable = cause
	}
	s.update()
}

func (s *FS) started() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed != nil
}
