package disk

import (
	"crypto/sha256"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// Hash returns a hash of what a shard has, and the index of the last entry that it has applied. If
// two processes have applied the same entries, both hashes are equal. What the cleaner has not
// deleted yet does not count, and a message counts in each queue that it is in.
func (s *Store) Hash(n byte) (sum [sha256.Size]byte, index uint64, err error) {
	return s.HashLater(n)()
}

// HashLater is Hash for the shard as it is after the entries that Apply has got until now. It does
// not wait. The caller must call the result, once, before the store is closed.
func (s *Store) HashLater(n byte) func() (sum [sha256.Size]byte, index uint64, err error) {
	var then *pebble.Snapshot
	taken := s.between(func(*group) error {
		then = s.db.NewSnapshot()
		return nil
	})
	return func() (sum [sha256.Size]byte, index uint64, err error) {
		if err = <-taken; err == nil {
			sum, index, err = s.hash(then, n)
		}
		if then != nil {
			err = errors.Join(err, then.Close())
		}
		return sum, index, err
	}
}

func (s *Store) hash(then *pebble.Snapshot, n byte) (sum [sha256.Size]byte, _ uint64, _ error) {
	if err := s.reading(); err != nil {
		return sum, 0, err
	}
	defer s.inUse.RUnlock()
	st, err := readState(then, n)
	if err != nil {
		return sum, 0, err
	}
	alive := make(map[store.Ref]bool)
	err = eachOf(then, n, kindSession, func(key, _ []byte) error {
		alive[refOf(key)] = true
		return stopped(s.stop)
	})
	if err != nil {
		return sum, 0, err
	}
	it, err := then.NewIter(wholeShard(n))
	if err != nil {
		return sum, 0, err
	}
	h := sha256.New()
	var record []byte
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		key, value := it.Key(), it.Value()
		switch kind := key[1]; kind {
		case kindBody, kindGarbage:
			continue
		case kindSubscription, kindReceived, kindProgress, kindReleased:
			if !alive[refOf(key)] {
				continue
			}
		case kindState: // the index may be that of a later entry, which was for another shard
			same := st
			same.index = 0
			value = same.append(nil)
		case kindEntry:
			if value, err = whole(then, key, value); err != nil {
				break
			}
			// only a delivery of a shared subscription outlives its session
			if !alive[refOf(key)] && value[0]&flagGroup == 0 {
				continue
			}
		}
		record = wire.AppendText(wire.AppendText(record[:0], key), value)
		_, _ = h.Write(record)
		if err == nil {
			err = stopped(s.stop)
		}
	}
	h.Sum(sum[:0])
	return sum, st.index, errors.Join(err, it.Close())
}

// whole returns the value of an entry as if it had the message itself.
func whole(from pebble.Reader, key, value []byte) ([]byte, error) {
	e, err := decodeEntry(refOf(key), ordinalOf(key), value, true)
	if err == nil && e.body != 0 {
		if e.message, err = readBody(from, e.body); err == nil {
			e.body = 0
		}
	}
	if err != nil {
		return nil, damaged(key, err)
	}
	return appendEntry(nil, &e), nil
}
