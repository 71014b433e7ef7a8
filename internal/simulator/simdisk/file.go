package simdisk

import (
	"errors"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// fileState is what the disk knows of a file besides its content. Disk.mu guards it.
type fileState struct {
	size      int64
	allocated int64 // Writes up to here succeed on a full disk.
	writes    int   // how many there have been
	unsynced  []write
}

// write has what is needed to undo a write.
type write struct {
	offset      int64
	overwritten []byte
	sizeBefore  int64
}

// undo takes the last writes out of the file at path.
func (s *fileState) undo(path string, writes []write) error {
	if len(writes) == 0 {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	for _, w := range slices.Backward(writes) {
		_, failed := f.WriteAt(w.overwritten, w.offset)
		err = errors.Join(err, failed)
	}
	s.size = min(s.size, writes[0].sizeBefore)
	return errors.Join(err, f.Truncate(s.size), f.Close())
}

// file is a file that is open for changes.
type file struct {
	vfs.File
	mount    *Mount
	path     string
	state    *fileState
	position int64
}

// Write implements vfs.File.
func (f *file) Write(p []byte) (int, error) {
	n, err := f.WriteAt(p, f.position)
	f.position += int64(n)
	return n, err
}

// WriteAt implements vfs.File.
func (f *file) WriteAt(p []byte, offset int64) (n int, err error) {
	err = f.mount.change(func() (err error) {
		s, end := f.state, offset+int64(len(p))
		if f.mount.lacks(end - max(s.size, s.allocated)) {
			return noSpace(f.path)
		}
		w := write{offset: offset, sizeBefore: s.size}
		if offset < s.size {
			old := make([]byte, min(end, s.size)-offset)
			read, _ := f.ReadAt(old, offset) // The server may have truncated the file.
			w.overwritten = old[:read]
		}
		s.unsynced = append(s.unsynced, w)
		s.writes++
		s.size = max(s.size, end)
		n, err = f.File.WriteAt(p, offset)
		return err
	})
	return n, err
}

// Preallocate implements vfs.File.
func (f *file) Preallocate(offset, length int64) error {
	return f.mount.change(func() error {
		s := f.state
		if f.mount.lacks(offset + length - max(s.size, s.allocated)) {
			return noSpace(f.path)
		}
		s.allocated = max(s.allocated, offset+length)
		return nil
	})
}

// Sync implements vfs.File. It does not cover the writes that come while it waits.
func (f *file) Sync() error {
	s := f.state
	f.mount.disk.mu.Lock()
	covered := s.writes
	f.mount.disk.mu.Unlock()
	return f.mount.sync(f.path, func() {
		later := min(s.writes-covered, len(s.unsynced))
		s.unsynced = slices.Delete(s.unsynced, 0, len(s.unsynced)-later)
	})
}

// SyncData implements vfs.File.
func (f *file) SyncData() error { return f.Sync() }

// SyncTo implements vfs.File. Like sync_file_range, it promises nothing.
func (f *file) SyncTo(int64) (fullSync bool, err error) { return false, nil }
