package spool

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// OpenDB opens the database within its share of the memory and of the descriptors, and calls Start.
// o.FS must be s, or lie above it. o.MemTableSize is an upper limit, unless it is 0.
func (s *FS) OpenDB(
	dir string, o *pebble.Options, memory resources.Memory, failed func(error),
) (*pebble.DB, error) {
	if size := uint64(memory.MemTable()); o.MemTableSize == 0 || size < o.MemTableSize {
		o.MemTableSize = size
	}
	o.CacheSize = memory.Database()
	tables := resources.OpenFiles().Tables()
	o.FileCache = pebble.NewFileCache(max(tables/32, 1), tables)
	defer o.FileCache.Unref()
	o.AddEventListener(s.listener())
	o.Experimental.CompactionScheduler = new(scheduler)
	db, err := pebble.Open(dir, o)
	if err != nil {
		s.Stop()
		return nil, err
	}
	if err := s.Start(failed); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}
