package disk

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// Salvaged is the result of Salvage.
type Salvaged struct {
	Counts          // what the new store has
	Damage []string // the files that are damaged or missing
	Lost   []string // what is known to be missing; damage may have cost more
	Whole  bool     // the damage has cost nothing
}

// Salvage creates the store to, in the same way as Import, with all that is readable in the store
// from. It does not change from. Where the damage has cost a deletion or a newer value, an older
// value comes back. It needs room for about three times the store.
func Salvage(from, to string, o NewFolder) (s Salvaged, err error) {
	found := false
	err = eachFile(vfs.Default, from, func(string) error {
		found = true
		return nil
	})
	if !found {
		return s, errors.Join(fmt.Errorf("%s: %w", from, ErrNoStore), err)
	}
	if inside(to, from) {
		return s, fmt.Errorf("%s: expected a folder outside of the damaged store", to)
	}
	lock, err := lockFolder(toRead, from)
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if swapping(vfs.Default, from) {
		from = filepath.Join(from, stagingName)
	}
	err = o.build(to, func(folder string) error {
		merged := filepath.Join(folder, "merged")
		if err := s.merge(from, merged, o.Log); err != nil {
			return newerLibrary(err)
		}
		return errors.Join(s.copy(merged, folder, o), os.RemoveAll(merged))
	})
	return s, err
}

// inside reports whether a path is a folder or lies in it.
func inside(path, folder string) bool {
	info, err := os.Stat(folder)
	path, _ = filepath.Abs(path) // if it fails, so does build
	for last := ""; err == nil && path != last; path, last = filepath.Dir(path), path {
		if above, err := os.Stat(path); err == nil && os.SameFile(above, info) {
			return true
		}
	}
	return false
}

// merge writes the newest readable version of each key to a new database.
func (s *Salvaged) merge(from, to string, log *slog.Logger) error {
	memTable := measure(vfs.Default, filepath.Dir(to)).memTableSize()
	scratch, w := new(importer), new(importer)
	err := scratch.open(vfs.Default, to+".sort", SyncAlways, memTable, func() error {
		return w.open(vfs.Default, to, SyncAlways, memTable, func() error {
			damage, lost, err := integrity.Salvage(vfs.Default, from, scratch.db, scratch.room,
				log, func(key, value []byte) error {
					w.set(key, value)
					return w.commit(importBatch)
				})
			s.Whole = !lost
			for _, d := range damage {
				s.Damage = append(s.Damage, d.Error())
			}
			return err
		})
	})
	return errors.Join(err, os.RemoveAll(to+".sort"))
}

