package disk

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
)

// lengths has in memory how much waits in each queue, so that a list of all sessions needs no read
// of the disk. The committer enters the queues that it changes. After the start the others are
// read in the background, as far as they have deliveries.
type lengths [store.Shards]struct {
	mu         sync.Mutex
	byRef      map[store.Ref]*length
	isComplete bool // A queue that byRef lacks is empty.
}

// length is a store.Waiting that any goroutine may read.
type length struct{ messages, bytes atomic.Int64 }

func (l *length) set(w store.Waiting) {
	l.messages.Store(int64(w.Messages))
	l.bytes.Store(w.Bytes)
}

// find returns how much waits in a queue. known is false if only the disk can tell.
func (ls *lengths) find(ref store.Ref) (w store.Waiting, known bool) {
	sh := &ls[ref.Shard()]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	l := sh.byRef[ref]
	if l == nil {
		return w, sh.isComplete
	}
	return store.Waiting{Messages: int(l.messages.Load()), Bytes: l.bytes.Load()}, true
}

// enter returns the length of a queue. If that is new, it begins with w.
func (ls *lengths) enter(ref store.Ref, w store.Waiting) *length {
	sh := &ls[ref.Shard()]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.byRef == nil {
		sh.byRef = make(map[store.Ref]*length)
	}
	l := sh.byRef[ref]
	if l == nil {
		l = new(length)
		l.set(w)
		sh.byRef[ref] = l
	}
	return l
}

// update is called by the committer after it has changed the totals of a session's queue.
func (ls *lengths) update(sess *session) {
	q := sess.queue
	w := waiting(q.sent, q.last)
	if q.length == nil {
		q.length = ls.enter(sess.ref, w)
	}
	q.length.set(w)
}

func (ls *lengths) remove(ref store.Ref) {
	sh := &ls[ref.Shard()]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	delete(sh.byRef, ref)
}

// forget is called when a shard is replaced.
func (ls *lengths) forget(shard byte) {
	sh := &ls[shard]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.byRef, sh.isComplete = nil, false
}

// read completes the lengths of a shard from the disk.
func (ls *lengths) read(db *pebble.DB, shard byte, stop <-chan struct{}) error {
	entries, err := newShardCursor(db, shard, kindEntry)
	if err != nil {
		return err
	}
	sent, err := newShardCursor(db, shard, kindProgress)
	if err != nil {
		return errors.Join(err, entries.close())
	}
	for err == nil && entries.valid && stopped(stop) == nil {
		err = ls.readQueue(entries, sent)
	}
	err = errors.Join(err, entries.close(), sent.close())
	sh := &ls[shard]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.isComplete = err == nil && !entries.valid
	return err
}

// readQueue enters the queue at whose first entry a cursor is, and moves on to the next queue. What
// it reads may be outdated, but then the committer has entered the queue already.
func (ls *lengths) readQueue(entries, progresses *cursor) error {
	ref := refOf(entries.it.Key())
	var sent progress
	err := progresses.of(ref, func(_, value []byte) (err error) {
		sent, err = decodeProgress(value)
		return err
	})
	if err != nil {
		return err
	}
	last, err := endOfQueue(entries.it, sent)
	if err != nil {
		return err
	}
	// A seek costs many steps, and most queues of a fleet have one entry.
	entries.next()
	if entries.valid && refOf(entries.it.Key()) == ref && entries.toLastOf(ref) {
		if last, err = endOfQueue(entries.it, sent); err != nil {
			return err
		}
		entries.next()
	}
	if err := errors.Join(entries.err, entries.it.Error()); err != nil {
		return err
	}
	ls.enter(ref, waiting(sent, last))
	return nil
}
