package disk

import (
	"cmp"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
)

// With a Replicator, its log makes a command durable. So the traffic of connected clients is only
// applied in memory, and a delivery that is settled soon never reaches the database (ADR 94).
//
// The database always has a shard as of one entry, from which the log continues after a crash: a
// batch that changes any key of a shard also has everything that the shard has cached.

const (
	writeBackEvery = time.Second
	maxCached      = 4 << 20 // bytes
	cachedCost     = 256     // bytes of a delivery, besides its message
)

// cache is what the database lacks of all shards. Only the committer changes it.
type cache struct {
	limit  int64 // of bytes; 0: nothing is cached
	bytes  int64
	shards [store.Shards]cachedShard
	// written back in the batch that is being filled
	written []byte
}

type cachedShard struct {
	stale   atomic.Bool // the database lacks something, or the batch with it
	queues  map[*session]*cachedQueue
	sources []uint64 // whose numbers have changed
	keys    map[string]cachedKey
	// valuePrefix is what the keys of all values that were ever cached have in common after their
	// head. It is nil if there were none. Readers of other values need not wait for the cache.
	valuePrefix atomic.Pointer[[]byte]
}

type cachedQueue struct {
	added   []entry  // in order
	settled []uint64 // ordinals that the database still has, in order
	sent    bool     // queue.sent has changed
}

// of returns the cached changes of a session, to add to them. It returns nil if changes must be
// written at once. sess may be nil.
func (c *cache) of(sess *session) *cachedQueue {
	if c.limit == 0 || sess == nil {
		return nil
	}
	sh := &c.shards[sess.ref.Shard()]
	q := sh.queues[sess]
	if q == nil && sess.attached {
		if sh.queues == nil {
			sh.queues = make(map[*session]*cachedQueue)
		}
		q = new(cachedQueue)
		sh.queues[sess] = q
	}
	return q
}

// add reports whether it has cached a new delivery.
func (c *cache) add(sess *session, e *entry) bool {
	q := c.of(sess)
	if q != nil {
		q.added = append(q.added, *e)
		c.bytes += cachedCost + e.message.Size()
	}
	return q != nil
}

// settle reports whether it has cached the end of a delivery.
func (c *cache) settle(sess *session, ordinal uint64) bool {
	q := c.of(sess)
	if q == nil {
		return false
	}
	i, found := q.search(ordinal)
	if !found {
		if i, found = slices.BinarySearch(q.settled, ordinal); !found {
			q.settled = slices.Insert(q.settled, i, ordinal)
		}
		return true
	}
	c.bytes -= cachedCost + q.added[i].message.Size()
	if i == 0 && len(q.added) > 4 { // a short one is moved, and so keeps its memory
		q.added[0], q.added = entry{}, q.added[1:]
	} else {
		q.added = slices.Delete(q.added, i, i+1)
	}
	return true
}

func (q *cachedQueue) search(ordinal uint64) (int, bool) {
	return sort.Find(len(q.added), func(i int) int {
		return cmp.Compare(ordinal, q.added[i].ordinal)
	})
}

// lookup finds an unsettled delivery in the cache. known is false if the database has the answer.
func (c *cache) lookup(sess *session, ordinal uint64, e *entry) (found, known bool) {
	q := c.of(sess)
	if q == nil {
		return false, false
	}
	if i, found := q.search(ordinal); found {
		*e = q.added[i]
		e.message = nil
		return true, true
	}
	_, known = slices.BinarySearch(q.settled, ordinal)
	return false, known
}

// source reports whether it has cached that the number of a source has changed.
func (c *cache) source(shard byte, source uint64) bool {
	if sh := &c.shards[shard]; c.limit > 0 && !slices.Contains(sh.sources, source) {
		sh.sources = append(sh.sources, source)
	}
	return c.limit > 0
}

// stored says that the database has the batch.
func (c *cache) stored() {
	for _, n := range c.written {
		c.shards[n].stale.Store(false)
	}
	c.written = c.written[:0]
}

// changeAll makes writeStates write everything that is cached.
func (m *machine) changeAll() {
	for n := range m.cache.shards {
		if m.cache.shards[n].stale.Load() {
			m.change(byte(n))
		}
	}
}

// writeBack moves what is cached of a shard into a batch, which must also get the shard's state.
func (m *machine) writeBack(b *pebble.Batch, n byte) (err error) {
	sh := &m.cache.shards[n]
	for sess := range sh.queues {
		err = cmp.Or(err, m.writeQueue(b, sess))
	}
	for _, source := range sh.sources {
		err = cmp.Or(err, m.writeSource(b, n, source))
	}
	sh.queues, sh.sources = nil, sh.sources[:0]
	return cmp.Or(err, m.writeKeys(b, sh))
}

// writeQueue is writeBack for one session.
func (m *machine) writeQueue(b *pebble.Batch, sess *session) (err error) {
	all := m.cache.shards[sess.ref.Shard()].queues
	q := all[sess]
	if q == nil {
		return nil
	}
	delete(all, sess)
	for i := range q.added {
		m.cache.bytes -= cachedCost + q.added[i].message.Size()
		err = cmp.Or(err, m.writeEntry(b, sess.ref, &q.added[i]))
	}
	for _, ordinal := range q.settled {
		err = cmp.Or(err, deleteEntry(b, sess.ref, ordinal, store.Sent))
	}
	if q.sent {
		err = cmp.Or(err, m.writeSent(b, sess))
	}
	return err
}

// refresh returns when the database has a shard as it was at the call.
func (s *Store) refresh(n byte) error {
	if !s.machine.cache.shards[n].stale.Load() {
		return nil
	}
	done := make(chan error, 1)
	if !s.work.Put(work{done: done, apply: func(*group) error {
		if s.machine.cache.shards[n].stale.Load() {
			s.machine.change(n)
		}
		return nil
	}}) {
		return store.ErrClosed
	}
	return <-done
}
