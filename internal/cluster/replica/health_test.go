package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// awaitHealth waits until machines see the groups as wanted.
func (ms *machines) awaitHealth(t *testing.T, want replica.Health, ids ...uint64) {
	t.Helper()
	for _, id := range ids {
		for n := 0; ms.all[id-1].Health() != want; n++ {
			if n == 600 {
				t.Fatalf("machine %d sees %+v, want %+v", id, ms.all[id-1].Health(), want)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// five starts five machines.
func five(t *testing.T, replicas int) *machines {
	t.Helper()
	ms := &machines{member: replica.Member{Grows: true, Replicas: replicas}}
	for id := range uint64(5) {
		ms.start(t, id+1)
	}
	return ms
}

func TestFiveMachinesOutliveTwo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := five(t, 0)
		ms.awaitHealth(t, replica.Health{Quorum: true, Replicas: 5, Spare: 2}, 1, 2, 3, 4, 5)
		ms.lose(4, 5)
		last := replica.Health{Quorum: true, Replicas: 5, Short: replica.Groups}
		ms.awaitHealth(t, last, 1, 2, 3)
		ms.put(t, "k", []byte("v"))

		// With three copies, some groups should be on both lost machines. They stay where they are.
		fewer := ms.member
		fewer.ID, fewer.Replicas = 1, 3
		ms.set(t, fewer)
		time.Sleep(8 * time.Second)
		if h := ms.all[0].Health(); h.Leaderless > 0 || h.Replicas != 3 {
			t.Errorf("after the change: %+v", h)
		}

		ms.lose(2, 3)
		ms.awaitHealth(t, replica.Health{Replicas: 3, Leaderless: replica.Groups}, 1)
	})
}

func TestGroupsLackAQuorumAlsoAfterTheLostAreRemoved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := five(t, 3)
		ms.awaitHealth(t, replica.Health{Quorum: true, Replicas: 3, Spare: 1}, 1, 2, 3, 4, 5)
		for ms.all[0].Copies() > replica.Groups*3/5+1 {
			time.Sleep(100 * time.Millisecond)
		}
		ms.lose(4, 5)
		for len(ms.all[0].Members()) > 3 {
			_, _ = ms.all[0].Remove(4), ms.all[0].Remove(5)
			time.Sleep(time.Second)
		}
		time.Sleep(8 * time.Second)
		for _, r := range ms.all[:3] {
			if h := r.Health(); !h.Quorum || h.Leaderless == 0 || h.Spare > 0 {
				t.Errorf("a machine sees %+v", h)
			}
		}
	})
}
