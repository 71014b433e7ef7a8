package disk

import (
	"errors"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

func seconds(n uint32) time.Duration { return time.Duration(n) * time.Second }

// cleanKeys is the largest number of keys that the cleaner deletes in one batch.
func cleanKeys() int { return sizes.Choose("cleaned keys", 512, 1) }

// cleaner deletes the keys that ended sessions have left. Their deliveries of shared subscriptions
// are orphans, which it gives to the broker for other sessions.
type cleaner struct {
	db     *pebble.DB
	stop   <-chan struct{}
	shrunk *shrinkage
	fail   func(error)
	commit func(*store.Tx)
	// dropBodies gets the number of deleted entries that have referred to each body.
	dropBodies func(references map[store.Ref]int)
	// handsOver reports whether the orphans of a shard are for this process, and not another one.
	handsOver func(shard byte) bool
	// orphaned is store.Recovery.Orphaned. If it is nil, orphans are deleted like other entries.
	orphaned func(from store.Ref, orphans []store.Delivery, done func())

	due chan struct{} // It has a value when an ended session may have left keys.
	mu  sync.Mutex    // It is held for each step. Whoever replaces a shard holds it, too.
}

// wake makes the cleaner look for keys of ended sessions.
func (c *cleaner) wake() {
	select {
	case c.due <- struct{}{}:
	default:
	}
}

// run deletes the keys that ended sessions have left, in small steps. It needs no sync: if a step
// is lost, the cleaner does it again.
func (c *cleaner) run() {
	for {
		select {
		case <-c.due:
		case <-c.stop:
			return
		}
		all, err := c.findRemains()
		for _, r := range all {
			if err == nil {
				err = c.cleanSession(&r)
			}
		}
		if errors.Is(err, errStopped) {
			return
		}
		if err != nil {
			c.fail(err)
			return
		}
	}
}

// findRemains returns the ended sessions that still have keys.
func (c *cleaner) findRemains() (all []remains, _ error) {
	garbage, err := openCursor(c.db, kindGarbage, inKind(kindGarbage))
	if err != nil {
		return nil, err
	}
	err = garbage.each(func(key, value []byte) error {
		r := remains{ref: refOf(key)}
		if len(value) > 0 { // Older versions wrote no value.
			d := wire.Decoder{P: value}
			r.uncertain = d.Uint()
			if d.Bad {
				return wire.ErrMalformed
			}
		}
		all = append(all, r)
		return nil
	})
	return all, err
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
func (c *cleaner) cleanSession(r *remains) error {
	v, err := get(c.db, refKey(nil, kindProgress, r.ref))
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
			done, err := c.cleanSome(kind, r)
			if err == nil {
				err = c.handOver(r)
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
	return c.db.Delete(refKey(nil, kindGarbage, r.ref), pebble.NoSync)
}

// handOver gives the orphans to Recovery.Orphaned. It waits until the broker has committed them for
// other sessions.
func (c *cleaner) handOver(r *remains) error {
	if len(r.orphans) == 0 {
		return nil
	}
	ds := r.orphans
	r.orphans, r.bytes = nil, 0
	given := make(chan struct{})
	c.orphaned(r.ref, ds, func() { close(given) })
	select {
	case <-given:
	case <-c.stop:
		return errStopped
	}
	committed := make(chan error, 1) // gets the result when everything committed before is done
	tx := &store.Tx{Done: func(err error) { committed <- err }}
	tx.Unsend(r.ref.Shard(), 0) // there is no such parcel
	c.commit(tx)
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

// orphan adds an entry of a shared subscription to the orphans.
func (c *cleaner) orphan(r *remains, ordinal uint64, value []byte) error {
	e, err := decodeEntry(r.ref, ordinal, value, true)
	if err != nil {
		return err
	}
	if e.body != 0 {
		if e.message, err = readBody(c.db, e.body); err != nil {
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
func (c *cleaner) cleanSome(kind byte, r *remains) (done bool, err error) {
	if err := stopped(c.stop); err != nil {
		return false, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	it, err := c.db.NewIter(inSession(r.from(kind), refKey(nil, kind, r.ref+1)))
	if err != nil {
		return false, err
	}
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = closeErr
		}
	}()
	b := c.db.NewBatch()
	shared := make(map[store.Ref]int)
	more, deleted := it.First(), 0
	for n := 0; more && n < cleanKeys() && r.bytes < windowBytes(); n++ {
		if kind != kindEntry {
			err = b.Delete(it.Key(), nil)
		} else {
			err = c.cleanEntry(b, r, it, shared)
		}
		if err != nil {
			return false, err
		}
		deleted += len(it.Key()) + len(it.Value())
		more = it.Next()
	}
	if err := c.db.Apply(b, pebble.NoSync); err != nil {
		return false, err
	}
	c.shrunk.deleted(r.ref.Shard(), int64(deleted))
	if len(shared) > 0 { // only now, because a body must be deleted after its last entry
		c.dropBodies(shared)
	}
	return !more, nil
}

// cleanEntry deletes an entry and counts its reference to a body. If the entry came by a shared
// subscription, it becomes an orphan instead.
func (c *cleaner) cleanEntry(
	b *pebble.Batch, r *remains, it *pebble.Iterator, shared map[store.Ref]int,
) error {
	e, err := decodeEntry(r.ref, ordinalOf(it.Key()), it.Value(), false)
	if err != nil {
		return damaged(it.Key(), err)
	}
	switch {
	case e.group == "" || c.orphaned == nil:
	case c.handsOver(r.ref.Shard()):
		return c.orphan(r, e.ordinal, it.Value())
	default:
		r.kept = e.ordinal
		return nil
	}
	if e.body != 0 {
		shared[e.body]++
	}
	return deleteEntry(b, r.ref, e.ordinal, e.state)
}

// handsOver reports whether this process gives the orphans of a shard to the broker.
func (s *Store) handsOver(shard byte) bool {
	return s.o.Replicator == nil || s.opened[shard].Load()
}

// dropEndedBodies has the committer remove so many references to each body, and delete the bodies
// that have none left.
func (s *Store) dropEndedBodies(references map[store.Ref]int) {
	s.work.Put(work{apply: func(g *group) error {
		for id, n := range references {
			if err := s.machine.dropEndedBody(g.batch, id, n); err != nil {
				return err
			}
		}
		return nil
	}})
}
