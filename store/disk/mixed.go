package disk

import (
	"bytes"
	"errors"
	"hash/fnv"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// The release of format 1 takes a store without firstFormatKey for a new one. It writes that key,
// and ends with an error if the shards 'R' or 'S' have keys. In a small store it runs, and puts
// what its clients store between the keys that are there.

// strayKeys returns the keys of format 1 in a store of a later format, without firstFormatKey.
func strayKeys(db pebble.Reader) (map[string]bool, error) {
	strays, refs := make(map[string]bool), make(map[store.Ref]bool)
	for _, kind := range [...]byte{
		kindSession, kindGarbage, // first, because they say which Refs there are
		kindSubscription, kindReceived, kindProgress, kindEntry, kindReleased,
		kindState, kindBody, kindRetained,
	} {
		err := eachFirst(db, kind, func(key, value []byte) error {
			if isStray(key, value, refs) {
				strays[string(key)] = true
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return strays, nil
}

// isStray reports whether a key is one of format 1. It adds the Refs of sessions to refs.
func isStray(key, value []byte, refs map[store.Ref]bool) bool {
	ref, err := oldRefOf(key)
	onlyRef := err == nil && len(key) == 1+8
	switch key[0] {
	case kindState:
		return len(key) == 1
	case kindBody:
		return onlyRef && key[1] == 0
	case kindRetained:
		m, err := wire.DecodeMessage(value)
		return err == nil && m.Topic == string(key[1:])
	case kindSession:
		s, err := decodeSession(ref, value)
		hash := fnv.New64a() // its highest bits were the shard
		_, _ = hash.Write([]byte(s.key))
		if onlyRef && err == nil && s.key != "" && (hash.Sum64()^uint64(ref))&^oldNumberMask == 0 {
			refs[ref] = true
		}
	case kindGarbage:
		// later formats have no empty value in a key whose second byte ends with two zero bits
		if onlyRef && len(value) == 0 && key[1]&3 == 0 {
			refs[ref] = true
		}
	}
	return err == nil && refs[ref]
}

// unmix reads what both formats have in a mixed store. Such a store is small, so it is taken apart
// in memory.
func (u *upgrade) unmix(db *pebble.DB) (*Content, error) {
	strays, err := strayKeys(db)
	if err != nil {
		return nil, err
	}
	var before, after *Content
	read := func(to **Content) func(*pebble.DB) error {
		return func(db *pebble.DB) (err error) {
			*to, err = (&Reader{db: db}).content()
			return err
		}
	}
	err = inMemory(func(w *importer) error { return copyKeys(w, db, strays, false) }, read(&before))
	if err != nil {
		return nil, err
	}
	err = inMemory(func(w *importer) error { return copyKeys(w, db, strays, true) },
		func(first *pebble.DB) error {
			mounts, err := u.o.MountPoints.assign(first, u.note)
			if err != nil {
				return err
			}
			return inMemory(func(w *importer) error { return convertFirst(w, first, mounts) },
				read(&after))
		})
	if err != nil {
		return nil, err
	}
	after.addEarlier(before)
	return after, nil
}

// inMemory calls use with a database in memory that fill has written.
func inMemory(fill func(*importer) error, use func(*pebble.DB) error) error {
	w := new(importer)
	return w.create(vfs.NewMem(), "store", SyncNever, volume{}.memTableSize(), func() error {
		if err := errors.Join(fill(w), w.commit(0)); err != nil {
			return err
		}
		return use(w.db)
	})
}

// copyKeys copies the stray keys of a database, or all others.
func copyKeys(w *importer, db *pebble.DB, strays map[string]bool, stray bool) error {
	it, err := db.NewIter(nil)
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		if strays[string(it.Key())] == stray && !bytes.Equal(it.Key(), firstFormatKey) {
			w.set(it.Key(), it.Value())
		}
	}
	return it.Close()
}

// addEarlier adds what was stored before c. Of two retained messages with one topic, that of c
// stays.
func (c *Content) addEarlier(earlier *Content) {
	topics, sessions := make(map[string]bool), make(map[string]int)
	for _, m := range c.Retained {
		topics[m.Topic] = true
	}
	for _, m := range earlier.Retained {
		if !topics[m.Topic] {
			c.Retained = append(c.Retained, m)
		}
	}
	for i, s := range c.Sessions {
		sessions[store.Key(s.ClientID, s.MountPoint)] = i
	}
	for _, s := range earlier.Sessions {
		if i, both := sessions[store.Key(s.ClientID, s.MountPoint)]; both {
			c.Sessions[i].addEarlier(&s)
		} else {
			c.Sessions = append(c.Sessions, s)
		}
	}
	c.Values = earlier.Values // the release of format 1 had none
}

// addEarlier adds the subscriptions and the queue of an earlier session of the same client. The
// client has forgotten the packet ids of that session, so its messages are sent as new ones.
func (s *Session) addEarlier(earlier *Session) {
	for _, sub := range earlier.Subscriptions {
		if !slices.ContainsFunc(s.Subscriptions, func(other store.Subscription) bool {
			return other.Filter == sub.Filter
		}) {
			s.Subscriptions = append(s.Subscriptions, sub)
		}
	}
	var waiting []store.Delivery
	for _, d := range earlier.Queue {
		if d.State != store.Released { // else the client has the message
			d.State = store.Queued
			waiting = append(waiting, d)
		}
	}
	sent := 0
	for sent < len(s.Queue) && s.Queue[sent].State != store.Queued {
		sent++
	}
	s.Queue = slices.Insert(s.Queue, sent, waiting...)
}
