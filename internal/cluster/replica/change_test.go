package replica_test

import (
	"cmp"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// startIdle starts three machines that write nothing by themselves, and waits until they are
// balanced. It returns the number of syncs of the logs, by machine.
func (ms *machines) startIdle(t *testing.T) *[5]atomic.Int64 {
	t.Helper()
	syncs := new([5]atomic.Int64)
	ms.adjust = func(o *replica.Options) {
		o.CheckEvery = 1 << 30
		o.FS = errorfs.Wrap(o.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSync {
				syncs[o.ID].Add(1)
			}
			return nil
		}))
	}
	for id := range uint64(3) {
		ms.start(t, id+1)
	}
	ms.await(t, replica.Groups, 1, 2, 3)
	time.Sleep(time.Minute)
	return syncs
}

// The loop sends no heartbeat while it waits for the disk. One sync for each group would cost a
// slow disk all its leaders.
func TestGroupsThatChangeTogetherShareTheirSyncs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := new(machines)
		syncs := &ms.startIdle(t)[1]
		syncs.Store(0)
		ms.start(t, 4)
		ms.await(t, replica.Groups*3/4, 4)
		if n := syncs.Load(); n >= replica.Groups {
			t.Errorf("%d syncs for %d groups", n, replica.Groups)
		}
	})
}

func TestANewVoterKeepsItsGroupsThroughAPowerCut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms, fs := new(machines), vfs.NewCrashableMem()
		ms.start(t, 1)
		ms.put(t, "key", []byte("value"))
		ms.disk, ms.adjust = fs, func(o *replica.Options) { o.CheckEvery = 1 << 30 }
		ms.start(t, 2)
		ms.await(t, replica.Groups, 2)
		alone := &machines{disk: fs.CrashClone(vfs.CrashCloneCfg{})}
		alone.boot(t, 2)
		alone.await(t, replica.Groups, 2)
		alone.expect(t, 2, "key", []byte("value"))
	})
}

func TestAShardIsDurableWhenItIsImported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		from, fs, shard := new(machines), vfs.NewCrashableMem(), store.ShardOf("key")
		from.start(t, 1)
		from.put(t, "key", []byte("value"))
		to := &machines{disk: fs}
		to.boot(t, 2)
		exported, err := from.fetch(t.Context(), 1, shard, false)
		if err := cmp.Or(err, to.stores[1].Import(exported, shard)); err != nil {
			t.Fatal(err)
		}
		s, err := disk.Open("store", disk.Options{
			FS: fs.CrashClone(vfs.CrashCloneCfg{}), Replicator: to.all[1],
		})
		if err != nil {
			t.Fatal(err)
		}
		if got, _, err := s.Get("t", "key"); string(got) != "value" {
			t.Errorf("got %q after a power cut: %v", got, err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

// Raft drops the end of a joint configuration during a transfer, and an idle group never retries.
func TestAChangeEndsAfterATransferHasFailed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began, ms := time.Now(), new(machines)
		ms.startIdle(t)
		time.Sleep(time.Second - time.Since(began)%time.Second + 50*time.Millisecond)
		ms.set(t, replica.Member{ID: 2, Leaving: true})
		ms.set(t, replica.Member{ID: 3, Leaving: true})
		time.Sleep(900*time.Millisecond - time.Since(began)%time.Second)
		ms.cutOff(1) // its changes are proposed, and not committed
		time.Sleep(150 * time.Millisecond)
		ms.all[0].HandOver(func(byte) bool { return true })
		synctest.Wait()
		ms.cutOff(2)
		time.Sleep(1500 * time.Millisecond)
		ms.cutOff(0)
		time.Sleep(time.Minute)
		if r := ms.all[0]; r.Leads() != replica.Groups || r.Moving() != 0 {
			t.Errorf("the last machine leads %d groups, and %d of them move", r.Leads(), r.Moving())
		}
	})
}

func TestAMachineThatIsBehindTakesNoNewMemberForRemoved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := new(machines)
		ms.startIdle(t)
		if !ms.all[2].Lacks(4) || ms.all[2].Lacks(2) {
			t.Error("it does not know the members")
		}
		ms.cutOff(3)
		ms.start(t, 4)
		if ms.all[2].Lacks(4) {
			t.Error("it takes the new one for removed")
		}
	})
}
