package replica

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/store/disk"
)

// openFollower returns machine 1 of three without its loop, so that the test decides what is in a
// batch. The logs of a new disk have one entry of term 1.
func openFollower(t *testing.T, files vfs.FS) *Replica {
	t.Helper()
	r, err := Open(Options{
		ID: 1, Dir: "logs", FS: files, Send: func(uint64, []byte) {},
		Changed: func([]Member) {}, Failed: func(err error) { t.Error(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	r.store = new(disk.Store) // Nothing is committed, so it is only asked what it has applied.
	for n := range r.groups {
		start := &origin{index: 1, term: 1, members: []uint64{1, 2, 3}}
		_, err := openLog(r.logs.db, byte(n), start)
		g, failed := r.openGroup(byte(n))
		if err := errors.Join(err, failed); err != nil {
			t.Fatal(err)
		}
		r.groups[n] = g
	}
	return r
}

// One group of the batch has an entry, and all others only answer a heartbeat.
func TestABatchIsSyncedIfAnyOfItsGroupsNeedsThat(t *testing.T) {
	t.Parallel()
	for _, appending := range []byte{0, Groups / 2, metaGroup} {
		files := vfs.NewCrashableMem()
		r := openFollower(t, files)
		for _, g := range r.groups {
			m := &raftpb.Message{
				Type: raftpb.MsgHeartbeat.Enum(),
				From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(1)),
			}
			if g.number == appending {
				m.Type, m.Index, m.LogTerm = raftpb.MsgApp.Enum(), new(uint64(1)), m.Term
				m.Entries = []*raftpb.Entry{{Index: new(uint64(2)), Term: m.Term}}
			}
			r.stepMessage(g, m)
		}
		if _, err := r.processReady(); err != nil {
			t.Fatal(err)
		}
		restarted := openFollower(t, files.CrashClone(vfs.CrashCloneCfg{}))
		if last, _ := restarted.groups[appending].log.LastIndex(); last != 2 {
			t.Errorf("a power cut has taken the entry that group %d has acknowledged", appending)
		}
	}
}
