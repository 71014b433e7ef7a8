package disk

import (
	"context"
	"crypto/sha256"
	"fmt"

	versions "github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// A backup copies the files of the database, which have the bytes of a deleted key until a
// compaction rewrites them. That is not good enough for messages that an operator has erased. So
// the first backup after an erasure compacts the store. The erasure itself does not, because any
// tenant could then make the broker rewrite all its data again and again.

// compactErased compacts the store if messages were erased since it last did so in this run. It
// reports whether any were ever erased.
func (b *backups) compactErased() (hasErasures bool, _ error) {
	hash := sha256.New()
	err := scanValues(b.db, b.stop, store.Range{Table: versions.ErasureTable},
		func(_ string, data []byte) bool {
			hasErasures = true
			_, _ = hash.Write(data) // It never fails.
			return true
		})
	erasures := [sha256.Size]byte(hash.Sum(nil))
	if err != nil || !hasErasures || erasures == b.compactedErasures {
		return hasErasures, err
	}
	if b.isBehind() {
		return true, b.behind()
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-b.stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	lower, upper := wholeShard(0).LowerBound, wholeShard(store.Shards-1).UpperBound
	// With parallelize Pebble works in pieces, and each frees its room before the next begins.
	if err := b.db.Compact(ctx, lower, upper, true); err != nil {
		return true, fmt.Errorf("compact the files that have erased messages: %w", err)
	}
	b.compactedErasures = erasures
	return true, nil
}
