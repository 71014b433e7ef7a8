package simdisk

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/simulator/process"
)

// Mount is the file system of one run of a server. It has no faults once the Disk has a newer one.
type Mount struct {
	vfs.FS
	disk *Disk
	dir  string

	// Disk.mu guards these.
	files         map[string]*fileState // by the name below dir
	unsyncedNames []*nameChange         // in their order
}

func newMount(d *Disk, dir string) *Mount {
	return &Mount{FS: vfs.Default, disk: d, dir: dir, files: make(map[string]*fileState)}
}

// Dir returns the folder in which the server must keep all its files.
func (m *Mount) Dir() string { return m.dir }

func (m *Mount) names() []string { return slices.Sorted(maps.Keys(m.files)) }

func (m *Mount) nameOf(path string) string {
	return strings.TrimPrefix(path, m.dir+string(filepath.Separator))
}

// change calls fn under the lock of the disk, once the disk responds.
func (m *Mount) change(fn func() error) error {
	d := m.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	for m == d.current && process.Now() < d.hungUntil {
		until := d.hungUntil
		d.mu.Unlock()
		process.SleepUntil(until)
		d.mu.Lock()
	}
	return fn()
}

// lacks reports whether fewer than n bytes are free. The caller has the lock of the disk.
func (m *Mount) lacks(n int64) bool { return n > 0 && m == m.disk.current && m.disk.free() < n }

// sync waits for as long as a sync takes, and then calls done under the lock of the disk.
func (m *Mount) sync(path string, done func()) error {
	d := m.disk
	d.mu.Lock()
	takes := time.Duration(float64(d.syncTime) * (0.5 + d.random.Float64()))
	if m == d.current && process.Now() < d.slowUntil {
		takes = d.slowSyncTime
	}
	d.mu.Unlock()
	time.Sleep(takes)
	return m.change(func() error {
		if m == d.current && process.Now() < d.failingUntil {
			return &fs.PathError{Op: "sync", Path: path, Err: syscall.EIO}
		}
		done()
		return nil
	})
}

// openToWrite opens a file with one of the real methods.
func (m *Mount) openToWrite(path string, open func() (vfs.File, error)) (f vfs.File, err error) {
	err = m.change(func() error {
		real, err := open()
		if err != nil {
			return err
		}
		name := m.nameOf(path)
		if m.files[name] == nil {
			m.files[name] = new(fileState)
		}
		f = &file{File: real, mount: m, path: path, state: m.files[name]}
		return nil
	})
	return f, err
}

// Create implements vfs.FS.
func (m *Mount) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return m.openToWrite(path, func() (vfs.File, error) {
		if m.lacks(1) {
			return nil, noSpace(path)
		}
		return m.createWith(path, func() (vfs.File, error) { return m.FS.Create(path, c) })
	})
}

// createWith makes a new file with one of the real methods. The caller has the lock of the disk.
func (m *Mount) createWith(path string, create func() (vfs.File, error)) (f vfs.File, err error) {
	err = m.changeName(path, "", func() error {
		f, err = create()
		return err
	})
	return f, err
}

// OpenReadWrite implements vfs.FS.
func (m *Mount) OpenReadWrite(
	path string, c vfs.DiskWriteCategory, _ ...vfs.OpenOption,
) (vfs.File, error) {
	open := func() (vfs.File, error) { return m.FS.OpenReadWrite(path, c) }
	return m.openToWrite(path, func() (vfs.File, error) {
		if _, err := os.Stat(path); err == nil {
			return open()
		}
		return m.createWith(path, open)
	})
}

// ReuseForWrite implements vfs.FS.
func (m *Mount) ReuseForWrite(old, path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := m.Rename(old, path); err != nil {
		return nil, err
	}
	return m.OpenReadWrite(path, c)
}

// OpenDir implements vfs.FS.
func (m *Mount) OpenDir(path string) (vfs.File, error) {
	real, err := m.FS.OpenDir(path)
	if err != nil {
		return nil, err
	}
	return &folder{File: real, mount: m, path: filepath.Clean(path)}, nil
}

// Rename implements vfs.FS.
func (m *Mount) Rename(old, path string) error {
	return m.change(func() error {
		err := m.changeName(path, m.nameOf(old), func() error { return os.Rename(old, path) })
		if err == nil {
			m.moveState(old, path)
		}
		return err
	})
}

// Link implements vfs.FS.
func (m *Mount) Link(old, path string) error {
	return m.change(func() error {
		err := m.changeName(path, "", func() error { return os.Link(old, path) })
		if state := m.files[m.nameOf(old)]; err == nil && state != nil {
			m.files[m.nameOf(path)] = state
		}
		return err
	})
}

// Remove implements vfs.FS.
func (m *Mount) Remove(path string) error {
	return m.change(func() error {
		return m.changeName(path, "", func() error { return os.Remove(path) })
	})
}

// RemoveAll implements vfs.FS.
func (m *Mount) RemoveAll(path string) error {
	below := m.nameOf(path) + string(filepath.Separator)
	isRemoved := func(name string) bool {
		return strings.HasPrefix(name+string(filepath.Separator), below)
	}
	return m.change(func() error {
		maps.DeleteFunc(m.files, func(name string, _ *fileState) bool { return isRemoved(name) })
		m.unsyncedNames = slices.DeleteFunc(m.unsyncedNames, func(c *nameChange) bool {
			return isRemoved(c.name)
		})
		return os.RemoveAll(path)
	})
}

// GetDiskUsage implements vfs.FS.
func (m *Mount) GetDiskUsage(string) (vfs.DiskUsage, error) {
	capacity, free := uint64(m.disk.capacity), uint64(m.disk.Free())
	if m != m.disk.Mount() {
		free = capacity
	}
	return vfs.DiskUsage{TotalBytes: capacity, AvailBytes: free, UsedBytes: capacity - free}, nil
}

// Unwrap implements vfs.FS.
func (m *Mount) Unwrap() vfs.FS { return m.FS }
