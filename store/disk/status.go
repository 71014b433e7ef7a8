package disk

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
)

// Damaged returns the damage that the last backup has found in the files of the store, or nil. The
// store still works, but Open would refuse these files.
func (s *Store) Damaged() error {
	if err := s.backups.damaged.Load(); err != nil {
		return *err
	}
	return nil
}

// noteDamage keeps the result of a check of all files for Damaged, and returns it.
func (b *backups) noteDamage(err error) error {
	switch {
	case err == nil:
		b.damaged.Store(nil)
	case errors.Is(err, ErrDamaged):
		if b.damaged.Swap(&err) == nil {
			b.log.Error(fmt.Sprintf("store: %s: no backup was created: %v", b.dir, err))
		}
	}
	return err
}

// Exists reports whether a folder has a Pebble database, such as a store.
func Exists(dir string) (bool, error) {
	is, err := isStore(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return is, err
}

// AppliedIn returns what Store.Applied would return for each shard of the store in a folder. A
// process may have the store open.
func AppliedIn(dir string) (applied [store.Shards]uint64, err error) {
	return ofEachShard(dir, func(st shardState) uint64 { return st.index })
}

// EpochsIn returns the epoch of each shard of the store in a folder: see [Store.Epoch]. A process
// may have the store open.
func EpochsIn(dir string) (epochs [store.Shards]uint64, err error) {
	return ofEachShard(dir, func(st shardState) uint64 { return st.epoch })
}

func ofEachShard(dir string, field func(shardState) uint64) (all [store.Shards]uint64, _ error) {
	db, l, err := openToRead(vfs.Default, dir)
	if err != nil {
		return all, err
	}
	if l.old() {
		err = ErrOldFormat
	}
	for shard := 0; shard < store.Shards && err == nil; shard++ {
		var st shardState
		st, err = readState(db, byte(shard))
		all[shard] = field(st)
	}
	return all, errors.Join(err, db.Close())
}
