package disk

import (
	"strconv"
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

func TestTheLengthsOfManyQueuesInAShardAreReadAtTheStart(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := openLazy(t, fs)
	m, waits := &store.Message{Topic: "a", QoS: 1}, map[store.Ref]int{}
	for i := 0; len(waits) < 16; i++ {
		a := store.Attach{ClientID: strconv.Itoa(i), Keep: true, Expiry: store.ExpiryNever}
		if store.ShardOf(store.Key(a.ClientID, "")) != 0 {
			continue
		}
		attached := make(chan store.Ref, 1)
		s.Attach(t.Context(), a, func(at store.Attached, _ error) { attached <- at.Ref })
		ref, queued := <-attached, len(waits)/4
		sent := min(len(waits)%4, queued)
		commitNow(t, s, func(tx *store.Tx) {
			for range queued {
				tx.Enqueue(ref, store.Delivery{Message: m, QoS: 1}, store.Limit{})
			}
		})
		if sent > 0 {
			commitNow(t, s, func(tx *store.Tx) { tx.SetSent(ref, uint64(sent)) })
		}
		waits[ref] = queued - sent
	}
	if err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	s = openLazy(t, fs.CrashClone(vfs.CrashCloneCfg{}))
	<-s.counted
	for ref, messages := range waits {
		want := store.Waiting{Messages: messages, Bytes: int64(messages) * m.Size()}
		if got, known := s.machine.lengths.find(ref); !known || got != want {
			t.Errorf("session %d: got %+v, known: %v; want %+v", ref, got, known, want)
		}
	}
}
