// Package simdisk is the disk of a simulated node.
//
// The files are real, in a temporary folder, so that the parts of a server that use package os see
// the same ones as its databases. What the databases do goes through a Mount, which takes virtual
// time, fails on demand, and knows what a power cut would undo: the writes since a file was synced,
// and the files that were created, renamed or removed since their folder was synced. Folders
// themselves, and what package os does, are durable at once.
package simdisk

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/simulator/process"
)

// Disk keeps the files of one node from one run of its server to the next.
type Disk struct {
	root     string
	capacity int64
	syncTime time.Duration

	mu      sync.Mutex
	random  *rand.Rand
	mounts  int // how many there have been
	current *Mount

	fullUntil, slowUntil, hungUntil, failingUntil time.Duration
	freeWhileFull                                 int64
	slowSyncTime                                  time.Duration

	crowdedUntil     time.Duration
	freeWhileCrowded int64
}

// New returns an empty disk below the folder root. A sync takes syncTime on average.
func New(root string, capacity int64, syncTime time.Duration, seed uint64) (*Disk, error) {
	d := &Disk{
		root: root, capacity: capacity, syncTime: syncTime, random: rand.New(rand.NewPCG(seed, 0)),
	}
	return d, d.Erase()
}

// Mount returns the files for the next run of the server, or for the one that runs.
func (d *Disk) Mount() *Mount {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.current
}

// fileDate is the date of each file that a server finds at its start.
var fileDate = time.Date(2027, time.January, 9, 0, 0, 0, 0, time.UTC)

// ResetDates gives all files the same date. A start takes these dates for the end of the last run,
// and stores that, so the real ones would make a simulation unrepeatable.
func (d *Disk) ResetDates() error {
	return filepath.WalkDir(d.Mount().dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Chtimes(path, fileDate, fileDate)
	})
}

// Fill lets another program take all but so many bytes for a time.
func (d *Disk) Fill(free int64, length time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.freeWhileFull, d.fullUntil = free, max(d.fullUntil, process.Now()+length)
}

// Crowd is Fill by a second program. While both last, the one that leaves less counts.
func (d *Disk) Crowd(free int64, length time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.freeWhileCrowded, d.crowdedUntil = free, max(d.crowdedUntil, process.Now()+length)
}

// Slow makes each sync take syncTime, for a time.
func (d *Disk) Slow(syncTime, length time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slowSyncTime, d.slowUntil = syncTime, max(d.slowUntil, process.Now()+length)
}

// Hang makes all changes and syncs wait for a time.
func (d *Disk) Hang(length time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hungUntil = max(d.hungUntil, process.Now()+length)
}

// Fail makes all syncs fail with an I/O error for a time.
func (d *Disk) Fail(length time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failingUntil = max(d.failingUntil, process.Now()+length)
}

// Free returns how many bytes are free.
func (d *Disk) Free() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.free()
}

func (d *Disk) free() int64 {
	free := d.capacity
	for _, state := range d.current.files {
		free -= max(state.size, state.allocated)
	}
	if process.Now() < d.fullUntil {
		free = min(free, d.freeWhileFull)
	}
	if process.Now() < d.crowdedUntil {
		free = min(free, d.freeWhileCrowded)
	}
	return max(free, 0)
}

// Detach takes the disk away from a server that was killed. The server keeps its folder until it
// has shut down, and the next Mount has a copy. After a power cut, that copy lacks some or all of
// the writes to each file, and of the changes of names, that were not synced.
func (d *Disk) Detach(powerCut bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.current
	if err := d.mountCopyOf(old.dir); err != nil {
		return err
	}
	if err := keepWitnesses(old, d.current); err != nil {
		return err
	}
	if !powerCut {
		return nil
	}
	for _, name := range old.names() {
		state, copied := old.files[name], d.current.files[name]
		if copied == nil {
			continue
		}
		err := copied.undo(filepath.Join(d.current.dir, name), lostOf(d, state.unsynced))
		if err != nil {
			return err
		}
	}
	for _, c := range slices.Backward(lostOf(d, old.unsyncedNames)) {
		if err := d.current.undoName(c); err != nil {
			return err
		}
	}
	return nil
}

// lostOf draws the last changes that a power cut undoes. More than half of the time that is all.
func lostOf[Change any](d *Disk, unsynced []Change) []Change {
	kept := d.random.IntN(len(unsynced)+1) * d.random.IntN(2)
	return unsynced[kept:]
}

// Erase replaces the disk with an empty one.
func (d *Disk) Erase() error { return d.Restore("") }

// Save copies all files into a new folder, like a snapshot of the volume.
func (d *Disk) Save(folder string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return copyFolder(d.current.dir, folder, func(string, int64) {})
}

// Restore replaces all files with those that Save has put into a folder.
func (d *Disk) Restore(folder string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mountCopyOf(folder)
}

// FlipBit damages one of the files whose names match a pattern below the Mount's folder. It reports
// whether there was such a file.
func (d *Disk) FlipBit(pattern string) (bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	paths, err := filepath.Glob(filepath.Join(d.current.dir, pattern))
	if err != nil || len(paths) == 0 {
		return false, err
	}
	path := paths[d.random.IntN(len(paths))]
	data, err := files.Read(path, files.MaxUsers)
	if err != nil || len(data) == 0 {
		return false, err
	}
	data[d.random.IntN(len(data))] ^= 1 << d.random.IntN(8)
	return true, os.WriteFile(path, data, 0o600)
}

// keepWitnesses keeps the inodes of the files by which streams tell a store from its copy.
func keepWitnesses(old, next *Mount) error {
	for _, name := range next.names() {
		if !strings.HasPrefix(filepath.Base(name), "run-") {
			continue
		}
		path := filepath.Join(next.dir, name)
		if err := os.Remove(path); err != nil {
			return err
		}
		if err := os.Link(filepath.Join(old.dir, name), path); err != nil {
			return err
		}
	}
	return nil
}

// mountCopyOf makes a new Mount the current one. It is empty if from is "".
func (d *Disk) mountCopyOf(from string) error {
	d.mounts++
	m := newMount(d, filepath.Join(d.root, fmt.Sprint(d.mounts)))
	d.current = m
	if from == "" {
		return os.MkdirAll(m.dir, 0o700)
	}
	return copyFolder(from, m.dir, func(name string, size int64) {
		m.files[name] = &fileState{size: size}
	})
}

// copyFolder calls copied with the relative name of each file. A file may vanish meanwhile, because
// a server replaces its small files without the Mount.
func copyFolder(from, to string, copied func(name string, size int64)) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name = filepath.FromSlash(name)
		if e.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		data, err := files.Read(filepath.Join(from, name), files.MaxUsers)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		copied(name, int64(len(data)))
		return os.WriteFile(filepath.Join(to, name), data, 0o600)
	})
}

func noSpace(path string) error {
	return &fs.PathError{Op: "write", Path: path, Err: syscall.ENOSPC}
}
