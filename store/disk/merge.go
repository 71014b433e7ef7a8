package disk

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
)

// inOrder calls fn for the keys of a kind from all shards together, in the order of what comes
// after the shard and the kind. fn gets only this part of the key. The keys begin with prefix, and
// come after or at start.
//
// One iterator serves all shards. An iterator holds a block of each level in memory, and a block
// with a large message is as large as that, so one for each shard could take hundreds of MB.
func inOrder(
	db pebble.Reader, kind byte, prefix, start []byte, fn func(key, value []byte) error,
) (err error) {
	it, err := db.NewIter(inKind(kind))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	runs, err := findRuns(it, kind, prefix, start)
	if err != nil {
		return err
	}
	for len(runs) > 0 {
		first := runs[0]
		if err := first.pass(it, fn); err != nil {
			return err
		}
		if first.key() == nil {
			runs = runs[1:]
			continue
		}
		at, _ := slices.BinarySearchFunc(runs[1:], first, byRest)
		copy(runs, runs[1:at+1])
		runs[at] = first
	}
	return nil
}

// findRuns returns a run for each shard that has keys of the range, in the order of their first
// keys.
func findRuns(it *pebble.Iterator, kind byte, prefix, start []byte) (runs []*shardRun, _ error) {
	for shard := range store.Shards {
		head := []byte{byte(shard), kind}
		lower := append(bytes.Clone(head), prefix...)
		from := append(head, start...)
		if bytes.Compare(from, lower) < 0 {
			from = lower
		}
		upper := prefixEnd(lower)
		if bytes.Compare(from, upper) >= 0 {
			continue
		}
		// The bounds keep the iterator from stepping over the deleted keys of other ranges.
		it.SetBounds(from, upper)
		if it.First() {
			runs = append(runs, &shardRun{unread: bytes.Clone(it.Key()), upper: upper})
		} else if err := it.Error(); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(runs, byRest)
	return runs, nil
}

// byRest compares two runs by their next keys without the shard and the kind.
func byRest(a, b *shardRun) int {
	return bytes.Compare(a.key()[headSize:], b.key()[headSize:])
}

// maxReadAhead is how many bytes of keys and values a shardRun copies at most.
const maxReadAhead = 16 << 10

// A shardRun has the keys of one shard that inOrder has not passed on yet.
type shardRun struct {
	ahead  []keyValue // These copies of its next keys save a seek for each.
	unread []byte     // This is its first key after those, or nil if there is none.
	upper  []byte     // Its keys come before this one.
	passed int        // So many bytes were passed on. A short scan reads little ahead.
}

type keyValue struct{ key, value []byte }

// key returns the next key of the run, or nil at its end.
func (r *shardRun) key() []byte {
	if len(r.ahead) > 0 {
		return r.ahead[0].key
	}
	return r.unread
}

// pass gives the next key of the run to fn, without the shard and the kind.
func (r *shardRun) pass(it *pebble.Iterator, fn func(key, value []byte) error) error {
	if len(r.ahead) > 0 {
		next := r.ahead[0]
		r.ahead = r.ahead[1:]
		r.passed += len(next.key) + len(next.value)
		return fn(next.key[headSize:], next.value)
	}
	it.SetBounds(r.unread, r.upper)
	if !it.First() { // An iterator always sees the same keys.
		return cmp.Or(it.Error(), pebble.ErrNotFound)
	}
	value, err := it.ValueAndErr()
	if err != nil {
		return err
	}
	r.passed += len(it.Key()) + len(value)
	if err := fn(it.Key()[headSize:], value); err != nil {
		return err
	}
	return r.readAhead(it)
}

// readAhead copies what follows the key that the iterator is at, but no more bytes than the run has
// passed on.
func (r *shardRun) readAhead(it *pebble.Iterator) error {
	copies := make([]byte, 0, min(r.passed, maxReadAhead))
	for it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		keyAt := len(copies)
		valueAt := keyAt + len(it.Key())
		if valueAt+len(value) > cap(copies) {
			r.unread = bytes.Clone(it.Key())
			return nil
		}
		copies = append(append(copies, it.Key()...), value...)
		r.ahead = append(r.ahead, keyValue{copies[keyAt:valueAt], slices.Clip(copies[valueAt:])})
	}
	r.unread = nil
	return it.Error()
}
