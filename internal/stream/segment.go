package stream

import (
	"math"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/internal/stream/bucket"
)

// The owner of a partition remembers buckets by segments of ordinals, and not by times. A message
// that arrives late has a new ordinal, so a segment changes in only two ways: the newest one grows,
// and trimming takes messages away. Both can be seen without a read, so nothing has to invalidate
// the cache, and neither appending nor trimming knows of it. An erasure changes the key.

const (
	// segmentOrdinals is the length of a segment.
	segmentOrdinals = 8192
	// The cache has one share of memory_limit, and at most maxSegmentBytes.
	segmentShares, maxSegmentBytes = 32, 16 << 20
	// segmentOverhead is about the memory of a segment without its series and its key's texts.
	segmentOverhead = 256
	// To parse a payload, a reader has one share of memory_limit, as a tenant's flow has. No
	// payload needs more than maxPayloadBytes.
	payloadShares, maxPayloadBytes = 32, 16 << 20
	// All readers together have one of readerShares of memory_limit.
	readerShares = 8
	// bucketTime is how long an owner works on one request for buckets.
	bucketTime = time.Second
)

// A segment has the buckets of the messages between two ordinals. It never changes.
type segment struct {
	after, upTo uint64
	// indexed is how many messages of the filter the index of a history had between them.
	indexed int
	// It has only the buckets that begin at from or later, and before to. These are all, unless
	// there would be more than maxSegmentSeries.
	from, to int64
	series   []bucket.Series
	// skipped is as bucketAnswer.Skipped.
	skipped []bucket.Series
}

func emptySegment(after uint64) *segment {
	return &segment{after: after, upTo: after, from: math.MinInt64, to: math.MaxInt64}
}

func (s *segment) covers(grid bucket.Grid) bool { return s.from <= grid.From && grid.To <= s.to }

// segmentKey has all that the buckets of a segment depend on, except for its messages.
type segmentKey struct {
	log    string
	epoch  uint64
	clock  dates // Its Now is 0, so it changes only with what is known about the system clock.
	filter string
	fields string
	step   int64
	number uint64
	erased uint64 // This is coverage.Erasures.Batches.
	// payloadBytes is the memory for parsing one payload. It decides which ones are skipped.
	payloadBytes int64
}

// segmentCache has the segments of all partitions of a node. Any goroutine may use it.
type segmentCache struct {
	memoryLimit func() int64
	// readers has a slot for each goroutine that reads a segment. Tenants take turns.
	readers fairpool.Slots
	budgets *metering.Accounts // It is Options.Budgets.
	// workTime is bucketTime, except in tests.
	workTime time.Duration

	mu sync.Mutex
	// When recent has half of the room, it replaces older. A segment in use moves to recent.
	recent, older map[segmentKey]*segment
	recentBytes   int
}

func newSegmentCache(memoryLimit func() int64) *segmentCache {
	return &segmentCache{
		memoryLimit: memoryLimit, workTime: bucketTime, recent: make(map[segmentKey]*segment),
	}
}

// divideMemory returns the memory that a reader may use to parse one payload. It makes a slot in
// readers for every other core, as far as the current memory_limit allows, and at least one.
func (c *segmentCache) divideMemory() (payloadBytes int64) {
	limit := c.memoryLimit()
	each := max(fairbuf.Share(limit, payloadShares, maxPayloadBytes), value.BriefBytes)
	readers := cores.Count() / 2
	if limit > 0 {
		readers = fairbuf.Share(limit, readerShares*each, readers)
	}
	c.readers.SetLimits(max(readers, 1), 0)
	return int64(each)
}

// get returns nil if the cache lacks the segment.
func (c *segmentCache) get(key segmentKey) *segment {
	c.mu.Lock()
	recent, older := c.recent[key], c.older[key]
	c.mu.Unlock()
	if recent != nil || older == nil {
		return recent
	}
	c.put(key, older)
	return older
}

// room returns the bytes of one generation. A query can rely on only so much, because it uses its
// segments in the same order each time.
func (c *segmentCache) room() int {
	return max(fairbuf.Share(c.memoryLimit(), segmentShares, maxSegmentBytes)/2, 1)
}

func (c *segmentCache) put(key segmentKey, s *segment) {
	room, size := c.room(), s.size(key)
	if size > room {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if replaced := c.recent[key]; replaced != nil {
		c.recentBytes -= replaced.size(key)
	}
	if c.recentBytes+size > room {
		c.older, c.recent, c.recentBytes = c.recent, make(map[segmentKey]*segment), 0
	}
	delete(c.older, key)
	c.recent[key] = s
	c.recentBytes += size
}

func (s *segment) size(key segmentKey) int {
	return segmentOverhead + len(key.filter) + len(key.fields) +
		bucket.Size(s.series) + bucket.Size(s.skipped)
}
