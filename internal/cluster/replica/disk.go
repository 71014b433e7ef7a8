package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/internal/storage/spool"
)

// logDisk is the Pebble database with the Raft logs of all groups, and the layers below it. Any
// goroutine may use it.
type logDisk struct {
	dir       string
	log       *slog.Logger
	onFailure func(error)

	db       *pebble.DB
	spool    *spool.FS          // It is below db, and keeps in memory what a full disk refuses.
	progress *integrity.Tracker // It is below spool, and lets the next start detect damage.
	failed   atomic.Bool
}

// open checks the files in Options.Dir, and opens the database. It refuses damaged logs.
func (d *logDisk) open(o *Options) (err error) {
	d.dir, d.log, d.onFailure = o.Dir, o.Log, o.Failed
	found, err := checkFiles(o.FS, d.dir)
	if err := cmp.Or(err, o.FS.MkdirAll(d.dir, 0o755)); err != nil {
		return err
	}
	if d.progress, err = integrity.Track(o.FS, d.dir, found, d.log); err != nil {
		return err
	}
	d.spool = spool.New(d.progress, d.dir, "cluster: "+d.dir, d.log)
	threshold := compactionThreshold(o.FS, d.dir)
	// Writes stop at three times the threshold, which is the ratio of Pebble's defaults. OpenDB
	// sizes the caches by o.Memory, and calls d.fail when a write has failed for good.
	d.db, err = d.spool.OpenDB(d.dir, &pebble.Options{
		FS: d.spool, FormatMajorVersion: pebble.FormatValueSeparation, Logger: fatal{fail: d.fail},
		L0CompactionThreshold: threshold, L0StopWritesThreshold: 3 * threshold,
		EventListener: &pebble.EventListener{DataCorruption: func(i pebble.DataCorruptionInfo) {
			d.fail(fmt.Errorf("%s: %w", i.Path, i.Details))
		}},
	}, o.Memory, d.fail)
	if err != nil {
		d.progress.Close()
	}
	return err
}

// close closes the database, unless it has failed.
func (d *logDisk) close() error {
	if d.failed.Load() {
		return nil // The failure is reported, and Pebble may not be able to end.
	}
	defer d.progress.Close()
	return d.db.Close()
}

// compactionThreshold returns Pebble's L0CompactionThreshold. The logs are read only at the start,
// and most entries are trimmed soon, so later compactions save work. They leave up to five
// memtables of trimmed entries on the disk, which a small volume cannot spare.
func compactionThreshold(fsys vfs.FS, dir string) int {
	const usual, late, minFreeBytes = 4, 12, 1 << 30
	usage, err := fsys.GetDiskUsage(dir)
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
func (d *logDisk) fail(err error) {
	if d.failed.CompareAndSwap(false, true) {
		err = fmt.Errorf("cluster: the logs in %s have failed: %w", d.dir, err)
		d.log.Error(err.Error())
		d.onFailure(err)
	}
}

// fatal makes the Replica fail where Pebble cannot go on.
type fatal struct {
	integrity.Silent
	fail func(error)
}

func (f fatal) Fatalf(format string, args ...any) {
	f.fail(fmt.Errorf(format, args...))
	runtime.Goexit()
}

// Stalled returns why this node takes no part in the groups for now, or nil: a recovery has frozen
// it, or a disk is full or does not respond.
func (r *Replica) Stalled() error {
	if r.frozen.Load() {
		return ErrFrozen
	}
	return cmp.Or(r.logs.spool.Stalled(), r.store.Stalled(), r.leases.overdue())
}

// SlowSync returns how long the last sync of the Raft logs has taken if they are slow, or 0.
func (r *Replica) SlowSync() time.Duration { return r.logs.spool.SlowSync() }

// smallLog is the size in bytes below which the files of a log are not worth a compaction.
const smallLog = 64 << 10

// compact removes the trimmed entries of a group from the files. Pebble does so by itself only when
// more is written.
func (d *logDisk) compact(ctx context.Context, group byte) error {
	from, to := []byte{group, kindEntry}, []byte{group, kindEntry + 1}
	if size, err := d.db.EstimateDiskUsage(from, to); err != nil || size < smallLog {
		return err
	}
	return d.db.Compact(ctx, from, to, false)
}
