package disk

import (
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

func seconds(n uint32) time.Duration { return time.Duration(n) * time.Second }

// cleanKeys is the largest number of keys that the cleaner deletes in one batch.
func cleanKeys() int { return sizes.Choose("cleaned keys", 512, 1) }

// wakeCleaner makes the cleaner look for keys of ended sessions.
func (s *Store) wakeCleaner() {
	select {
	case s.garbage <- struct{}{}:
	default:
	}
}

// clean deletes the keys that ended sessions have left, in small steps. It needs no sync: if a step
// is lost, the cleaner does it again.
func (s *Store) clean() {
	for {
		select {
		case <-s.garbage:
		case <-s.stop:
			return
		}
		var all []remains
		err := each(s.db, kindGarbage, func(key, value []byte) error {
			r := remains{ref: refOf(key)}
			if len(value) > 0 { // older versions wrote no value
				d := wire.Decoder{P: value}
				if r.uncertain = d.Uint(); d.Bad {
					return wire.ErrMalformed
				}
			}
			all = append(all, r)
			return nil
		})
		for _, r := range all {
			if err == nil {
				err = s.cleanSession(&r)
			}
		}
		if errors.Is(err, errStopped) {
			return
		}
		if err != nil {
			s.fail(err)
			return
		}
	}
}

// errStopped means that the store is being closed.
var errStopped = errors.New("stopped")

// stopped returns errStopped if a channel is closed. A nil channel never is.
func stopped(stop <-chan struct{}) error {
	select {
	case <-stop:
		return errStopped
	default:
		return nil
	}
}

// remains describes what an ended session has left on the disk.
type remains struct {
	ref       store.Ref
	uncertain uint64 // as in session
	sent      uint64
	// deliveries of shared subscriptions that were found, but not handed over yet
	orphans []store.Delivery
	bytes   int64 // of their messages
	// deliveries up to this ordinal stay until the owner of the shard has handed them over; 0: none
	kept uint64
}

// cleanSession deletes everything that one session has left.
func (s *Store) cleanSession(r *remains) error {
	v, err := get(s.db, refKey(nil, kindProgress, r.ref))
	if err != nil {
		return err
	}
	if v != nil {
		p, err := decodeProgress(v)
		if err != nil {
			return damaged(refKey(nil, kindProgress, r.ref), err)
		}
		r.sent = p.ordinal
	}
	for _, kind := range ofSession {
		for {
			done, err := s.cleanSome(kind, r)
			if err == nil {
				err = s.handOver(r)
			}
			if err != nil {
				return err
			}
			if done {
				break
			}
		}
		if r.kept > 0 {
			return nil
		}
	}
	return s.db.Delete(refKey(nil, kindGarbage, r.ref), pebble.NoSync)
}

// handOver gives the orphans to Recovery.Orphaned. It waits until the broker has committed them for
// other sessions.
func (s *Store) handOver(r *remains) error {
	if len(r.orphans) == 0 {
		return nil
	}
	ds := r.orphans
	r.orphans, r.bytes = nil, 0
	given := make(chan struct{})
	s.recovery.Orphaned(r.ref, ds, func() { close(given) })
	select {
	case <-given:
	case <-s.stop:
		return errStopped
	}
	committed := make(chan error, 1) // gets the result when everything committed before is done
	tx := &store.Tx{Done: func(err error) { committed <- err }}
	tx.Unsend(r.ref.Shard(), 0) // there is no such parcel
	s.Commit(tx)
	switch err := <-committed; {
	case errors.Is(err, store.ErrNotOwner): // another process continues
		r.kept = ds[len(ds)-1].Ordinal
		return nil
	case errors.Is(err, store.ErrClosed):
		return errStopped
	default:
		return err
	}
}

// handsOver reports whether this process gives the orphans of a shard to the broker.
func (s *Store) handsOver(shard byte) bool {
	return s.o.Replicator == nil || s.opened[shard].Load()
}

// orphan adds an entry of a shared subscription to the orphans.
func (s *Store) orphan(r *remains, ordinal uint64, value []byte) error {
	e, err := decodeEntry(r.ref, ordinal, value, true)
	if err != nil {
		return err
	}
	if e.body != 0 {
		if e.message, err = readBody(s.db, e.body); err != nil {
			return err
		}
	}
	if e.ordinal <= r.sent {
		e.state = store.Sent
	}
	w := window{uncertain: r.uncertain}
	r.orphans = append(r.orphans, w.delivery(&e))
	r.bytes += e.message.Size()
	return nil
}

// from returns the first key of a kind that can be deleted.
func (r *remains) from(kind byte) []byte {
	if kind == kindEntry {
		return entryKey(nil, kind, r.ref, r.kept+1)
	}
	return refKey(nil, kind, r.ref)
}

// cleanSome deletes some keys of a kind, except those of orphans.
func (s *Store) cleanSome(kind byte, r *remains) (done bool, err error) {
	if err := stopped(s.stop); err != nil {
		return false, err
	}
	s.cleaning.Lock()
	defer s.cleaning.Unlock()
	it, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: r.from(kind), UpperBound: refKey(nil, kind, r.ref+1),
	})
	if err != nil {
		return false, err
	}
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = closeErr
		}
	}()
	b := s.db.NewBatch()
	shared := make(map[store.Ref]int)
	more, deleted := it.First(), 0
	for n := 0; more && n < cleanKeys() && r.bytes < windowBytes(); n++ {
		if kind != kindEntry {
			err = b.Delete(it.Key(), nil)
		} else {
			err = s.cleanEntry(b, r, it, shared)
		}
		if err != nil {
			return false, err
		}
		deleted += len(it.Key()) + len(it.Value())
		more = it.Next()
	}
	if err := s.db.Apply(b, pebble.NoSync); err != nil {
		return false, err
	}
	s.machine.shrunk.deleted(r.ref.Shard(), int64(deleted))
	if len(shared) > 0 { // only now, because a body must be deleted after its last entry
		s.work.Put(work{apply: func(g *group) error {
			for id, n := range shared {
				if err := s.machine.dropEndedBody(g.batch, id, n); err != nil {
					return err
				}
			}
			return nil
		}})
	}
	return !more, nil
}

// cleanEntry deletes an entry and counts its reference to a body. If the entry came by a shared
// subscription, it becomes an orphan instead.
func (s *Store) cleanEntry(
	b *pebble.Batch, r *remains, it *pebble.Iterator, shared map[store.Ref]int,
) error {
	e, err := decodeEntry(r.ref, ordinalOf(it.Key()), it.Value(), false)
	if err != nil {
		return damaged(it.Key(), err)
	}
	switch {
	case e.group == "" || s.recovery.Orphaned == nil:
	case s.handsOver(r.ref.Shard()):
		return s.orphan(r, e.ordinal, it.Value())
	default:
		r.kept = e.ordinal
		return nil
	}
	if e.body != 0 {
		shared[e.body]++
	}
	return deleteEntry(b, r.ref, e.ordinal, e.state)
}
