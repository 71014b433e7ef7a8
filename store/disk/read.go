package disk

import (
	"errors"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// read is a task for a reader: to read the next part of a queue.
type read struct {
	window *window
	// the request to answer when the first entries are in memory; nil: wake the owner instead
	attach *attach
}

// Next implements store.Store.
func (s *Store) Next(ref store.Ref, after uint64, dst []store.Delivery) []store.Delivery {
	w := s.windows.find(ref)
	if w == nil || s.failed() != nil {
		return dst
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	dst, more := w.next(after, dst)
	if more {
		w.reading = true
		s.reads.Put(read{window: w})
	}
	return dst
}

// ends reads how far the queue of a session was sent, and how far it goes.
func ends(db pebble.Reader, ref store.Ref) (sent, last progress, err error) {
	key := refKey(nil, kindProgress, ref)
	v, err := get(db, key)
	if err != nil {
		return sent, last, err
	}
	if v != nil {
		if sent, err = decodeProgress(v); err != nil {
			return sent, last, damaged(key, err)
		}
	}
	it, err := db.NewIter(inSession(refKey(nil, kindEntry, ref), refKey(nil, kindEntry, ref+1)))
	if err != nil {
		return sent, last, err
	}
	last = sent
	if it.Last() {
		last, err = endOfQueue(it, sent)
	}
	return sent, last, errors.Join(err, it.Close())
}

// endOfQueue returns how far a queue goes. The iterator is at its last entry.
func endOfQueue(it *pebble.Iterator, sent progress) (progress, error) {
	key := it.Key()
	if ordinalOf(key) <= sent.ordinal {
		return sent, nil
	}
	e, err := decodeEntry(refOf(key), ordinalOf(key), it.Value(), false)
	if err != nil {
		return sent, damaged(key, err)
	}
	return progress{ordinal: e.ordinal, total: e.total, id: e.id}, nil
}

// Waiting implements store.Store.
func (s *Store) Waiting(ref store.Ref) (store.Waiting, error) {
	if w := s.windows.find(ref); w != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		return waiting(w.sent, progress{ordinal: w.visible, total: w.weight}), nil
	}
	if err := s.reading(); err != nil {
		return store.Waiting{}, err
	}
	defer s.inUse.RUnlock()
	if w, known := s.machine.lengths.find(ref); known {
		return w, nil
	}
	sent, last, err := ends(s.db, ref)
	s.fail(err)
	return waiting(sent, last), err
}

func waiting(sent, last progress) store.Waiting {
	if last.ordinal <= sent.ordinal {
		return store.Waiting{}
	}
	return store.Waiting{
		Messages: int(last.ordinal - sent.ordinal), Bytes: int64(last.total - sent.total),
	}
}

// Peek implements store.Store.
func (s *Store) Peek(
	ref store.Ref, after uint64, dst []store.Delivery,
) ([]store.Delivery, error) {
	if err := s.applyDeferredOf(ref); err != nil {
		return dst, err
	}
	if err := s.refresh(ref.Shard()); err != nil {
		return dst, err
	}
	if err := s.reading(); err != nil {
		return dst, err
	}
	defer s.inUse.RUnlock()
	sent, _, err := ends(s.db, ref)
	w := &window{ref: ref}
	if err == nil {
		w.uncertain, err = readUncertain(s.db, ref)
	}
	for err == nil && len(dst) < cap(dst) {
		var entries []entry
		entries, after, err = readEntries(s.db, ref, after, math.MaxUint64, cap(dst)-len(dst))
		for i := range entries {
			e := &entries[i]
			if e.state == store.Queued && e.ordinal <= sent.ordinal {
				e.state = store.Sent
			}
			dst = append(dst, w.delivery(e))
		}
		if len(entries) == 0 {
			break
		}
	}
	s.fail(err)
	return dst, err
}

// readUncertain returns session.uncertain from the record of a session, or 0 if there is none.
func readUncertain(db pebble.Reader, ref store.Ref) (uint64, error) {
	key := refKey(nil, kindSession, ref)
	v, err := get(db, key)
	if err != nil || v == nil {
		return 0, err
	}
	sess, err := decodeSession(ref, v)
	if err != nil {
		return 0, damaged(key, err)
	}
	return sess.uncertain, nil
}

// readAll is a reader. It does its tasks until the store is closed.
func (s *Store) readAll() {
	for {
		r, ok := s.reads.One()
		if !ok {
			return
		}
		owner, wake, err := s.fill(r.window)
		if !errors.Is(err, store.ErrClosed) {
			s.fail(err)
		}
		switch {
		case r.attach != nil:
			r.attach.done(r.attach.at, err)
		case wake:
			s.wake([]any{owner})
		}
	}
}

// shortRead is how many entries are read at once for an owner that cannot pay for more.
const shortRead = 32

// fill reads the next entries of a queue into memory. It returns the owner if the owner must be
// woken.
func (s *Store) fill(w *window) (owner any, wake bool, err error) {
	w.mu.Lock()
	generation, after, to, room :=
		w.generation, w.loaded, w.visible, windowMessages()-w.held
	if !w.mayReadAhead(windowBytes()) {
		room = min(room, shortRead)
	}
	w.mu.Unlock()
	for {
		if after < to {
			if err := s.refresh(w.ref.Shard()); err != nil {
				return nil, false, err
			}
		}
		entries, end, err := readEntries(s.db, w.ref, after, to, room)
		if err != nil {
			return nil, false, err
		}
		w.mu.Lock()
		if w.generation != generation {
			w.mu.Unlock()
			return nil, false, nil // this owner no longer has the session
		}
		entries = slices.DeleteFunc(entries, func(e entry) bool { return e.ordinal <= w.loaded })
		for _, e := range entries {
			if e.state == store.Queued && e.ordinal <= w.sent.ordinal {
				e.state = store.Sent
			}
			w.push(e)
		}
		w.loaded = max(w.loaded, end)
		if len(entries) > 0 || w.loaded == w.visible {
			w.reading = false
			if len(entries) > 0 {
				// An owner that cannot pay for the messages must take them or give them up.
				w.wakeable = w.wakeable || !w.mayReadAhead(0)
				owner, wake = w.news()
			}
			w.mu.Unlock()
			return owner, wake, nil
		}
		after, to = w.loaded, w.visible // there were only gaps, and new entries have come since
		w.mu.Unlock()
	}
}

// readEntries reads the entries with ordinals above after, up to to. It returns how far it has
// come.
func readEntries(
	db *pebble.DB, ref store.Ref, after, to uint64, room int,
) (entries []entry, end uint64, err error) {
	if after >= to {
		return nil, to, nil
	}
	// Each of these has an iterator, which holds a block of each level. So they take turns.
	entries, end, err = readWithoutState(db, ref, after, to, room)
	if err != nil || len(entries) == 0 {
		return nil, end, err
	}
	return entries, end, readReleased(db, ref, entries)
}

// readWithoutState reads the entries of a range that is not empty, but not whether they are
// released.
func readWithoutState(
	db *pebble.DB, ref store.Ref, after, to uint64, room int,
) (entries []entry, end uint64, err error) {
	bound := entryKey(nil, kindEntry, ref, to)
	it, err := db.NewIter(inSession(entryKey(nil, kindEntry, ref, after+1), append(bound, 0)))
	if err != nil {
		return nil, after, err
	}
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = closeErr
		}
	}()
	end = to
	size := int64(0)
	for ok := it.First(); ok; ok = it.Next() {
		if len(entries) >= room || size >= windowBytes() {
			end = entries[len(entries)-1].ordinal
			break
		}
		e, err := decodeEntry(ref, ordinalOf(it.Key()), it.Value(), true)
		if err == nil && e.body != 0 {
			e.message, err = readBody(db, e.body)
		}
		if err != nil {
			return nil, after, damaged(it.Key(), err)
		}
		size += e.message.Size()
		entries = append(entries, e)
	}
	return entries, end, nil
}

func readBody(from pebble.Reader, id store.Ref) (*store.Message, error) {
	v, closer, err := from.Get(refKey(nil, kindBody, id))
	if err != nil {
		return nil, err
	}
	m, err := wire.DecodeMessage(v)
	if err != nil {
		return nil, err
	}
	return m, closer.Close()
}

// readReleased marks the entries for which PUBREC has come.
func readReleased(db *pebble.DB, ref store.Ref, entries []entry) error {
	first, last := entries[0].ordinal, entries[len(entries)-1].ordinal
	it, err := db.NewIter(inSession(
		entryKey(nil, kindReleased, ref, first),
		append(entryKey(nil, kindReleased, ref, last), 0),
	))
	if err != nil {
		return err
	}
	i := 0
	for ok := it.First(); ok; ok = it.Next() {
		for i < len(entries) && entries[i].ordinal < ordinalOf(it.Key()) {
			i++
		}
		if i < len(entries) && entries[i].ordinal == ordinalOf(it.Key()) {
			entries[i].state = store.Released
		}
	}
	return it.Close()
}
