package disk_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// The same commands must give the same keys and values, however they are grouped, and whether the
// process ends in between or not. Only then can several machines have the same shard.
func TestTheSameCommandsGiveTheSameStore(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		calm, hasty := newScribe(t), newScribe(t)
		one, two := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 1))
		for round := range testenv.Sample(60, 300) {
			calm.write(one)
			calm.await()
			hasty.write(two)
			if round%50 == 49 {
				calm.disconnect()
				hasty.disconnect()
				hasty.reopen()
				for _, w := range []*scribe{calm, hasty} {
					w.connect()
					w.see()
				}
			}
		}
		calm.disconnect()
		hasty.disconnect()
		got, want := hasty.content(), calm.content()
		if len(want) < 200 {
			t.Fatalf("only %d keys", len(want))
		}
		for key, value := range want {
			if got[key] != value {
				t.Errorf("seed %d: key %q has %q, and in the other store %q", seed, key, got[key], value)
			}
		}
		if len(got) != len(want) {
			t.Errorf("seed %d: %d keys, and in the other store %d", seed, len(got), len(want))
		}
	}
}

// scribe writes random commands into a store.
type scribe struct {
	t       *testing.T
	dir     string
	s       *disk.Store
	refs    []store.Ref
	queues  map[store.Ref]*queue
	pending []chan error
}

// queue has the ordinals of the newest delivery, and of the newest one that a client could have
// got. The next one is the first that is not settled.
type queue struct {
	newest, seen, next uint64
	released           bool // PUBREC has come for the next one
}

// see lets the clients get everything that was committed.
func (w *scribe) see() {
	for _, q := range w.queues {
		q.seen = q.newest
	}
}

const scribeSessions = 30

func newScribe(t *testing.T) *scribe {
	t.Helper()
	w := &scribe{
		t: t, dir: filepath.Join(t.TempDir(), "store"), queues: make(map[store.Ref]*queue),
	}
	w.open()
	w.connect()
	return w
}

// connect connects all clients.
func (w *scribe) connect() {
	w.t.Helper()
	w.refs = nil
	for i := range scribeSessions {
		done := make(chan store.Attached, 1)
		w.s.Attach(w.t.Context(), store.Attach{
			ClientID: fmt.Sprint(i), Keep: true, Expiry: store.ExpiryNever, Now: time.Unix(1, 0),
		}, func(a store.Attached, err error) {
			if err != nil {
				w.t.Error(err)
			}
			done <- a
		})
		ref := (<-done).Ref
		if w.refs = append(w.refs, ref); w.queues[ref] == nil {
			w.queues[ref] = &queue{next: 1}
		}
	}
}

// disconnect ends all connections. A client that is connected at the end of a process is another
// matter: then the store notes that it may have got more.
func (w *scribe) disconnect() {
	w.t.Helper()
	tx := w.tx()
	for _, ref := range w.refs {
		tx.Detach(ref, time.Unix(2, 0), store.ExpiryNever, time.Time{})
	}
	w.s.Commit(tx)
	w.await()
}

func (w *scribe) open() {
	w.t.Helper()
	w.s = openWith(w.t, w.dir, disk.Options{})
	startStore(w.t, w.s, store.Recovery{Now: time.Unix(3, 0)})
}

func (w *scribe) reopen() {
	w.t.Helper()
	closed(w.t, w.s)
	w.open()
}

func (w *scribe) tx() *store.Tx {
	done := make(chan error, 1)
	w.pending = append(w.pending, done)
	return &store.Tx{Wait: true, Done: func(err error) { done <- err }}
}

func (w *scribe) await() {
	w.t.Helper()
	for _, done := range w.pending {
		if err := <-done; err != nil {
			w.t.Fatal(err)
		}
	}
	w.pending = nil
}

// write commits a transaction with random commands.
func (w *scribe) write(r *rand.Rand) {
	tx := w.tx()
	m := &store.Message{
		Topic: fmt.Sprint("t/", r.IntN(20)), Payload: fmt.Appendf(nil, "%x", r.Uint64()), QoS: 2,
	}
	for range 1 + r.IntN(8) {
		ref := w.refs[r.IntN(len(w.refs))]
		w.queues[ref].newest++
		tx.Enqueue(ref, store.Delivery{Message: m, QoS: 2}, store.Limit{})
	}
	ref := w.refs[r.IntN(len(w.refs))]
	q := w.queues[ref]
	switch command := r.IntN(9); {
	case command < 4 && q.next > q.seen: // the client has nothing to answer
	case command < 2:
		tx.Settle(ref, q.next)
		q.next, q.released = q.next+1, false
	case command == 2:
		tx.SetSent(ref, q.next)
	case command == 3 && !q.released:
		tx.SetSent(ref, q.next)
		tx.SetReleased(ref, q.next)
		q.released = true
	case command == 4:
		tx.Receive(ref, uint16(1+r.IntN(9)), r.Uint64())
	case command == 5:
		tx.Release(ref, uint16(1+r.IntN(9)))
	case command == 6:
		tx.Subscribe(ref, store.Subscription{Filter: m.Topic, Options: byte(r.IntN(3))})
	case command == 7:
		tx.Unsubscribe(ref, m.Topic)
	case command == 8:
		tx.Retain(m)
		if err := tx.Put("table", m.Topic, m.Payload); err != nil {
			w.t.Error(err)
		}
	}
	w.s.Commit(tx)
}

// content closes the store, and returns its keys with their values. It leaves out the messages that
// several queues share: after a restart, the store deletes those that nobody needs in the
// background. It also leaves out how often the store was started.
func (w *scribe) content() map[string]string {
	w.t.Helper()
	closed(w.t, w.s)
	db, err := pebble.Open(w.dir, &pebble.Options{FS: vfs.Default, ReadOnly: true})
	if err != nil {
		w.t.Fatal(err)
	}
	it, err := db.NewIter(nil)
	if err != nil {
		w.t.Fatal(err)
	}
	all := make(map[string]string)
	for ok := it.First(); ok; ok = it.Next() {
		if string(it.Key()) == "F" { // the format, for the first release
			continue
		}
		switch value := it.Value(); it.Key()[1] {
		case 'B':
		case 'N':
			_, n := binary.Uvarint(value) // the counter; the epoch follows
			all[string(it.Key())] = string(value[:n])
		default:
			all[string(it.Key())] = string(value)
		}
	}
	if err := errors.Join(it.Close(), db.Close()); err != nil {
		w.t.Fatal(err)
	}
	return all
}
