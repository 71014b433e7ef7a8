package disk

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
)

func TestTheLengthsOfQueuesAreInMemory(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := openLazy(t, fs)
	attached := make(chan store.Ref, 1)
	a := store.Attach{ClientID: "c", Keep: true, Expiry: store.ExpiryNever, Now: time.Now()}
	s.Attach(t.Context(), a, func(at store.Attached, _ error) { attached <- at.Ref })
	ref, m := <-attached, &store.Message{Topic: "a", QoS: 1}
	enqueue := func(tx *store.Tx) {
		tx.Enqueue(ref, store.Delivery{Message: m, QoS: 1}, store.Limit{})
	}
	expect := func(ref store.Ref, messages int) {
		t.Helper()
		<-s.counted
		want := store.Waiting{Messages: messages, Bytes: int64(messages) * m.Size()}
		if got, known := s.machine.lengths.find(ref); !known || got != want {
			t.Errorf("got %+v, known: %v; want %+v", got, known, want)
		}
	}
	for range 3 {
		commitNow(t, s, enqueue)
	}
	commitNow(t, s, func(tx *store.Tx) { tx.Settle(ref, 1) })
	expect(ref, 2)
	if err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	s = openLazy(t, fs.CrashClone(vfs.CrashCloneCfg{}))
	expect(ref, 2)
	expect(ref+1, 0)
	commitNow(t, s, enqueue)
	expect(ref, 3)
	commitNow(t, s, func(tx *store.Tx) { tx.Remove(ref) })
	expect(ref, 0)
}
