package replica_test

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/store"
)

// A machine has votes in groups that it must fetch again. It is drained and cut off meanwhile.
func TestAMachineThatIsCopyingLearnsThatItHasLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var isBlocked atomic.Bool
		ms := &machines{}
		ms.adjust = func(o *replica.Options) {
			o.Fetch = func(
				ctx context.Context, from uint64, shard byte, latest bool,
			) (io.ReadCloser, error) {
				if isBlocked.Load() && o.ID == 3 {
					return nil, errors.New("it is cut off")
				}
				return ms.fetch(ctx, from, shard, latest)
			}
		}
		for id := range uint64(3) {
			ms.start(t, id+1)
		}
		ms.await(t, replica.Groups, 1, 2, 3)
		ms.cutOff(3)
		isBlocked.Store(true)
		time.Sleep(5 * time.Second)
		ms.overflowLogs(t, 1, 2)
		ms.cutOff(0)
		time.Sleep(5 * time.Second)
		if got := ms.all[2].Copies(); got == replica.Groups {
			t.Fatal("it fetches no group")
		}
		ms.cutOff(3)
		ms.set(t, replica.Member{ID: 3, Leaving: true})
		time.Sleep(10 * time.Second)
		ms.cutOff(0)
		ms.await(t, 0, 3)
	})
}

// putEverywhere makes a machine store a value in each group that it leads.
func (ms *machines) putEverywhere(t *testing.T, id uint64, data []byte) {
	t.Helper()
	for group := range byte(replica.Groups) {
		tx := &store.Tx{Wait: true, Done: func(error) {}}
		if err := tx.Put("table", store.KeyIn(group, "key"), data); err != nil {
			t.Fatal(err)
		}
		ms.stores[id-1].Commit(tx)
	}
}

// overflowLogs makes some machines trim the logs of the groups that they lead.
func (ms *machines) overflowLogs(t *testing.T, ids ...uint64) {
	t.Helper()
	for range 3 {
		for _, id := range ids {
			ms.putEverywhere(t, id, make([]byte, 4<<10))
		}
		time.Sleep(2 * time.Second)
	}
}
