// Package spooltest has a disk in memory that runs out of room on request.
package spooltest

import (
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Disk is a file system in memory. It does not say how much is free.
type Disk struct {
	*vfs.MemFS

	mu           sync.Mutex
	room         int64
	opens, syncs error
	refused      int
	thawed       chan struct{} // It is nil unless the disk hangs.
}

// New returns an empty disk without limits.
func New() *Disk { return &Disk{MemFS: vfs.NewCrashableMem(), room: -1} }

func (d *Disk) locked(fn func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fn()
}

// SetRoom sets how many more bytes can be written. Negative: any number.
func (d *Disk) SetRoom(bytes int64) { d.locked(func() { d.room = bytes }) }

// FailOpens sets the error of all calls that open a file. nil: none.
func (d *Disk) FailOpens(err error) { d.locked(func() { d.opens = err }) }

// FailSyncs sets the error of all syncs of files that are written. nil: none.
func (d *Disk) FailSyncs(err error) { d.locked(func() { d.syncs = err }) }

// Hang makes all syncs of written files wait until the result is called.
func (d *Disk) Hang() (thaw func()) {
	thawed := make(chan struct{})
	d.locked(func() { d.thawed = thawed })
	return sync.OnceFunc(func() {
		d.locked(func() { d.thawed = nil })
		close(thawed)
	})
}

// Refused returns how many writes have found no room.
func (d *Disk) Refused() (n int) {
	d.locked(func() { n = d.refused })
	return n
}

func (d *Disk) open(open func() (vfs.File, error)) (f vfs.File, err error) {
	if d.locked(func() { err = d.opens }); err != nil {
		return nil, err
	}
	if f, err = open(); err != nil {
		return nil, err
	}
	return file{f, d}, nil
}

// Create implements vfs.FS.
func (d *Disk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.open(func() (vfs.File, error) { return d.MemFS.Create(name, c) })
}

// Open implements vfs.FS.
func (d *Disk) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	return d.open(func() (vfs.File, error) { return d.MemFS.Open(name, o...) })
}

// ReuseForWrite implements vfs.FS. As on a real disk, the file is renamed even if it cannot be
// opened.
func (d *Disk) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if old != name {
		if err := d.Rename(old, name); err != nil {
			return nil, err
		}
	}
	return d.open(func() (vfs.File, error) { return d.OpenReadWrite(name, c) })
}

type file struct {
	vfs.File
	d *Disk
}

func (f file) Write(p []byte) (int, error) {
	var full error
	f.d.locked(func() {
		if f.d.room < 0 {
			return
		}
		if int64(len(p)) > f.d.room {
			p, full = p[:f.d.room], syscall.ENOSPC
			f.d.refused++
		}
		f.d.room -= int64(len(p))
	})
	n, err := f.File.Write(p)
	if err != nil {
		return n, err
	}
	return n, full
}

func (f file) Sync() (err error) {
	var thawed chan struct{}
	f.d.locked(func() { err, thawed = f.d.syncs, f.d.thawed })
	if err != nil {
		return err
	}
	if thawed != nil {
		<-thawed
	}
	return f.File.Sync()
}

func (f file) SyncData() error { return f.Sync() }
