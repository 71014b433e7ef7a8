package disk

import (
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/storage/integrity"
)

// A Gatherer is a Replicator whose store has perhaps not all shards, or is behind others. A backup
// needs it to be complete.
type Gatherer interface {
	Replicator
	// Gather waits until this store has everything that was acknowledged before the call. It
	// returns the shards that the store does not have at all.
	Gather() (absent []byte, err error)
	// Copy calls read with what Export writes about a shard on another machine. If that fails, it
	// tries the next machine.
	Copy(shard byte, read func(io.Reader) error) error
}

// gather returns the shards that a backup must get from other machines. Without a Gatherer there
// are none.
func (s *Store) gather() ([]byte, error) {
	if g, ok := s.o.Replicator.(Gatherer); ok {
		return g.Gather()
	}
	if s.o.Replicator != nil {
		return nil, s.Settle()
	}
	return nil, nil
}

// complete adds shards of other machines to a copy of the store. Each of them is as it was at one
// moment, but not all at the same.
func (s *Store) complete(folder string, absent []byte) error {
	if len(absent) == 0 {
		return nil
	}
	db, err := pebble.Open(folder, &pebble.Options{FS: s.fs, Logger: integrity.Silent{}})
	if err != nil {
		return err
	}
	to := &Store{o: s.o, db: db, fs: s.fs, dir: folder}
	for _, n := range absent {
		if err = stopped(s.stop); err != nil {
			break
		}
		err = s.o.Replicator.(Gatherer).Copy(n, func(r io.Reader) error { return to.replace(n, r) })
		if err != nil {
			err = fmt.Errorf("shard %d from another node: %w", n, err)
			break
		}
	}
	return errors.Join(err, db.Flush(), db.Close())
}

// replace replaces a shard in a database that nobody else uses.
func (s *Store) replace(n byte, r io.Reader) error {
	replace, err := s.receive(r, n)
	if err != nil {
		return err
	}
	return replace()
}
