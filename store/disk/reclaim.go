package disk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// Pebble frees the room of deleted keys in compactions, which only new writes start. That is enough
// while new data replaces the old. So the store counts by how much each shard has shrunk, and the
// reclaimer compacts those where that is worth the writing. ADR 145 has the reasons.

const (
	// A compaction may rewrite so many bytes for each byte that it frees.
	rewriteRatio     = 4
	fullRewriteRatio = 32
	// maxReclaimDelay is how many seconds the reclaimer waits for the end of a deletion.
	maxReclaimDelay = 10
	// After a compaction has failed, the reclaimer pauses for a time that doubles between these.
	minReclaimPause = 10 * time.Second
	maxReclaimPause = 10 * time.Minute
)

// shrinkage estimates for each shard how many bytes were deleted and not replaced by new ones.
type shrinkage [store.Shards]atomic.Int64

func (s *shrinkage) deleted(shard byte, bytes int64) { s[shard].Add(bytes) }

// added notes new data. It also takes back what the reclaimer has freed.
func (s *shrinkage) added(shard byte, bytes int64) {
	for {
		old := s[shard].Load()
		if old == 0 || s[shard].CompareAndSwap(old, max(old-bytes, 0)) {
			return
		}
	}
}

func (s *shrinkage) total() (bytes int64) {
	for i := range s {
		bytes += s[i].Load()
	}
	return bytes
}

// noteDeletion counts a key whose size only the database knows, before it is deleted.
func (m *machine) noteDeletion(key []byte) error {
	value, closer, err := m.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	m.shrunk.deleted(key[0], int64(len(key)+len(value)))
	return closer.Close()
}

// reclaimTrigger decides when the reclaimer has work.
type reclaimTrigger struct {
	last    int64 // This was the total shrinkage a second ago.
	waited  int   // For so many seconds it has been growing.
	wasFull bool
}

// isDue is called once a second. It reports true when a deletion has ended or has lasted long, so
// that the same data is not rewritten many times.
func (t *reclaimTrigger) isDue(shrunk int64, isFull bool) bool {
	grows, hasFilled := shrunk > t.last, isFull && !t.wasFull
	t.last, t.wasFull = shrunk, isFull
	if grows && t.waited < maxReclaimDelay {
		t.waited++
		return false
	}
	isDue := t.waited > 0 || hasFilled
	t.waited = 0
	return isDue
}

// reclaimer gives the disk space of deleted data back, by compactions.
type reclaimer struct {
	db      *pebble.DB
	dir     string
	reserve uint64 // This is Options.Reserve.
	log     *slog.Logger
	stop    <-chan struct{}
	shrunk  *shrinkage
	isFull  func() bool
	// While one of these returns an error, no compaction begins.
	failed, stalled func() error

	trigger    reclaimTrigger // Only wakeIfDue uses it.
	due        chan struct{}  // It wakes run.
	isSurveyed atomic.Bool    // The shrinkage includes what was deleted before the start.
	// needsRoom asks for another survey, because the store is nearly full. The shrinkage does not
	// show deleted data that new data has replaced, as in a queue that displaces its oldest.
	needsRoom atomic.Bool
}

// minGain returns the least number of bytes for which a compaction is started.
func (rc *reclaimer) minGain() int64 { return int64(min(rc.reserve/64, 1<<20)) }

// wakeIfDue wakes run when a deletion has ended that may be worth a compaction. One goroutine calls
// it, once a second.
func (rc *reclaimer) wakeIfDue() {
	shrunk, isFull := rc.shrunk.total(), rc.isFull()
	if isFull && !rc.trigger.wasFull {
		rc.needsRoom.Store(true)
	}
	isDue := rc.trigger.isDue(shrunk, isFull)
	// A compaction in the middle of a deletion would rewrite what is about to go.
	if rc.trigger.waited == 0 && rc.needsRoom.Swap(false) {
		rc.isSurveyed.Store(false)
		isDue = true
	}
	if !isDue || shrunk < rc.minGain() && rc.isSurveyed.Load() {
		return
	}
	select {
	case rc.due <- struct{}{}:
	default:
	}
}

