package replica_test

import (
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/store"
)

func TestANewNodeIsCopyingUntilAnotherMayStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := &machines{}
		ms.start(t, 1)
		awaitTrue(t, "the founder is complete", func() bool { return !ms.all[0].Copying() })
		ms.start(t, 2)
		ms.await(t, replica.Groups, 2)
		ms.put(t, "k", []byte("v"))
		release := ms.holdFirst(store.ShardOf("k"))
		ms.start(t, 3)
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			if !ms.all[2].Copying() {
				t.Fatal("the node counts as complete without one of its shards")
			}
		}
		release()
		awaitTrue(t, "the copy is complete", func() bool { return !ms.all[2].Copying() })
		ms.lose(2)
		ms.put(t, "k", []byte("with the new node's vote"))
	})
}

// A snapshot brings the node up to the end of the log, so in an idle group no append follows.
func TestANodeThatCatchesUpBySnapshotsStopsCopying(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disks := []vfs.FS{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()}
		ms := &machines{}
		ms.adjust = func(o *replica.Options) {
			o.FS = disks[o.ID-1]
			o.CheckEvery = math.MaxInt // A check of the replicas would append an entry.
		}
		for id := range uint64(3) {
			ms.start(t, id+1)
		}
		ms.await(t, replica.Groups, 1, 2, 3)
		ms.stop(3)
		time.Sleep(5 * time.Second)
		ms.overflowLogs(t, 1, 2)
		ms.boot(t, 3)
		awaitTrue(t, "the node has caught up", func() bool { return !ms.all[2].Copying() })
		if copies := ms.all[2].Copies(); copies != replica.Groups {
			t.Errorf("the node has stopped copying with %d replicas", copies)
		}
	})
}

func TestADrainMakesNoOtherNodeCopying(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := &machines{}
		for id := range uint64(4) {
			ms.start(t, id+1)
		}
		anyCopying := func() bool {
			return slices.ContainsFunc(ms.all[:4], (*replica.Replica).Copying)
		}
		awaitTrue(t, "all have their replicas", func() bool { return !anyCopying() })
		ms.set(t, replica.Member{ID: 4, Leaving: true})
		awaitTrue(t, "the node is drained", func() bool {
			if anyCopying() {
				t.Fatal("a node is copying again")
			}
			return ms.all[3].Copies() == 0
		})
	})
}

func TestLeadersNameTheZonesThatTheyNeed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := &machines{
			member: replica.Member{Replicas: 3},
			zones:  map[uint64]string{1: "a", 2: "a", 3: "b", 4: "b", 5: "c"},
		}
		critical := func() (zones []string) {
			for _, r := range ms.all {
				if r != nil {
					zones = append(zones, r.CriticalZones()...)
				}
			}
			slices.Sort(zones)
			return slices.Compact(zones)
		}
		for id := range uint64(3) {
			ms.start(t, id+1)
		}
		ms.await(t, replica.Groups, 1, 2, 3)
		awaitTrue(t, "only a is critical", func() bool {
			return slices.Equal(critical(), []string{"a"})
		})
		ms.start(t, 4)
		ms.start(t, 5)
		ms.await(t, replica.Groups, 5)
		ms.await(t, replica.Groups/2, 1, 2, 3, 4)
		awaitTrue(t, "no zone is critical", func() bool { return len(critical()) == 0 })
		ms.lose(1, 2)
		ms.awaitHealth(t, replica.Health{Quorum: true, Replicas: 3, Short: replica.Groups}, 3, 4, 5)
		if got := critical(); !slices.Equal(got, []string{"b", "c"}) {
			t.Errorf("without zone a, the critical zones are %q", got)
		}
	})
}

func TestAnUnreachableNodeIsGivenNoSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var unreachable atomic.Bool
		unreachable.Store(true)
		ms := &machines{adjust: func(o *replica.Options) {
			o.Unreachable = func(id uint64) bool { return id == 2 && unreachable.Load() }
		}}
		ms.start(t, 1)
		ms.start(t, 2)
		ms.await(t, replica.Groups, 2)
		ms.all[0].Balance()
		time.Sleep(5 * time.Second)
		if leads := ms.all[1].Leads(); leads > 0 {
			t.Errorf("the node leads %d groups", leads)
		}
		unreachable.Store(false)
		awaitTrue(t, "it has half", func() bool { return ms.all[1].Leads() == replica.Groups/2 })
	})
}
