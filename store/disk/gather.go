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
func (b *backups) gather() ([]byte, error) {
	if g, ok := b.replicator.(Gatherer); ok {
		return g.Gather()
	}
	if b.replicator != nil {
		return nil, b.settle()
	}
	return nil, nil
}

// complete adds shards of other machines to a copy of the store. Each of them is as it was at one
// moment, but not all at the same. It also replaces the log of the copy, which it must do if the
// store hasErasures: Pebble reuses the files of its log, so they end with old writes.
func (b *backups) complete(folder string, absent []byte, hasErasures bool) error {
	if len(absent) == 0 && !hasErasures {
		return nil
	}
	db, err := pebble.Open(folder, &pebble.Options{
		FS: b.fs, Logger: integrity.Silent{}, DisableAutomaticCompactions: len(absent) == 0,
	})
	if err != nil {
		return err
	}
	for _, n := range absent {
		if err = stopped(b.stop); err != nil {
			break
		}
		err = b.replicator.(Gatherer).Copy(n, func(r io.Reader) error {
			replace, err := receiveShard(db, b.plainFS, folder, r, n)
			if err != nil {
				return err
			}
			return replace()
		})
		if err != nil {
			err = fmt.Errorf("shard %d from another node: %w", n, err)
			break
		}
	}
	return errors.Join(err, db.Flush(), db.Close())
}
