package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/store"
)

// put stores a value by way of the machine that owns its shard.
func (ms *machines) put(t *testing.T, key string, value []byte) {
	t.Helper()
	for n := range 400 {
		s := ms.stores[n%len(ms.stores)]
		if s == nil {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		done := make(chan error, 1)
		tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
		if err := tx.Put("t", key, value); err != nil {
			t.Fatal(err)
		}
		s.Commit(tx)
		if <-done == nil {
			return
		}
	}
	t.Fatal("no machine takes the value")
}

// holdFirst makes the next copy of a shard wait until the result is called.
func (ms *machines) holdFirst(shard byte) (release func()) {
	var held atomic.Bool
	released := make(chan struct{})
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.hold = func(ctx context.Context, n byte) {
		if n == shard && !held.Swap(true) {
			select {
			case <-released:
			case <-ctx.Done():
			}
		}
	}
	return func() { close(released) }
}

func (ms *machines) expect(t *testing.T, id uint64, key string, want []byte) {
	t.Helper()
	if got, _, err := ms.stores[id-1].Get("t", key); err != nil || !bytes.Equal(got, want) {
		t.Errorf("machine %d has %.20q, want %.20q: %v", id, got, want, err)
	}
}

func TestAMachineLeavesOnlyWhenAnotherHasItsData(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := &machines{}
		large := bytes.Repeat([]byte("large"), 20_000)
		ms.start(t, 1)
		ms.put(t, "k", large)
		release := ms.holdFirst(store.ShardOf("k"))
		ms.start(t, 2)
		ms.set(t, replica.Member{ID: 1, Leaving: true})
		time.Sleep(30 * time.Second)
		if ms.all[0].Copies() == 0 {
			t.Error("the only machine with the data has left")
		}
		release()
		ms.await(t, replica.Groups, 2)
		ms.await(t, 0, 1)
		ms.expect(t, 2, "k", large)

		// Then it drops its copy, and fetches it again if it comes back.
		time.Sleep(13 * time.Second)
		ms.expect(t, 1, "k", nil)
		ms.set(t, replica.Member{ID: 1})
		ms.await(t, replica.Groups, 1)
		ms.expect(t, 1, "k", large)
	})
}

// While a shard is on its way, the machine misses so much that it needs a newer one.
func TestASlowCopyReplacesNoNewerOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms, newer := new(machines), bytes.Repeat([]byte("new"), 5000)
		ms.start(t, 1)
		ms.start(t, 2)
		ms.await(t, replica.Groups, 1, 2)
		ms.put(t, "k", []byte("old"))
		release := ms.holdFirst(store.ShardOf("k"))
		ms.start(t, 3)
		time.Sleep(5 * time.Second)
		ms.cutOff(3)
		ms.put(t, "k", newer)
		time.Sleep(5 * time.Second)
		ms.cutOff(0)
		time.Sleep(5 * time.Second)
		release()
		time.Sleep(5 * time.Second)
		ms.await(t, replica.Groups, 3)
		ms.expect(t, 3, "k", newer)
	})
}

func TestCopiesThatDifferAreNoticed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := new(machines)
		ms.start(t, 1)
		ms.start(t, 2)
		ms.await(t, replica.Groups, 1, 2)
		var earlier [store.Shards]bytes.Buffer
		var err error
		for n := range earlier {
			err = errors.Join(err, ms.stores[1].Export(&earlier[n], byte(n)))
		}
		for n := range 1000 {
			ms.put(t, fmt.Sprint(n), []byte("v"))
		}
		time.Sleep(2050 * time.Millisecond)
		if n := ms.all[0].Differences(); n != 0 {
			t.Errorf("%d differences between equal copies", n)
		}
		for n := range earlier { // the second machine forgets the values
			err = errors.Join(err, ms.stores[1].Import(&earlier[n], byte(n)))
		}
		time.Sleep(5 * time.Second)
		if err != nil || ms.all[0].Differences() == 0 || ms.all[1].Differences() == 0 {
			t.Errorf("a machine has not noticed it: %v", err)
		}
	})
}

func TestAnExportWaitsForTheStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		exported := make(chan error, 1)
		ms := &machines{opened: func(r *replica.Replica) {
			go func() { exported <- r.Export(io.Discard, 0, false) }()
			synctest.Wait()
		}}
		ms.start(t, 1)
		if err := <-exported; err != nil {
			t.Error(err)
		}
	})
}
