package stream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/stream/bucket"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// maxSegmentSeries is more than maxSeries, because a segment reaches beyond the range of a query.
// A segment that would have more keeps only the buckets of that range.
const maxSegmentSeries = 4 * maxSeries

// summary is the work of an owner on one BucketQuery.
type summary struct {
	p     *partition
	q     *BucketQuery
	dates dates
	key   segmentKey // It lacks the number.

	newest uint64        // Later messages are left to the next query.
	index  topicOrdinals // In a history it has the messages of the filter.
	// hasRead is false until the first read, which is made even if the time is over. So each
	// request gets further than the last one.
	hasRead bool
}

// buckets answers a BucketQuery, as far as it gets in bucketTime.
func (p *partition) buckets(ctx context.Context, q *BucketQuery) (*bucketAnswer, error) {
	if q.Grid.Step <= 0 {
		return nil, fmt.Errorf("%w: buckets need a step", ErrInvalid)
	}
	s := summary{p: p, q: q, dates: p.dates(), newest: p.log.Size().Newest}
	s.key = segmentKey{
		log: p.id, epoch: p.epoch, clock: s.dates,
		filter: q.Filter, fields: fmt.Sprintf("%q", q.Fields), step: q.Grid.Step,
		payloadBytes: p.segments.divideMemory(), erased: p.record.current.Load().Erasures.Batches,
	}
	s.key.clock.Now = 0
	a, err := s.run(ctx)
	if errors.Is(err, ErrTooManySeries) {
		return &bucketAnswer{TooManySeries: true}, nil
	}
	return a, errors.Join(err, ctx.Err())
}

// run goes through the segments of the range, the newest one first.
func (s *summary) run(ctx context.Context) (*bucketAnswer, error) {
	p, grid := s.p, s.q.Grid
	if p.history != nil {
		if ready, err := p.awaitIndex(ctx, s.newest); !ready {
			return &bucketAnswer{PartialBefore: grid.To}, err
		}
		var err error
		s.index, err = p.history.ordinalsOfFilter(s.q.Filter)
		if err != nil {
			return nil, err
		}
	}
	span, err := s.spanOfRange()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, p.segments.workTime)
	defer cancel()
	var table, skipped bucket.Table
	a := new(bucketAnswer)
	for last := s.lastUpTo(span.To); last > span.After; {
		number := (last - 1) / segmentOrdinals
		seg, err := s.segment(ctx, number)
		if err != nil {
			return nil, err
		}
		a.CacheShare += float64(seg.size(s.key)) / float64(p.segments.room())
		if seg.upTo < last {
			a.PartialBefore, err = s.firstBucketAfter(last)
			if err != nil {
				return nil, err
			}
			break
		}
		table.Merge(seg.series, grid.From, grid.To)
		skipped.Merge(seg.skipped, grid.From, grid.To)
		if table.Len() > maxSeries {
			return nil, ErrTooManySeries
		}
		last = s.lastUpTo(number * segmentOrdinals)
	}
	a.Series, a.Skipped = table.Series(), skipped.Series()
	return a, nil
}

// spanOfRange returns the ordinals between which the messages of the grid are.
func (s *summary) spanOfRange() (store.Span, error) {
	after, err := s.p.bisect(s.q.Grid.From - s.p.skew)
	if err != nil || s.q.Grid.To > s.dates.Now {
		return store.Span{After: after, To: s.newest}, err
	}
	end, err := s.p.seekEnd(s.q.Grid.To, s.newest)
	return store.Span{After: after, To: end.Ordinal - 1}, err
}

// lastUpTo returns the newest ordinal up to one that may be a message of the filter, or 0.
func (s *summary) lastUpTo(ordinal uint64) uint64 {
	if s.p.history == nil {
		return ordinal
	}
	return s.index.lastUpTo(ordinal)
}

// firstBucketAfter returns the start of the first bucket that has no message up to an ordinal. Like
// bisect, it relies on times being in order beyond one chunk.
func (s *summary) firstBucketAfter(ordinal uint64) (int64, error) {
	chunk, err := s.p.log.Read(store.Span{To: ordinal, Reverse: true},
		make([]store.Delivery, 0, disorderChunk))
	grid := s.q.Grid
	latest := grid.From
	for _, d := range chunk {
		latest = max(latest, s.dates.of(&d)+s.p.skew)
	}
	return min(grid.StartOf(latest)+grid.Step, grid.To), err
}

// segment returns a segment with the messages that it has now. If ctx ends, it lacks the last ones.
func (s *summary) segment(ctx context.Context, number uint64) (*segment, error) {
	cache, key := s.p.segments, s.key
	key.number = number
	end := min((number+1)*segmentOrdinals, s.newest)
	if seg := s.cached(key); seg.upTo >= end || s.hasRead && ctx.Err() != nil {
		return seg, nil
	}
	if cache.budgets.AwaitBudget(ctx, s.q.Payer) != nil ||
		cache.readers.Acquire(ctx, s.p.tenant) != nil {
		return s.cached(key), nil
	}
	defer cache.readers.Release(s.p.tenant)
	seg := s.cached(key) // Another query may have read it meanwhile.
	if seg.upTo >= end {
		return seg, nil
	}
	seg, err := s.extend(ctx, seg, end)
	if err != nil {
		return nil, err
	}
	cache.put(key, seg)
	s.hasRead = true
	return seg, nil
}

