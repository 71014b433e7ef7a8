package disk

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/store"
)

// Import replaces everything of a shard by what Export has written in another process. Until it
// returns, the caller must not call Apply, Gain or Import for the shard. After that Applied returns
// the index that the shard had there. After an error, or if the process ends meanwhile, the shard
// is as before. If the error wraps ErrExport, it says where the mistake is.
func (s *Store) Import(r io.Reader, n byte) error {
	select {
	case <-s.counted:
	case <-s.stop:
		return store.ErrClosed
	}
	replace, err := receiveShard(s.db, s.o.FS, s.dir, r, n)
	if err != nil {
		return err
	}
	return s.exchange(n, replace)
}

// Drop is Import for an empty shard. It also frees the space on the disk, until ctx ends.
func (s *Store) Drop(ctx context.Context, n byte) error {
	select {
	case <-s.counted:
	case <-s.stop:
		return store.ErrClosed
	}
	all := wholeShard(n)
	err := s.exchange(n, func() error {
		return s.db.DeleteRange(all.LowerBound, all.UpperBound, pebble.NoSync)
	})
	if err == nil {
		err = s.reading()
	}
	if err != nil {
		return err
	}
	defer s.inUse.RUnlock()
	size, err := s.db.EstimateDiskUsage(all.LowerBound, all.UpperBound)
	if err != nil || size < uint64(smallShard()) {
		return err
	}
	return s.db.Compact(ctx, all.LowerBound, all.UpperBound, false)
}

// exchange is swap, and returns when the new shard is counted and on the disk.
func (s *Store) exchange(n byte, replace func() error) error {
	then, err := s.swap(n, func() error { return s.fs.await(replace) })
	if err != nil {
		return err
	}
	s.countBodies(then, wholeShard(n))
	if err := s.machine.lengths.read(s.db, n, s.stop); err != nil {
		return err
	}
	// after swap, so that shards that arrive together share a sync
	if err := s.syncLog(); err != nil {
		return err
	}
	return s.spool.Wait()
}

// swap replaces the keys of a shard, and what the store knows of them. It returns the database as
// it is after that.
func (s *Store) swap(n byte, replace func() error) (then *pebble.Snapshot, err error) {
	s.cleaner.mu.Lock()
	defer s.cleaner.mu.Unlock()
	err = s.onCommitter(func(g *group) error {
		s.lose(g, n, store.ErrNotOwner)
		return nil
	})
	if err == nil {
		err = replace() // it may wait for the disk, so other shards go on meanwhile
	}
	if err != nil {
		return nil, err
	}
	err = s.onCommitter(func(*group) error {
		st, err := readState(s.db, n)
		if err != nil {
			return err
		}
		s.machine.shards[n] = shard{state: st}
		s.machine.bodies.forget(n)
		s.machine.lengths.forget(n)
		s.machine.bodies.older[n] = st.counter
		s.applied[n].Store(st.index)
		return s.machine.loadShard(n, &store.Recovery{})
	})
	if err != nil {
		return nil, err
	}
	return s.db.NewSnapshot(), nil
}

// smallShard is the size in bytes below which an exported shard is one batch. A larger one becomes
// a table of Pebble at once, so its data is written only one time.
func smallShard() int { return sizes.Choose("small shard", 1<<16, 128) }

// receiveShard reads an exported shard. The result replaces the shard by it, in one step.
func receiveShard(
	db *pebble.DB, fsys vfs.FS, dir string, r io.Reader, n byte,
) (replace func() error, err error) {
	in, all := bufio.NewReaderSize(r, smallShard()), wholeShard(n)
	if _, err := in.Peek(smallShard()); errors.Is(err, io.EOF) {
		b := db.NewBatch()
		err := errors.Join(b.DeleteRange(all.LowerBound, all.UpperBound, nil),
			readExport(in, n, func(key, value []byte) error { return b.Set(key, value, nil) }))
		return func() error { return db.Apply(b, pebble.NoSync) }, err
	} else if err != nil {
		return nil, err
	}
	// if the process ends, the next attempt replaces the file
	path := fsys.PathJoin(dir, fmt.Sprintf("shard-%d.import", n))
	f, err := fsys.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(f),
		sstable.WriterOptions{TableFormat: db.TableFormat()})
	if err := errors.Join(readExport(in, n, w.Set), w.Close()); err != nil {
		return nil, errors.Join(err, fsys.Remove(path))
	}
	return func() error {
		_, err := db.IngestAndExcise(context.Background(), []string{path}, nil, nil,
			pebble.KeyRange{Start: all.LowerBound, End: all.UpperBound})
		return err
	}, nil
}

// Discard removes everything of some shards from a store that no process has open.
func Discard(dir string, shards []byte) error {
	r, err := OpenReader(dir) // checks that dir has a store of this format
	if err != nil {
		return err
	}
	lock, err := r.release()
	if err != nil {
		return err
	}
	db, err := pebble.Open(dir, &pebble.Options{Lock: lock, Logger: integrity.Silent{}})
	if err != nil {
		return errors.Join(fmt.Errorf("store: %s: %w", dir, err), lock.Close())
	}
	for _, n := range shards {
		all := wholeShard(n)
		if err = db.DeleteRange(all.LowerBound, all.UpperBound, pebble.Sync); err != nil {
			break
		}
	}
	return errors.Join(err, db.Close(), lock.Close())
}