// run reclaims once after the start, and then whenever that is due, until the store is closed.
func (rc *reclaimer) run() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		<-rc.stop
		cancel()
	}()
	afterStart := time.After(surveyDelay)
	for {
		select {
		case <-afterStart:
		case <-rc.due:
		case <-rc.stop:
			return
		}
		for failures := 0; ; failures++ {
			err := rc.reclaim(ctx)
			if err == nil || ctx.Err() != nil {
				break
			}
			pause := backoff.Delay(minReclaimPause, maxReclaimPause, failures)
			rc.log.Warn(fmt.Sprintf("store: %s: the room of deleted data cannot be freed now: %v; "+
				"retrying in %v", rc.dir, err, pause))
			if !clock.Sleep(ctx, pause) {
				return
			}
		}
	}
}

// reclaim compacts the shards that have shrunk enough.
func (rc *reclaimer) reclaim(ctx context.Context) error {
	if rc.failed() != nil {
		return nil
	}
	if err := rc.surveyIfDue(ctx); err != nil {
		return err
	}
	shards, err := rc.measureShards()
	if err != nil {
		return err
	}
	rule := reclaimRule{ratio: rewriteRatio, minGain: rc.minGain(), maxSize: int64(rc.reserve / 2)}
	if rc.isFull() {
		rule.ratio = fullRewriteRatio
	}
	for _, r := range rule.choose(shards) {
		// A compaction begins with a flush, whose table would wait in memory.
		if err := errors.Join(rc.failed(), rc.stalled()); err != nil {
			return err
		}
		lower, upper := wholeShard(byte(r.first)).LowerBound, wholeShard(byte(r.last)).UpperBound
		// With parallelize Pebble works in pieces, and each frees its room before the next begins.
		if err := rc.db.Compact(ctx, lower, upper, true); err != nil {
			return err
		}
		for n := r.first; n <= r.last; n++ {
			rc.shrunk.added(byte(n), shards[n].gain)
		}
	}
	return nil
}

// shardRange is some adjacent shards, with the bytes that they have in tables, and those of them
// that a compaction should free.
type shardRange struct {
	first, last int
	size, gain  int64
}

// measureShards returns a range for each shard.
func (rc *reclaimer) measureShards() ([]shardRange, error) {
	shards := make([]shardRange, store.Shards)
	for n := range shards {
		keys := wholeShard(byte(n))
		size, err := rc.db.EstimateDiskUsage(keys.LowerBound, keys.UpperBound)
		if err != nil {
			return nil, err
		}
		shrunk := rc.shrunk[n].Load()
		gain := min(shrunk, int64(size))
		rc.shrunk.added(byte(n), shrunk-gain) // That much has never reached a table.
		shards[n] = shardRange{first: n, last: n, size: int64(size), gain: gain}
	}
	return shards, nil
}

// reclaimRule says which compactions are worth their writes.
type reclaimRule struct {
	ratio   int64
	minGain int64
	// maxSize bounds a range of several shards, so that its new tables fit beside the old ones.
	maxSize int64
}

func (rule reclaimRule) pays(r shardRange) bool { return r.gain*rule.ratio >= r.size-r.gain }

// choose returns the ranges to compact. It joins shards as far as it can, because each compaction
// also rewrites the newest tables, which span all shards.
func (rule reclaimRule) choose(shards []shardRange) (chosen []shardRange) {
	for n := 0; n < len(shards); n++ {
		best := shards[n]
		if best.gain == 0 {
			continue
		}
		joined := best
		for _, next := range shards[n+1:] {
			joined.last = next.last
			joined.size += next.size
			joined.gain += next.gain
			if joined.size > rule.maxSize {
				break
			}
			if next.gain > 0 && rule.pays(joined) {
				best = joined
			}
		}
		if best.gain >= rule.minGain && rule.pays(best) {
			chosen = append(chosen, best)
			n = best.last
		}
	}
	return chosen
}
