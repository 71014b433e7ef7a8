package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// In the old format, version 1, the kind came before the shard, and there were 64 shards. Bodies
// and retained messages belonged to none, and one counter counted for all. The values are the same.
const (
	oldFormatKey  = 'F'
	oldFormat     = 1
	oldShardBits  = 6
	oldNumberMask = 1<<(64-oldShardBits) - 1
)

// hashFormat is the version of the format that had keys like those of this one, but in other
// shards.
const hashFormat = 2

// ErrNotOld means that a folder needs no upgrade.
var ErrNotOld = errors.New("the store has the format of this version already")

// Counts says how much of each kind a store has.
type Counts struct {
	Sessions, Subscriptions, Deliveries, Retained, Values int
}

// Upgrade converts the store in a folder from the old format. It builds a new folder beside the old
// one, compares what both have, and puts the new one in place at the end. The old folder stays as
// it is if there is an error. o.Replace is not used.
func Upgrade(dir string, o NewFolder) (counts Counts, err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return counts, err
	}
	switch is, err := isStore(dir); {
	case errors.Is(err, fs.ErrNotExist) || err == nil && !is:
		return counts, fmt.Errorf("%s: %w", dir, ErrNoStore)
	case err != nil:
		return counts, fmt.Errorf("%s: %w", dir, err)
	}
	lock, err := pebble.LockDirectory(dir, vfs.Default)
	if errors.Is(err, fs.ErrPermission) {
		return counts, err
	}
	if err != nil {
		return counts, fmt.Errorf("%s: %w (%w)", dir, ErrInUse, err)
	}
	err = o.replace(dir, lock, func(folder string) error {
		old, err := pebble.Open(dir, &pebble.Options{
			FS: vfs.Default, Lock: lock, ReadOnly: true, Logger: silent{},
		})
		if err != nil {
			return err
		}
		counts, err = convert(old, folder, &o)
		return errors.Join(err, old.Close())
	})
	return counts, err // only now: replace sets counts
}

// convert writes what an old store has to a new folder, and checks that everything is there.
func convert(old *pebble.DB, folder string, o *NewFolder) (Counts, error) {
	switch version, err := get(old, []byte{oldFormatKey}); {
	case err != nil:
		return Counts{}, err
	case version == nil:
		return reshard(old, folder, o)
	case len(version) != 1 || version[0] != oldFormat:
		return Counts{}, unknownFormat(version)
	}
	db, err := pebble.Open(folder, &pebble.Options{
		FS: &syncFS{FS: vfs.Default, now: true}, FormatMajorVersion: o.Sync.libraryFormat(),
		MemTableSize: measure(vfs.Default, folder).memTableSize(), Logger: silent{},
	})
	if err != nil {
		return Counts{}, err
	}
	u := &upgrader{
		importer: importer{db: db, batch: db.NewBatch(), progress: o.Progress}, old: old,
		refs: make(map[store.Ref]store.Ref), bodies: make(map[store.Ref]struct{}),
	}
	err = u.run()
	if err == nil {
		err = db.Flush()
	}
	if err = errors.Join(err, u.batch.Close(), db.Close()); err != nil {
		return u.counts, err
	}
	return u.counts, compare(folder, u.counts)
}

// reshard writes what a store of hashFormat has to a new folder, in which everything has another
// shard.
func reshard(old *pebble.DB, folder string, o *NewFolder) (Counts, error) {
	switch version, err := get(old, formatKey); {
	case err != nil:
		return Counts{}, err
	case len(version) == 1 && version[0] == format:
		return Counts{}, ErrNotOld
	case len(version) != 1 || version[0] != hashFormat:
		return Counts{}, unknownFormat(version)
	}
	c, counts, err := (&Reader{s: Store{db: old}}).content()
	if err == nil {
		err = fillFolder(folder, c, *o)
	}
	if err != nil {
		return counts, err
	}
	return counts, compare(folder, counts)
}

