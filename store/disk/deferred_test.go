package disk_test

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// deferring is a store with one attached session, on the clock of a bubble.
type deferring struct {
	*disk.Store
	t    *testing.T
	fs   *vfs.MemFS
	ref  store.Ref
	done atomic.Int32 // The number of calls of settle that the store has finished.
}

func withDeferring(t *testing.T, test func(*testing.T, *deferring)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d := &deferring{t: t, fs: vfs.NewCrashableMem()}
		d.Store = open(t, d.fs)
		startStore(t, d, store.Recovery{})
		defer closed(t, d.Store)
		d.Attach(t.Context(), store.Attach{ClientID: "c", Keep: true, Expiry: store.ExpiryNever},
			func(at store.Attached, _ error) { d.ref = at.Ref })
		synctest.Wait()
		test(t, d)
	})
}

func (d *deferring) enqueue(qos byte) {
	committed(d.t, d, func(tx *store.Tx) {
		m := &store.Message{Topic: "t", Payload: []byte("m")}
		tx.Enqueue(d.ref, store.Delivery{Message: m, QoS: qos}, store.Limit{})
	})
}

func (d *deferring) settle(ordinal uint64) {
	tx := &store.Tx{Deferrable: true, Done: func(error) { d.done.Add(1) }}
	tx.Settle(d.ref, ordinal)
	d.Commit(tx)
	synctest.Wait()
}

func (d *deferring) wantDone(want int32, after string) {
	d.t.Helper()
	synctest.Wait()
	if got := d.done.Load(); got != want {
		d.t.Errorf("%d settles are done after %s, want %d", got, after, want)
	}
}

// queued returns how many deliveries Peek finds.
func (d *deferring) queued(s store.Store) int {
	d.t.Helper()
	found, err := s.Peek(d.ref, 0, make([]store.Delivery, 0, 10))
	if err != nil {
		d.t.Fatal(err)
	}
	return len(found)
}

func TestASettleRidesOnTheNextWrite(t *testing.T) {
	withDeferring(t, func(t *testing.T, d *deferring) {
		before := d.Stats().Syncs
		d.enqueue(1)
		d.settle(1)
		d.wantDone(0, "no other work")
		d.enqueue(0)
		d.wantDone(1, "the next message")
		if syncs := d.Stats().Syncs - before; syncs != 2 {
			t.Errorf("two messages took %d syncs", syncs)
		}
		d.settle(2)
		d.wantDone(2, "a message that must not be repeated")
	})
}

func TestADeferredSettleIsDurableWithinASecond(t *testing.T) {
	withDeferring(t, func(t *testing.T, d *deferring) {
		d.enqueue(1)
		d.enqueue(1)
		d.settle(1)
		time.Sleep(time.Second)
		d.wantDone(1, "a second")
		random := rand.New(rand.NewPCG(1, 2))
		restarted := open(t, d.fs.CrashClone(vfs.CrashCloneCfg{RNG: random}))
		startStore(t, restarted, store.Recovery{})
		defer closed(t, restarted)
		if got := d.queued(restarted); got != 1 {
			t.Errorf("after a power cut the queue has %d deliveries, want 1", got)
		}
	})
}

func TestReadersSeeADeferredSettle(t *testing.T) {
	withDeferring(t, func(t *testing.T, d *deferring) {
		d.enqueue(1)
		d.enqueue(1)
		d.settle(1)
		waiting, err := d.Waiting(d.ref)
		if err != nil || waiting.Messages != 1 {
			t.Errorf("Waiting returns %+v, %v", waiting, err)
		}
		if got := d.queued(d); got != 1 {
			t.Errorf("Peek finds %d deliveries, want 1", got)
		}
	})
}

func TestOnlySoManySettlesAreDeferred(t *testing.T) {
	withDeferring(t, func(_ *testing.T, d *deferring) {
		const limit = 64
		for range limit + 1 {
			d.enqueue(1)
		}
		for i := range uint64(limit) {
			d.settle(i + 1)
		}
		d.wantDone(0, "as many as may wait")
		d.settle(limit + 1)
		d.wantDone(limit+1, "one more")
	})
}