// cached returns a segment of the cache, or an empty one if that has lost messages since, or lacks
// a part of the range.
func (s *summary) cached(key segmentKey) *segment {
	after := key.number * segmentOrdinals
	if s.p.history == nil {
		after = max(after, s.p.floor.Load())
	}
	seg := s.p.segments.get(key)
	if seg == nil || seg.after != after || !seg.covers(s.q.Grid) ||
		seg.indexed != s.index.count(after, seg.upTo) {
		return emptySegment(after)
	}
	return seg
}

// extend returns a segment that also has the messages up to an ordinal, or those that were read
// before ctx ended.
func (s *summary) extend(ctx context.Context, old *segment, end uint64) (*segment, error) {
	var table, skipped bucket.Table
	table.Merge(old.series, old.from, old.to)
	skipped.Merge(old.skipped, old.from, old.to)
	seg := &segment{after: old.after, upTo: end, from: old.from, to: old.to}
	isTooMany := false
	err := s.read(store.Span{After: old.upTo, To: end}, func(d store.Delivery) bool {
		start := s.q.Grid.StartOf(s.dates.of(&d))
		if seg.from <= start && start < seg.to {
			if err := s.add(&table, d.Message, start); err != nil {
				skipped.Add("", 0, start, 0)
			}
		}
		if table.Len() > maxSegmentSeries {
			all := table.Series()
			table, seg.from, seg.to = bucket.Table{}, s.q.Grid.From, s.q.Grid.To
			table.Merge(all, seg.from, seg.to)
			isTooMany = table.Len() > maxSeries
		}
		if ctx.Err() != nil {
			seg.upTo = d.Ordinal
			return false
		}
		return !isTooMany
	})
	if isTooMany {
		return nil, ErrTooManySeries
	}
	seg.series, seg.indexed = table.Series(), s.index.count(seg.after, seg.upTo)
	seg.skipped = skipped.Series()
	return seg, err
}

// read calls each for the messages of a span, until it returns false. In a history it reads only
// those of the filter.
func (s *summary) read(span store.Span, each func(store.Delivery) bool) error {
	if s.p.history != nil {
		return s.p.readAt(s.index.between(span.After, span.To), each)
	}
	buffer := make([]store.Delivery, 0, readChunk())
	for span.After < span.To {
		chunk, err := s.p.log.Read(span, buffer)
		if err != nil || len(chunk) == 0 {
			return err
		}
		for _, d := range chunk {
			if !each(d) {
				return nil
			}
			span.After = d.Ordinal
		}
	}
	return nil
}

// add adds the numbers of a message to the buckets that begin at start, if it matches the filter.
// The error is that of bucket.Numbers.
func (s *summary) add(table *bucket.Table, m *store.Message, start int64) error {
	if !topic.Match(s.q.Filter, m.Topic) {
		return nil
	}
	numbers, err := bucket.Numbers(m.Payload, s.q.Fields, s.key.payloadBytes)
	for _, number := range numbers {
		table.Add(m.Topic, number.Field, start, number.Value)
	}
	return err
}

// topicOrdinals has the ascending ordinals of each of some topics of a history, at one moment.
type topicOrdinals [][]uint64

// ordinalsOfFilter copies no ordinals, because the index never overwrites one.
func (h *history) ordinalsOfFilter(filter string) (all topicOrdinals, _ error) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if !strings.ContainsAny(filter, "+#") {
		if element := h.topics[filter]; element != nil {
			all = append(all, element.Value.(*topicIndex).ordinals)
		}
		return all, nil
	}
	for element := h.byAge.Front(); element != nil; element = element.Next() {
		if t := element.Value.(*topicIndex); topic.Match(filter, t.name) {
			all = append(all, t.ordinals)
		}
		if len(all) > maxBucketTopics {
			return nil, ErrTooManySeries
		}
	}
	return all, nil
}

// within returns the part of some ascending ordinals that is after one and up to another.
func within(ordinals []uint64, after, upTo uint64) []uint64 {
	first, _ := slices.BinarySearch(ordinals, after+1)
	end, _ := slices.BinarySearch(ordinals, upTo+1)
	return ordinals[first:end]
}

func (t topicOrdinals) count(after, upTo uint64) (n int) {
	for _, ordinals := range t {
		n += len(within(ordinals, after, upTo))
	}
	return n
}

// between returns the ordinals of all topics in ascending order.
func (t topicOrdinals) between(after, upTo uint64) (all []uint64) {
	for _, ordinals := range t {
		all = append(all, within(ordinals, after, upTo)...)
	}
	slices.Sort(all)
	return all
}

// lastUpTo returns the highest ordinal up to one, or 0.
func (t topicOrdinals) lastUpTo(upTo uint64) (last uint64) {
	for _, ordinals := range t {
		if part := within(ordinals, 0, upTo); len(part) > 0 {
			last = max(last, part[len(part)-1])
		}
	}
	return last
}
