package disk_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
)

// owned is a replicated store with one attached session, on the clock of a bubble.
type owned struct {
	*onlyOwner
	t   *testing.T
	fs  *vfs.MemFS
	ref store.Ref
}

func withOwned(t *testing.T, test func(*testing.T, owned)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := newReplicated().(replicated)
		s := m.Open(t).(*onlyOwner)
		startStore(t, s, store.Recovery{})
		defer closed(t, s.Store)
		o := owned{onlyOwner: s, t: t, fs: m.fs}
		s.Attach(t.Context(), store.Attach{ClientID: "c", Keep: true, Expiry: 60},
			func(at store.Attached, _ error) { o.ref = at.Ref })
		synctest.Wait()
		test(t, o)
	})
}

func (o owned) enqueue(payload string, qos byte) {
	committed(o.t, o, func(tx *store.Tx) {
		m := &store.Message{Topic: "t", Payload: []byte(payload)}
		tx.Enqueue(o.ref, store.Delivery{Message: m, QoS: qos}, store.Limit{})
	})
}

func (o owned) settle(ordinal uint64) {
	tx := &store.Tx{Done: func(error) {}}
	tx.Settle(o.ref, ordinal)
	o.Commit(tx)
	synctest.Wait()
}

func (o owned) entries() int {
	o.log.mu.Lock()
	defer o.log.mu.Unlock()
	return len(o.log.entries[o.ref.Shard()])
}

// onDisk reports whether any file has a text.
func (o owned) onDisk(text string) bool {
	names, err := o.fs.List("store")
	if err := errors.Join(err, o.Sync()); err != nil {
		o.t.Fatal(err)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		return bytes.Contains(read(o.fs, "store/"+name), []byte(text))
	})
}

func TestADeliveryThatIsSettledSoonStaysOutOfTheDatabase(t *testing.T) {
	withOwned(t, func(t *testing.T, o owned) {
		o.enqueue("settled soon", 1)
		o.settle(1)
		o.enqueue("still waiting", 1)
		time.Sleep(2 * time.Second)
		settled, waiting := o.onDisk("settled soon"), o.onDisk("still waiting")
		if settled || !waiting {
			t.Errorf("on the disk: the settled message %v, the waiting one %v", settled, waiting)
		}
	})
}

func TestSettlesRideOnTheNextEntry(t *testing.T) {
	withOwned(t, func(t *testing.T, o owned) {
		last := o.entries()
		expect := func(want int, after string) {
			synctest.Wait()
			now := o.entries()
			if now-last != want {
				t.Errorf("%d entries after %s, want %d", now-last, after, want)
			}
			last = now
		}
		for i := range uint64(10) {
			o.enqueue("m", 1)
			o.settle(1 + i)
		}
		expect(10, "ten messages")
		time.Sleep(250 * time.Millisecond)
		expect(1, "a pause")
		o.enqueue("m", 0)
		o.settle(11)
		expect(2, "a message that must not be repeated")
		o.enqueue("m", 1)
		o.settle(12)
		_ = o.Settle()
		expect(2, "the step before a planned move")
	})
}

// retain commits a retained message, and a value with the same text beside it.
func (o owned) retain(payload string) {
	committed(o.t, o, func(tx *store.Tx) {
		tx.Retain(&store.Message{Topic: "t", Payload: []byte(payload)})
		if err := tx.Put("stamps", "t", []byte("beside "+payload)); err != nil {
			o.t.Fatal(err)
		}
	})
}

func TestARetainedMessageThatIsReplacedSoonStaysOutOfTheDatabase(t *testing.T) {
	withOwned(t, func(t *testing.T, o owned) {
		o.retain("replaced soon")
		o.retain("the last one")
		<-time.After(2 * time.Second)
		replaced, last := o.onDisk("replaced soon"), o.onDisk("beside the last one")
		if replaced || !last {
			t.Errorf("on the disk: the replaced message %v, the last one %v", replaced, last)
		}
	})
}

func TestACachedValueIsReadAndDoesNotUndoALaterChange(t *testing.T) {
	withOwned(t, func(t *testing.T, o owned) {
		o.retain("first")
		if data, _, err := o.Get("stamps", "t"); err != nil || string(data) != "beside first" {
			t.Errorf("the value is %q (%v)", data, err)
		}
		o.retain("cleared")
		committed(t, o, func(tx *store.Tx) {
			tx.Delete("stamps", "t")
			tx.Retain(&store.Message{Topic: "t"})
		})
		if data, found, err := o.Get("stamps", "t"); err != nil || found || o.onDisk("cleared") {
			t.Errorf("the message or its value %q is back (%v)", data, err)
		}
	})
}
