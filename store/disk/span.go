package disk

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
)

var _ store.SpanReader = (*Store)(nil)

// ReadSpan implements store.SpanReader. It stops when the messages have windowBytes.
func (s *Store) ReadSpan(
	ref store.Ref, span store.Span, dst []store.Delivery,
) ([]store.Delivery, error) {
	if span.After >= span.To {
		return dst, nil
	}
	if err := s.refresh(ref.Shard()); err != nil {
		return dst, err
	}
	if err := s.reading(); err != nil {
		return dst, err
	}
	defer s.inUse.RUnlock()
	dst, err := readSpan(s.db, ref, span, dst)
	s.fail(err)
	return dst, err
}

func readSpan(
	db pebble.Reader, ref store.Ref, span store.Span, dst []store.Delivery,
) (_ []store.Delivery, err error) {
	it, err := db.NewIter(inSession(
		entryKey(nil, kindEntry, ref, span.After+1),
		append(entryKey(nil, kindEntry, ref, span.To), 0),
	))
	if err != nil {
		return dst, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	first, next := it.First, it.Next
	if span.Reverse {
		first, next = it.Last, it.Prev
	}
	size := int64(0)
	for ok := first(); ok && len(dst) < cap(dst) && size < windowBytes(); ok = next() {
		e, err := decodeEntry(ref, ordinalOf(it.Key()), it.Value(), true)
		if err == nil && e.body != 0 {
			e.message, err = readBody(db, e.body)
			if errors.Is(err, pebble.ErrNotFound) && isSettled(db, it.Key()) {
				continue
			}
		}
		if err != nil {
			return dst, damaged(it.Key(), err)
		}
		size += e.message.Size()
		dst = append(dst, store.Delivery{Ordinal: e.ordinal, Message: e.message})
	}
	return dst, nil
}

// isSettled reports whether an entry is gone. An iterator still shows an entry that was settled
// after its creation, but the body of that entry may be deleted already.
func isSettled(db pebble.Reader, key []byte) bool {
	v, err := get(db, key)
	return err == nil && v == nil
}
