package disk

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
)

// reading begins a call that reads the disk in the goroutine of the caller. If there is no error,
// the caller must call s.inUse.RUnlock at the end.
func (s *Store) reading() error {
	if err := s.failed(); err != nil {
		return err
	}
	if !s.inUse.TryRLock() { // RLock would wait for ever if Close waits for a Scan whose fn reads
		return store.ErrClosed
	}
	return nil
}

// Get implements store.Store.
func (s *Store) Get(table, key string) (data []byte, found bool, err error) {
	var shard store.ShardSet
	shard.Add(store.ShardOf(key))
	if err := s.refreshValues(shard, table, key); err != nil {
		return nil, false, err
	}
	if err := s.reading(); err != nil {
		return nil, false, err
	}
	defer s.inUse.RUnlock()
	data, err = get(s.db, valueKey(nil, store.ShardOf(key), table, key))
	s.fail(err)
	return data, data != nil, err
}

// Purge removes the earlier values of a key from the files of the store, and so from later backups.
// It is for a secret that an earlier run has stored: a write-ahead log of this run is used again
// without being emptied.
func (s *Store) Purge(ctx context.Context, table, key string) error {
	if err := s.reading(); err != nil {
		return err
	}
	defer s.inUse.RUnlock()
	k := valueKey(nil, store.ShardOf(key), table, key)
	return s.db.Compact(ctx, k, append(slices.Clip(k), 0), false)
}

// Scan implements store.Store.
func (s *Store) Scan(r store.Range, fn func(key string, data []byte) bool) error {
	if err := s.refreshValues(store.AllShards, r.Table, r.Prefix); err != nil {
		return err
	}
	if err := s.reading(); err != nil {
		return err
	}
	defer s.inUse.RUnlock()
	err := scanValues(s.db, s.stop, r, fn)
	if errors.Is(err, errStopped) {
		return store.ErrClosed
	}
	s.fail(err)
	return err
}

// scanValues calls fn for the values of a range in the order of their keys, until it returns false.
func scanValues(
	db *pebble.DB, stop <-chan struct{}, r store.Range, fn func(key string, data []byte) bool,
) error {
	beforeKey := len(valueKey(nil, 0, r.Table, "")) - headSize
	begin := valueKey(nil, 0, r.Table, r.Prefix)[headSize:]
	from := valueKey(nil, 0, r.Table, r.After+"\x00")[headSize:]
	err := inOrder(db, kindValue, begin, from, func(key, data []byte) error {
		if err := stopped(stop); err != nil {
			return err
		}
		if !fn(string(key[beforeKey:]), bytes.Clone(data)) {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// ValueSizes calls fn for each value in one shard whose table is wanted, with the size of its data.
// It does not read the other tables.
func (s *Store) ValueSizes(
	shard byte, wanted func(table string) bool, fn func(table, key string, size int),
) error {
	if err := s.reading(); err != nil {
		return err
	}
	defer s.inUse.RUnlock()
	c, err := newShardCursor(s.db, shard, kindValue)
	if err != nil {
		return err
	}
	for c.valid && stopped(s.stop) == nil {
		v, err := decodeValue(c.it.Key()[headSize:], nil)
		if err != nil {
			return errors.Join(damaged(c.it.Key(), err), c.close())
		}
		if wanted(v.Table) {
			fn(v.Table, v.Key, len(c.it.Value()))
			c.next()
		} else {
			// This skips the rest of the table, unless it has keys that are not text.
			c.seek(valueKey(nil, shard, v.Table, max("\xff", v.Key+"\x00")))
		}
	}
	return errors.Join(stopped(s.stop), c.close())
}

// Tables has a check for the values of some tables, by the name of the table. An error refuses the
// store before anything is written.
type Tables map[string]func(data []byte) error

func (t Tables) check(db *pebble.DB, l layout) error {
	if l.version < hashFormat { // no later release writes there
		return nil
	}
	for _, table := range slices.Sorted(maps.Keys(t)) {
		var wrong error
		err := scanValues(db, nil, store.Range{Table: table}, func(key string, data []byte) bool {
			if err := t[table](data); err != nil {
				wrong = fmt.Errorf("%q in the table %s: %w", key, table, err)
			}
			return wrong == nil
		})
		if err = cmp.Or(corrupt(err), wrong); err != nil {
			return err
		}
	}
	return nil
}

// errEnough ends a loop because its caller needs no more.
var errEnough = errors.New("enough")

// Values calls fn for each value of each table. The values of a table are in the order of their
// keys.
func (r *Reader) Values(fn func(*store.Value) error) error {
	return inOrder(r.db, kindValue, nil, nil, func(key, data []byte) error {
		v, err := decodeValue(key, data)
		if err != nil {
			return damaged(key, err)
		}
		return fn(&v)
	})
}
