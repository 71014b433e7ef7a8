package disk

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
)

// A message for several sessions of a shard is written once there, as a body. The entries of the
// queues refer to the body by its number. The committer counts these references, only in memory.
// The batch that deletes the last entry also deletes the body. The order on the disk is the same,
// so an entry never outlives its body. After a start, the store counts the references to older
// bodies in the background, by reading all queues. Until that is done, it records each removed
// reference to an older body as a debt.
//
// Counters on the disk, which Pebble merges into the body, would need no counting after a start.
// But they are not possible yet: deletion by merging does not work in any version of Pebble so far
// (cockroachdb/pebble#6168).
type bodies struct {
	count map[store.Ref]int // references to each body, by its id; below zero: a debt
	// bodies up to these numbers, by shard, are older than the start and not counted yet; 0: all
	// are counted
	older [store.Shards]uint64
}

// add notes a new body that n entries refer to.
func (b *bodies) add(id store.Ref, n int) { b.count[id] = n }

// drop removes n references to a body and reports whether the body has none left.
func (b *bodies) drop(id store.Ref, n int) bool {
	left := b.count[id] - n
	if left == 0 && id.Number() > b.older[id.Shard()] {
		delete(b.count, id)
		return true
	}
	b.count[id] = left
	return false
}

// forget removes everything about a shard.
func (b *bodies) forget(shard byte) {
	b.older[shard] = 0
	for id := range b.count {
		if id.Shard() == shard {
			delete(b.count, id)
		}
	}
}

// dropBody removes n references to a body. It deletes the body when no reference is left.
func (m *machine) dropBody(b *pebble.Batch, id store.Ref, n int) error {
	if id == 0 || !m.bodies.drop(id, n) {
		return nil
	}
	return b.SingleDelete(refKey(m.scratch[0], kindBody, id), nil)
}

// dropEndedBody is dropBody for entries that were never sent, so that nobody has counted the size.
func (m *machine) dropEndedBody(b *pebble.Batch, id store.Ref, n int) error {
	if !m.bodies.drop(id, n) {
		return nil
	}
	key := refKey(m.scratch[0], kindBody, id)
	return errors.Join(m.noteDeletion(key), b.SingleDelete(key, nil))
}

// countBodies counts the references to the bodies that are older than then, the state at the start
// or after an import. all says which keys it reads; nil: those of all shards.
func (s *Store) countBodies(then *pebble.Snapshot, all *pebble.IterOptions) {
	defer func() { _ = then.Close() }()
	count, err := readReferences(then, all, s.stop)
	if errors.Is(err, errStopped) {
		return
	}
	s.fail(err)
	s.work.Put(work{apply: func(g *group) error {
		m := &s.machine
		if all == nil {
			clear(m.bodies.older[:])
		} else {
			m.bodies.older[all.LowerBound[0]] = 0
		}
		for id, n := range count {
			if n += m.bodies.count[id]; n > 0 {
				m.bodies.count[id] = n
				continue
			}
			delete(m.bodies.count, id)
			key := refKey(m.scratch[0], kindBody, id)
			if err := errors.Join(m.noteDeletion(key), g.batch.SingleDelete(key, nil)); err != nil {
				return err
			}
		}
		return nil
	}})
}

// readReferences returns the number of entries that refer to each body. The number is 0 for a body
// that no entry needs any more.
func readReferences(
	then *pebble.Snapshot, all *pebble.IterOptions, stop <-chan struct{},
) (map[store.Ref]int, error) {
	count := make(map[store.Ref]int)
	bodies, err := openCursor(then, kindBody, all)
	if err != nil {
		return nil, err
	}
	err = bodies.each(func(key, _ []byte) error {
		count[refOf(key)] = 0
		return stopped(stop)
	})
	if err != nil || len(count) == 0 {
		return count, err
	}
	entries, err := openCursor(then, kindEntry, all)
	if err != nil {
		return nil, err
	}
	return count, entries.each(func(key, value []byte) error {
		e, err := decodeEntry(refOf(key), ordinalOf(key), value, false)
		if err != nil {
			return damaged(key, err)
		}
		if e.body != 0 {
			count[e.body]++
		}
		return stopped(stop)
	})
}
