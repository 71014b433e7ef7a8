package disk

import (
	"context"
	"errors"
	"time"

	"github.com/uniomq/unio/store"
)

// The shrinkage is only in memory. So what was deleted just before a stop is found by a survey,
// which reads all keys once. So is what new data has replaced, when the store is nearly full.

const (
	// surveyDelay leaves the disk to the clients that connect after a start. Pebble also has its
	// estimates by then.
	surveyDelay = 2 * time.Second
	// Tables of up to so many bytes are surveyed without a sign that it pays.
	smallTables = 256 << 20
)

// surveyIfDue surveys the store once, if that is cheap or may be needed.
func (rc *reclaimer) surveyIfDue(ctx context.Context) error {
	if rc.isSurveyed.Load() {
		return nil
	}
	m := rc.db.Metrics()
	size, garbage := m.Total().TablesSize, int64(m.Table.Garbage.PointDeletionsBytesEstimate)
	if size > smallTables && !rc.isFull() && garbage*rewriteRatio < size-garbage {
		return nil
	}
	for n := range store.Shards {
		dead, err := rc.deadBytes(ctx, byte(n))
		if err != nil {
			return err
		}
		rc.shrunk.deleted(byte(n), max(dead-rc.shrunk[n].Load(), 0))
	}
	rc.isSurveyed.Store(true)
	return nil
}

// deadBytes returns the size of the keys and values of a shard that an iterator passes over,
// because they are deleted or replaced.
func (rc *reclaimer) deadBytes(ctx context.Context, shard byte) (int64, error) {
	it, err := rc.db.NewIter(wholeShard(shard))
	if err != nil {
		return 0, err
	}
	live := 0
	for more := it.First(); more && ctx.Err() == nil; more = it.Next() {
		value := it.LazyValue()
		live += len(it.Key()) + value.Len()
	}
	passed := it.Stats().InternalStats
	dead := int64(passed.KeyBytes+passed.ValueBytes) - int64(live)
	return dead, errors.Join(it.Close(), ctx.Err())
}