// copy makes a store of the keys in a database, some of which may lack what they refer to.
func (s *Salvaged) copy(from, to string, o NewFolder) (err error) {
	db, err := pebble.Open(from, &pebble.Options{DisableWAL: true, Logger: integrity.Silent{}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	l, err := readLayout(db)
	if errors.Is(err, ErrDamaged) && l.version == 0 && checkKinds(db) != nil {
		l.version = firstFormat // the key with its format is lost
	}
	switch {
	case errors.Is(err, ErrVersion) || errors.Is(err, ErrForeign):
		return err
	case l.version == firstFormat || l.mixed:
		converted := filepath.Join(from, stagingName)
		if err := s.convert(db, l, converted, o); err != nil {
			return err
		}
		return s.copy(converted, to, o)
	}
	c := &salvager{Salvaged: s, importer: new(importer), r: &Reader{db: db}}
	return c.create(vfs.Default, to, o.Sync, measure(vfs.Default, to).memTableSize(), c.copyAll)
}

// convert converts a store of the first release, without the messages that are not whole.
func (s *Salvaged) convert(db *pebble.DB, l layout, to string, o NewFolder) error {
	lost := 0
	err := eachFirst(db, kindEntry, func(key, value []byte) error {
		if _, err := oldMessage(db, value); err == nil || l.mixed {
			return nil
		}
		lost++
		return db.Delete(key, pebble.NoSync)
	})
	if err != nil {
		return err
	}
	s.lose(lost, "queued messages whose payload is lost")
	u := upgrade{fs: vfs.Default, dir: filepath.Dir(to), name: "the copy", o: o}
	_, err = u.convert(db, l, to)
	return err
}

// salvager copies one session at a time.
type salvager struct {
	*Salvaged
	*importer
	r *Reader
}

func (s *Salvaged) lose(n int, text string, args ...any) {
	if n > 0 {
		s.Lost = append(s.Lost, fmt.Sprintf("%d ", n)+fmt.Sprintf(text, args...))
	}
}

func (c *salvager) copyAll() error {
	db := c.r.db
	// An ended session whose deletion is lost may be there beside the next one of its client.
	newest, known := make(map[string]store.Ref), make(map[store.Ref]bool)
	err := each(db, kindSession, func(key, value []byte) error {
		sess, err := decodeSession(refOf(key), value)
		newest[sess.key], known[sess.ref] = sess.ref, true
		return err
	})
	err = cmp.Or(err, c.r.Sessions(func(s *Stored) error {
		if newest[store.Key(s.ClientID, s.MountPoint)] != s.Ref {
			return nil
		}
		return c.copySession(s)
	}), each(db, kindGarbage, func(key, _ []byte) error {
		known[refOf(key)] = true
		return nil
	}))
	if err != nil {
		return err
	}
	for _, kind := range []struct {
		byte
		name string
	}{
		{kindSubscription, "subscriptions whose session is lost"},
		{kindEntry, "queued messages whose session is lost"},
		{kindParcel, "messages on their way to other nodes"},
	} {
		n := 0
		err = errors.Join(err, each(db, kind.byte, func(key, _ []byte) error {
			if kind.byte == kindParcel || !known[refOf(key)] {
				n++
			}
			return nil
		}))
		c.lose(n, "%s", kind.name)
	}
	return cmp.Or(err, c.r.Retained(func(m *store.Message) error {
		c.Retained++
		c.set(retainedKey(nil, m.Topic), wire.AppendMessage(nil, m))
		return c.commit(importBatch)
	}), c.r.Values(func(v *store.Value) error {
		c.Values++
		c.set(valueKey(nil, store.ShardOf(v.Key), v.Table, v.Key), v.Data)
		return c.commit(importBatch)
	}), c.write(new(Content))) // the counters of the shards
}

func (c *salvager) copySession(s *Stored) error {
	s.end(time.Now())
	in := Session{Session: s.Session, Received: s.Received}
	sent, err := c.r.sent(s.Ref)
	if err != nil {
		return err
	}
	var entries []entry
	lost := 0
	err = c.r.of(kindEntry, s.Ref, func(key, value []byte) error {
		e, err := decodeEntry(s.Ref, ordinalOf(key), value, true)
		if err == nil && e.body != 0 {
			e.message, err = readBody(c.r.db, e.body)
		}
		if errors.Is(err, pebble.ErrNotFound) {
			lost++
			return nil
		}
		entries = append(entries, e)
		return err
	})
	if err == nil && len(entries) > 0 {
		err = readReleased(c.r.db, s.Ref, entries)
	}
	for _, e := range entries {
		if e.state == store.Released { // in case the record of what was sent is lost
			sent = max(sent, e.ordinal)
		}
	}
	w := &window{ref: s.Ref}
	for _, e := range entries {
		if e.state == store.Queued && e.ordinal <= sent {
			e.state = store.Sent
		}
		in.Queue = append(in.Queue, w.delivery(&e))
	}
	c.lose(lost, "queued messages of the client %q", s.ClientID)
	c.Sessions++
	c.Subscriptions += len(in.Subscriptions)
	c.Deliveries += len(in.Queue)
	return cmp.Or(err, c.session(&in))
}
