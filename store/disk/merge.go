package disk

import (
	"bytes"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
)

// inOrder calls fn for the keys of a kind from all shards together, in the order of what comes
// after the shard and the kind. fn gets only this part of the key. The keys begin with prefix, and
// come after or at start.
func inOrder(
	db pebble.Reader, kind byte, prefix, start []byte, fn func(key, value []byte) error,
) (err error) {
	parts, err := openParts(db, kind, prefix, start)
	defer func() {
		for _, it := range parts {
			err = errors.Join(err, it.Close())
		}
	}()
	for err == nil && len(parts) > 0 {
		first := parts[0]
		value, valueErr := first.ValueAndErr()
		if err = valueErr; err == nil {
			err = fn(first.Key()[headSize:], value)
		}
		if err != nil {
			return err
		}
		if !first.Next() {
			parts = parts[1:]
			err = first.Close()
			continue
		}
		at, _ := slices.BinarySearchFunc(parts[1:], first, byRest)
		copy(parts, parts[1:at+1])
		parts[at] = first
	}
	return err
}

// openParts returns an iterator for each shard that has keys of the range. The iterators are in the
// order of the keys that they are at. The caller must close them, also after an error.
func openParts(
	db pebble.Reader, kind byte, prefix, start []byte,
) (parts []*pebble.Iterator, err error) {
	// The bounds keep look from stepping over the deleted keys of other ranges.
	look, err := db.NewIter(nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, look.Close()) }()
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
		look.SetBounds(from, upper)
		if !look.First() {
			if err := look.Error(); err != nil {
				return parts, err
			}
			continue
		}
		it, err := look.Clone(pebble.CloneOptions{}) // It sees the same keys, so it is not empty.
		if err != nil {
			return parts, err
		}
		parts = append(parts, it)
		if !it.First() {
			return parts, it.Error()
		}
	}
	slices.SortFunc(parts, byRest)
	return parts, nil
}

// byRest compares two iterators by their keys without the shard and the kind.
func byRest(a, b *pebble.Iterator) int {
	return bytes.Compare(a.Key()[headSize:], b.Key()[headSize:])
}