// content reads everything that a store has.
func (r *Reader) content() (c *Content, n Counts, err error) {
	c = new(Content)
	err = r.Sessions(func(s *Stored) error {
		if s.Attached { // its connection has ended with the old process
			ended := session{expiry: s.Expiry, will: s.Will}
			ended.abandon(time.Now())
			s.ExpiresAt, s.Will = ended.expires, ended.will
		}
		in := Session{Session: s.Session, Received: s.Received}
		err := r.Queue(s.Ref, func(d *store.Delivery) error {
			in.Queue = append(in.Queue, *d)
			return nil
		})
		c.Sessions = append(c.Sessions, in)
		n.Subscriptions += len(in.Subscriptions)
		n.Deliveries += len(in.Queue)
		return err
	})
	err = errors.Join(err, r.Retained(func(m *store.Message) error {
		c.Retained = append(c.Retained, m)
		return nil
	}), r.Values(func(v *store.Value) error {
		c.Values = append(c.Values, *v)
		return nil
	}))
	n.Sessions, n.Retained, n.Values = len(c.Sessions), len(c.Retained), len(c.Values)
	return c, n, err
}

// compare checks that a new store has as much as the old one.
func compare(folder string, old Counts) error {
	got, err := count(folder)
	if err == nil && got != old {
		err = fmt.Errorf("the new store has %+v, and the old one %+v", got, old)
	}
	return err
}

// upgrader writes the keys of an old store in the new format.
type upgrader struct {
	importer
	old    *pebble.DB
	refs   map[store.Ref]store.Ref // the new Refs of sessions
	bodies map[store.Ref]struct{}  // ids of the new bodies
	counts Counts
}

func (u *upgrader) run() error {
	u.set(formatKey, []byte{format})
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
		count   *int
	}{
		{kindSession, u.session, &u.counts.Sessions}, // first, because it finds the new Refs
		{kindSubscription, u.ofSession, &u.counts.Subscriptions},
		{kindReceived, u.ofSession, nil},
		{kindProgress, u.ofSession, nil},
		{kindEntry, u.entry, &u.counts.Deliveries},
		{kindReleased, u.ofSession, nil},
		{kindGarbage, u.ofSession, nil},
		{kindRetained, u.retained, &u.counts.Retained},
		{kindValue, u.value, &u.counts.Values},
	} {
		if err := u.each(kind.byte, kind.count, kind.convert); err != nil {
			return err
		}
	}
	return u.commit(0, pebble.Sync)
}

// each calls fn for each old key of a kind.
func (u *upgrader) each(kind byte, count *int, fn func(key, value []byte) error) (err error) {
	it, err := u.old.NewIter(&pebble.IterOptions{
		LowerBound: []byte{kind}, UpperBound: []byte{kind + 1},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		if err := fn(it.Key(), it.Value()); err != nil {
			return damaged(it.Key(), err)
		}
		if u.written++; count != nil {
			*count++
		}
		if err := u.commit(importBatch, pebble.NoSync); err != nil {
			return err
		}
	}
	return nil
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
		oldKey := binary.BigEndian.AppendUint64([]byte{kindBody}, e.body.Number())
		message, err := get(u.old, oldKey)
		if err != nil {
			return err
		}
		if message == nil {
			return wire.ErrMalformed
		}
		u.set(refKey(nil, kindBody, e.body), message)
		u.bodies[e.body] = struct{}{}
	}
	return u.ofSession(key, value)
}

func (u *upgrader) retained(key, value []byte) error {
	u.set(retainedKey(nil, string(key[1:])), value)
	return nil
}

func (u *upgrader) value(key, value []byte) error {
	v, err := decodeValue(key[headSize:], value) // the old key begins with the kind and the shard
	if err != nil {
		return err
	}
	u.set(valueKey(nil, store.ShardOf(v.Key), v.Table, v.Key), value)
	return nil
}

// count reads a store and counts what it has.
func count(folder string) (c Counts, err error) {
	r, err := OpenReader(folder)
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	for kind, n := range map[byte]*int{
		kindSession: &c.Sessions, kindSubscription: &c.Subscriptions, kindEntry: &c.Deliveries,
		kindRetained: &c.Retained, kindValue: &c.Values,
	} {
		err := each(r.s.db, kind, func([]byte, []byte) error {
			*n++
			return nil
		})
		if err != nil {
			return c, err
		}
	}
	return c, r.verify()
}
