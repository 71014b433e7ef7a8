package replica

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/internal/storage/spool"
)

// openDisk opens the database of the logs.
func (r *Replica) openDisk() (err error) {
	found, err := checkFiles(r.o.FS, r.o.Dir)
	if err := cmp.Or(err, r.o.FS.MkdirAll(r.o.Dir, 0o755)); err != nil {
		return err
	}
	if r.progress, err = integrity.Track(r.o.FS, r.o.Dir, found, r.o.Log); err != nil {
		return err
	}
	r.disk = spool.New(r.progress, r.o.Dir, "cluster: "+r.o.Dir, r.o.Log)
	threshold := r.compactionThreshold()
	r.db, err = r.disk.OpenDB(r.o.Dir, &pebble.Options{
		FS: r.disk, FormatMajorVersion: pebble.FormatValueSeparation, Logger: fatal{r: r},
		L0CompactionThreshold: threshold, L0StopWritesThreshold: 3 * threshold,
		EventListener: &pebble.EventListener{DataCorruption: func(i pebble.DataCorruptionInfo) {
			r.fail(fmt.Errorf("%s: %w", i.Path, i.Details))
		}},
	}, r.o.Memory, r.fail)
	if err != nil {
		r.progress.Close()
	}
	return err
}

// compactionThreshold returns Pebble's L0CompactionThreshold. The logs are read only at the start,
// and most entries are trimmed soon, so later compactions save work. They leave up to five
// memtables of trimmed entries on the disk, which a small volume cannot spare.
func (r *Replica) compactionThreshold() int {
	const usual, late, minFreeBytes = 4, 12, 1 << 30
	usage, err := r.o.FS.GetDiskUsage(r.o.Dir)
	if err != nil || usage.AvailBytes < minFreeBytes {
		return usual
	}
	return late
}

// IfLost is the remedy for a node that has lost a part of its data.
const IfLost = "run 'unio cluster remove' for this node on another one, and then 'unio cluster " +
	"join --force' here; if there is no other one, 'unio db salvage' copies what is left"

// Check returns the error with which Open would refuse the logs in a folder. They may be in use.
func Check(dir string) error {
	return integrity.Retry(func() error {
		_, err := checkFiles(vfs.Default, dir)
		return err
	})
}

// checkFiles returns an error if the logs are damaged. A node that has forgotten its votes or
// entries must not take part in Raft.
func checkFiles(fsys vfs.FS, dir string) (*integrity.Folder, error) {
	found, err := integrity.Check(fsys, dir)
	if _, damaged := errors.AsType[integrity.Damage](err); damaged {
		return nil, fmt.Errorf("the Raft logs are damaged: %w; %s", err, IfLost)
	}
	return found, err
}

// fail reports that the logs cannot be used any more.
func (r *Replica) fail(err error) {
	if r.failed.CompareAndSwap(false, true) {
		err = fmt.Errorf("cluster: the logs in %s have failed: %w", r.o.Dir, err)
		r.o.Log.Error(err.Error())
		r.o.Failed(err)
	}
}

// fatal makes the Replica fail where Pebble cannot go on.
type fatal struct {
	integrity.Silent
	r *Replica
}

func (f fatal) Fatalf(format string, args ...any) {
	f.r.fail(fmt.Errorf(format, args...))
	runtime.Goexit()
}

// Stalled returns why this node takes no part in the groups for now, or nil.
func (r *Replica) Stalled() error {
	if r.frozen.Load() {
		return ErrFrozen
	}
	return cmp.Or(r.disk.Stalled(), r.store.Stalled(), r.leases.overdue())
}

// SlowSync returns how long the last sync of the Raft logs has taken if they are slow, or 0.
func (r *Replica) SlowSync() time.Duration { return r.disk.SlowSync() }

// smallLog is the size in bytes below which the files of a log are not worth a compaction.
const smallLog = 64 << 10

// compact removes the trimmed entries of a group from the files. Pebble does so by itself only when
// more is written.
func (r *Replica) compact(group byte) error {
	from, to := []byte{group, kindEntry}, []byte{group, kindEntry + 1}
	if size, err := r.db.EstimateDiskUsage(from, to); err != nil || size < smallLog {
		return err
	}
	return r.db.Compact(r.stop, from, to, false)
}
