package replica_test

import (
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/testkit/spooltest"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// commitLater writes a value, and returns the channel that gets the result.
func commitLater(t *testing.T, s *disk.Store, key, value string) <-chan error {
	t.Helper()
	done := make(chan error, 1)
	tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
	if err := tx.Put("t", key, []byte(value)); err != nil {
		t.Fatal(err)
	}
	s.Commit(tx)
	return done
}

// awaitTrue waits for a condition, for up to a minute of the bubble's time.
func awaitTrue(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for n := 0; !condition(); n++ {
		if n == 600 {
			t.Fatalf("waited in vain until %s", what)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func TestANodeLosesItsShardsWhileItsDiskHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hanging := spooltest.New()
		ms := &machines{adjust: func(o *replica.Options) {
			o.MaxLog, o.CheckEvery = 0, 0
			if o.ID == 1 {
				o.FS = hanging
			}
		}}
		for id := range uint64(3) {
			ms.start(t, id+1)
		}
		ms.await(t, replica.Groups, 1, 2, 3)
		node := ms.all[0]
		if err := <-commitLater(t, ms.stores[0], "key", "before"); err != nil {
			t.Fatal(err)
		}

		thaw := hanging.Hang()
		defer thaw()
		began := time.Now()
		err := <-commitLater(t, ms.stores[0], "key", "during")
		if !errors.Is(err, store.ErrNotOwner) || time.Since(began) > 3*time.Second {
			t.Errorf("the write ends after %v with %v", time.Since(began), err)
		}
		time.Sleep(100 * time.Millisecond)
		if node.Stalled() == nil || node.Leads() != 0 || node.Health().Quorum {
			t.Errorf("stalled by %v, with %d groups and %+v",
				node.Stalled(), node.Leads(), node.Health())
		}
		if len(node.Members()) != 3 || node.Copies() != replica.Groups {
			t.Errorf("the node reports %v and %d copies", node.Members(), node.Copies())
		}
		if _, err := node.Positions(false); err == nil {
			t.Error("the node offers its replicas for a recovery")
		}
		ms.put(t, "key", []byte("elsewhere"))

		thaw()
		ms.awaitHealth(t, replica.Health{Quorum: true, Replicas: 3, Spare: 1}, 1, 2, 3)
		awaitTrue(t, "the node leads again", func() bool { return node.Leads() > 0 })
		ms.expect(t, 1, "key", []byte("elsewhere"))
	})
}

func TestAnIdleNodeKeepsItsLeases(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := new(machines)
		ms.start(t, 1)
		ms.put(t, "key", []byte("value"))
		for range 150 {
			time.Sleep(100 * time.Millisecond)
			if leads := ms.all[0].Leads(); leads != replica.Groups {
				t.Fatalf("the node leads %d groups", leads)
			}
		}
	})
}

func TestOnlyAHigherEpochEndsALease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := new(machines)
		ms.start(t, 1)
		ms.put(t, "key", []byte("value"))
		node, shard := ms.all[0], store.ShardOf("key")
		node.Supersede(shard, 1)
		time.Sleep(250 * time.Millisecond)
		if err := <-commitLater(t, ms.stores[0], "key", "kept"); err != nil {
			t.Errorf("after an earlier epoch: %v", err)
		}
		node.Supersede(shard, math.MaxUint64)
		time.Sleep(250 * time.Millisecond)
		err := <-commitLater(t, ms.stores[0], "key", "refused")
		if !errors.Is(err, store.ErrNotOwner) || node.Leads() != replica.Groups-1 {
			t.Errorf("after a higher epoch: %v, with %d groups", err, node.Leads())
		}
		awaitTrue(t, "it is elected again", func() bool { return node.Leads() == replica.Groups })
	})
}

func TestANodeIsStalledWhileItsStoreFinishesNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := new(machines)
		ms.start(t, 1)
		ms.put(t, "key", []byte("before"))
		node, blocked := ms.all[0], make(chan struct{})
		ms.stores[0].Commit(&store.Tx{Done: func(error) { <-blocked }})
		time.Sleep(12 * time.Second)
		if node.Stalled() == nil || node.Leads() != 0 {
			t.Errorf("stalled by %v, with %d groups", node.Stalled(), node.Leads())
		}
		close(blocked)
		awaitTrue(t, "it leads again", func() bool { return node.Leads() == replica.Groups })
		ms.put(t, "key", []byte("after"))
	})
}

func TestALongerElectionTimeoutOutlastsAStall(t *testing.T) {
	t.Parallel()
	for electionTicks, keeps := range map[int]bool{10: false, 40: true} {
		synctest.Test(t, func(t *testing.T) {
			ms := &machines{adjust: func(o *replica.Options) {
				o.ElectionTicks, o.CheckEvery = electionTicks, 0
			}}
			ms.start(t, 1)
			ms.start(t, 2)
			ms.await(t, replica.Groups, 1, 2)
			before := ms.all[0].Leads()
			ms.cutOff(1)
			time.Sleep(3 * time.Second)
			if after := ms.all[0].Leads(); before == 0 || (after == before) != keeps {
				t.Errorf("%d ticks: %d groups before the stall, %d after it",
					electionTicks, before, after)
			}
		})
	}
}
