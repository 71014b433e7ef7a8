package disk_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// A filling stores one kind of data.
type filling struct {
	add    func(tx *store.Tx, n int, payload []byte)
	remove func(tx *store.Tx, count int)
}

// fillings has a constructor for each kind. Streams, queues and mailboxes are sessions here.
var fillings = map[string]func(*testing.T, *disk.Store) filling{
	"retained messages": func(*testing.T, *disk.Store) filling {
		retain := func(tx *store.Tx, n int, payload []byte) {
			tx.Retain(&store.Message{Topic: fmt.Sprint("a/", n), Payload: payload})
		}
		return filling{retain, func(tx *store.Tx, count int) {
			for n := range count {
				retain(tx, n, nil)
			}
		}}
	},
	"values": func(*testing.T, *disk.Store) filling {
		return filling{
			func(tx *store.Tx, n int, payload []byte) { _ = tx.Put("t", fmt.Sprint(n), payload) },
			func(tx *store.Tx, count int) {
				for n := range count {
					tx.Delete("t", fmt.Sprint(n))
				}
			},
		}
	},
	"deleted queues": func(t *testing.T, s *disk.Store) filling {
		refs := newSessions(t, s, "a", "b", "c")
		return filling{
			func(tx *store.Tx, n int, payload []byte) { enqueue(tx, payload, refs[n%len(refs)]) },
			func(tx *store.Tx, _ int) { removeAll(tx, refs) },
		}
	},
	"messages for several sessions": func(t *testing.T, s *disk.Store) filling {
		refs := newSessions(t, s, "a", sameShardAs("a"))
		return filling{
			func(tx *store.Tx, _ int, payload []byte) { enqueue(tx, payload, refs...) },
			func(tx *store.Tx, _ int) { removeAll(tx, refs) },
		}
	},
	"a purged queue": func(t *testing.T, s *disk.Store) filling {
		ref := newSessions(t, s, "a")[0]
		return filling{
			func(tx *store.Tx, _ int, payload []byte) { enqueue(tx, payload, ref) },
			func(tx *store.Tx, count int) {
				for n := range uint64(count) {
					tx.Settle(ref, n+1)
				}
			},
		}
	},
}

func sameShardAs(id string) string {
	for n := 0; ; n++ {
		other := fmt.Sprint(n)
		if store.ShardOf(store.Key(other, "")) == store.ShardOf(store.Key(id, "")) {
			return other
		}
	}
}

func newSessions(t *testing.T, s *disk.Store, ids ...string) (refs []store.Ref) {
	t.Helper()
	for _, id := range ids {
		done := make(chan store.Ref, 1)
		a := store.Attach{
			ClientID: id, Clean: true, Keep: true, Expiry: store.ExpiryNever, Now: time.Now(),
		}
		s.Attach(context.WithoutCancel(t.Context()), a, func(at store.Attached, err error) {
			if err != nil {
				t.Error(err)
			}
			done <- at.Ref
		})
		refs = append(refs, <-done)
	}
	return refs
}

func enqueue(tx *store.Tx, payload []byte, refs ...store.Ref) {
	m := &store.Message{Topic: "a", Payload: payload, QoS: 1}
	for _, ref := range refs {
		tx.Enqueue(ref, store.Delivery{Message: m, QoS: 1}, store.Limit{})
	}
}

func removeAll(tx *store.Tx, refs []store.Ref) {
	for _, ref := range refs {
		tx.Remove(ref)
	}
}

// addUntil adds data that cannot be compressed, and returns the number of items.
func (f filling) addUntil(t *testing.T, s *disk.Store, enough func(count int) bool) (count int) {
	t.Helper()
	for ; !enough(count); count++ {
		payload := make([]byte, fillingSize)
		_, _ = rand.Read(payload) // It never fails.
		committed(t, s, func(tx *store.Tx) { f.add(tx, count, payload) })
	}
	return count
}

const fillingSize = 40_000

func tableBytes(t *testing.T, fs vfs.FS) (bytes int64) {
	t.Helper()
	names, err := fs.List("store")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		info, err := fs.Stat(fs.PathJoin("store", name))
		if err == nil && strings.HasSuffix(name, ".sst") {
			bytes += info.Size()
		}
	}
	return bytes
}

// inSmallVolume runs a test with a store in virtual time.
func inSmallVolume(t *testing.T, test func(*testing.T, *disk.Store, vfs.FS)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		fs := smallFS{vfs.NewMem()}
		s := openWith(t, "store", disk.Options{FS: fs, Failed: func(err error) { t.Error(err) }})
		defer closed(t, s)
		startStore(t, s, store.Recovery{})
		test(t, s, fs)
	})
}

func TestAVolumeCanBeFilledAndEmptiedAgainAndAgain(t *testing.T) {
	t.Parallel()
	for kind, newFilling := range fillings {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			inSmallVolume(t, func(t *testing.T, s *disk.Store, fs vfs.FS) {
				for round := range 10 {
					f := newFilling(t, s)
					count := f.addUntil(t, s, func(int) bool { return s.Full() })
					before := s.Stats().BytesWritten
					committed(t, s, func(tx *store.Tx) { f.remove(tx, count) })
					<-time.After(30 * time.Second)
					left, written := tableBytes(t, fs), s.Stats().BytesWritten-before
					if s.Full() || left > smallSize/32 || written > smallSize {
						t.Fatalf("round %d, %d items: full is %v, the tables have %d bytes, and %d "+
							"were written", round, count, s.Full(), left, written)
					}
				}
			})
		})
	}
}

func TestAStoreThatIsNotFullGivesRoomBackBesideDataThatStays(t *testing.T) {
	t.Parallel()
	const count = 60
	for kind, newFilling := range fillings {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			inSmallVolume(t, func(t *testing.T, s *disk.Store, fs vfs.FS) {
				f, stays := newFilling(t, s), newSessions(t, s, "stays")[0]
				both := filling{add: func(tx *store.Tx, n int, payload []byte) {
					f.add(tx, n, payload)
					enqueue(tx, payload, stays)
				}}
				both.addUntil(t, s, func(n int) bool { return n == count })
				committed(t, s, func(tx *store.Tx) { f.remove(tx, count) })
				<-time.After(30 * time.Second)
				if left := tableBytes(t, fs); left > count*fillingSize*5/4 {
					t.Errorf("the tables have %d bytes for %d", left, count*fillingSize)
				}
				if w, err := s.Waiting(stays); err != nil || w.Messages != count {
					t.Errorf("%d messages have stayed: %v", w.Messages, err)
				}
			})
		})
	}
}

func TestWhatIsDeletedJustBeforeAStopGivesItsRoomBack(t *testing.T) {
	t.Parallel()
	const count = 60
	for kind, newFilling := range fillings {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				fs := smallFS{vfs.NewMem()}
				o := disk.Options{FS: fs, Failed: func(err error) { t.Error(err) }}
				s := openWith(t, "store", o)
				startStore(t, s, store.Recovery{})
				f := newFilling(t, s)
				f.addUntil(t, s, func(n int) bool { return n == count })
				committed(t, s, func(tx *store.Tx) { f.remove(tx, count) })
				synctest.Wait() // The cleaner has deleted the keys of the sessions.
				closed(t, s)

				s = openWith(t, "store", o)
				defer closed(t, s)
				startStore(t, s, store.Recovery{})
				<-time.After(30 * time.Second)
				if left := tableBytes(t, fs); left > count*fillingSize/8 {
					t.Errorf("the tables have %d bytes", left)
				}
			})
		})
	}
}
