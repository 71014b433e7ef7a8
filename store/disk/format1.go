package disk

import (
	"cmp"
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// In format 1 the kind came before the shard, and there were 64 shards. Bodies and retained
// messages belonged to none, and one counter counted for all. The values are the same.
const (
	oldShardBits  = 6
	oldNumberMask = 1<<(64-oldShardBits) - 1
)

// upgrader writes the keys of an old store in the new format.
type upgrader struct {
	*importer
	old    *pebble.DB
	mounts map[store.Ref]string    // the mount points of sessions, by their old Refs
	refs   map[store.Ref]store.Ref // the new Refs of sessions
	bodies map[store.Ref]struct{}  // ids of the new bodies
}

// convertFirst writes the keys of a store of format 1 in the current format.
func convertFirst(w *importer, old *pebble.DB, mounts map[store.Ref]string) error {
	u := &upgrader{
		importer: w, old: old, mounts: mounts,
		refs: make(map[store.Ref]store.Ref), bodies: make(map[store.Ref]struct{}),
	}
	last, err := get(u.old, []byte{kindState})
	if err != nil {
		return err
	}
	for shard := range store.Shards { // numbers of the old counter are used in all shards
		if last != nil {
			u.set(stateKey(byte(shard)), last)
		}
	}
	for _, kind := range []struct {
		byte
		convert func(key, value []byte) error
		counted int // 1: it is among the Counts
	}{
		{kindSession, u.session, 1}, // first, because it finds the new Refs
		{kindSubscription, u.ofSession, 1},
		{kindReceived, u.ofSession, 0},
		{kindProgress, u.ofSession, 0},
		{kindEntry, u.entry, 1},
		{kindReleased, u.ofSession, 0},
		{kindGarbage, u.ofSession, 0},
		{kindRetained, u.retained, 1},
		{kindValue, u.value, 1},
	} {
		var failed error // of the new store
		err := eachFirst(old, kind.byte, func(key, value []byte) error {
			if err := kind.convert(key, value); err != nil {
				return err
			}
			u.written += kind.counted
			failed = u.commit(importBatch)
			return failed
		})
		if err != nil {
			return cmp.Or(failed, err)
		}
	}
	return nil
}

// eachFirst is each for format 1.
func eachFirst(db pebble.Reader, kind byte, fn func(key, value []byte) error) error {
	it, err := db.NewIter(&pebble.IterOptions{
		LowerBound: []byte{kind}, UpperBound: []byte{kind + 1},
	})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		if err = fn(it.Key(), it.Value()); err != nil {
			err = damaged(it.Key(), err)
		}
	}
	return errors.Join(err, it.Close())
}

// oldRefOf returns the old Ref in a key.
func oldRefOf(key []byte) (store.Ref, error) {
	if len(key) < 1+8 {
		return 0, wire.ErrMalformed
	}
	return store.Ref(binary.BigEndian.Uint64(key[1:])), nil
}

func (u *upgrader) session(key, value []byte) error {
	old, err := oldRefOf(key)
	if err != nil {
		return err
	}
	s, err := decodeSession(old, value)
	if err != nil {
		return err
	}
	if point := u.mounts[old]; point != "" {
		s.key = store.Key(s.key, point)
		value = appendSession(nil, s)
	}
	u.refs[old] = store.RefOf(store.ShardOf(s.key), uint64(old)&oldNumberMask)
	return u.ofSession(key, value)
}

// newRef returns the new Ref for an old one. An ended session, which has left keys, gets one of the
// shards that its old shard has become.
func (u *upgrader) newRef(old store.Ref) store.Ref {
	if ref, ok := u.refs[old]; ok {
		return ref
	}
	return store.RefOf(old.Shard()&^3, uint64(old)&oldNumberMask)
}

// ofSession converts the key of something that belongs to a session.
func (u *upgrader) ofSession(key, value []byte) error {
	old, err := oldRefOf(key)
	if err != nil {
		return err
	}
	u.set(append(refKey(nil, key[0], u.newRef(old)), key[1+8:]...), value)
	return nil
}

// entry converts a delivery. If its message is in a body, it needs that body in its own shard.
func (u *upgrader) entry(key, value []byte) error {
	old, err := oldRefOf(key)
	if err != nil {
		return err
	}
	e, err := decodeEntry(u.newRef(old), 1, value, false)
	if err != nil {
		return err
	}
	if _, written := u.bodies[e.body]; e.body != 0 && !written {
		message, err := oldBody(u.old, e.body)
		if err != nil {
			return err
		}
		u.set(refKey(nil, kindBody, e.body), message)
		u.bodies[e.body] = struct{}{}
	}
	return u.ofSession(key, value)
}

func oldBody(db pebble.Reader, id store.Ref) ([]byte, error) {
	message, err := get(db, binary.BigEndian.AppendUint64([]byte{kindBody}, id.Number()))
	if err == nil && message == nil {
		err = wire.ErrMalformed
	}
	return message, err
}

func (u *upgrader) retained(key, value []byte) error {
	u.set(retainedKey(nil, string(key[1:])), value)
	return nil
}

func (u *upgrader) value(key, value []byte) error {
	if len(key) < headSize {
		return wire.ErrMalformed
	}
	v, err := decodeValue(key[headSize:], value) // the old key begins with the kind and the shard
	if err != nil {
		return err
	}
	u.set(valueKey(nil, store.ShardOf(v.Key), v.Table, v.Key), value)
	return nil
}
