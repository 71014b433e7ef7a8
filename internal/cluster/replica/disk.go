package replica

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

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
	const usual, late, roomy = 4, 12, 1 << 30
	usage, err := r.o.FS.GetDiskUsage(r.o.Dir)
	if err != nil || usage.AvailBytes < roomy {
		return usual
	}
	return late
}

// IfLost is the remedy for a machine that has lost a part of its data.
const IfLost = "run 'unio cluster remove' for this node on another one, and then 'unio cluster " +
	"join --force' here; if there is no other one, 'unio db salvage' copies what is left"

// receive gives a message to Raft. Raft panics if the leader knows that this machine had more
// entries than it has now.
func (r *Replica) receive(g *group, m *raftpb.Message) {
	defer func() {
		if p := recover(); p != nil && !strings.HasPrefix(fmt.Sprint(p), "tocommit(") {
			panic(p)
		} else if p != nil {
			r.fail(errors.New("they lack entries that this node has acknowledged, as in an older " +
				"copy; " + IfLost))
		}
	}()
	_ = g.node.Step(m) // messages of earlier members are errors
}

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

// Stalled returns why this machine takes no part in the groups for now, or nil.
func (r *Replica) Stalled() error {
	if r.frozen.Load() {
		return ErrFrozen
	}
	return cmp.Or(r.disk.Stalled(), r.store.Stalled(), r.leases.overdue())
}

// SlowSync returns how long the last sync of the Raft logs has taken if they are slow, or 0.
func (r *Replica) SlowSync() time.Duration { return r.disk.SlowSync() }

func (r *Replica) writes() bool {
	return !r.failed.Load() && !r.disk.Behind() && r.Stalled() == nil
}

// sitOut returns when the disk has all that the loop has written, and can take more. Until then no
// message leaves and no entry is committed, so nobody relies on what is only in memory. The machine
// owns no shards meanwhile, and to the others it looks as if it were cut off. Calls are still
// answered. The result is false if the Replica is closed.
func (r *Replica) sitOut(ticks <-chan time.Time) bool {
	if r.writes() {
		return true
	}
	for _, g := range r.groups {
		r.stepDown(g)
	}
	r.noteLeader()
	r.forgetReports()
	for !r.writes() {
		select {
		case <-ticks:
		case <-r.wake:
		case <-r.stop.Done():
			return false
		}
		r.leases.noteLoop()
		r.leases.logsOverdue.Store(false)
		r.mu.Lock()
		r.inbox.frames, r.inbox.proposals = nil, nil // both are repeated
		r.mu.Unlock()
		r.takeInbox()
		clear(r.out)
	}
	return true
}

// stepDown makes this machine a follower without a leader. A leader goes to the next term, because
// it cannot gain its shards twice in the same one.
func (r *Replica) stepDown(g *group) {
	r.idle[g.number] = false
	if g.leads() {
		_ = g.node.Step(&raftpb.Message{ // it fails only for a machine that has left the group
			Type: raftpb.MsgAppResp.Enum(), From: new(r.o.ID), To: new(r.o.ID),
			Term: new(g.node.BasicStatus().GetTerm() + 1),
		})
	}
	_ = g.node.ForgetLeader() // it never fails
	r.releaseLease(g)
}
