package stream

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logset"
	"github.com/uniomq/unio/store"
)

// limits are the share of a stream's limits that one partition has.
type limits struct {
	age      time.Duration // 0 means that there is no limit.
	bytes    int64
	messages int64
	topics   int
	batch    int // One transaction settles at most so many messages.
}

// A history keeps at most so many messages, because its index is in memory.
const (
	maxHistory       = 5_000_000
	maxTenantHistory = 500_000
)

// With a memory_limit, the index of a tenant's partition has one share of it for its messages, and
// one for its topics. Each of these takes at most so many bytes.
const (
	tenantIndexShares          = 256
	messageMemory, topicMemory = 10, 200 + topicBytes
)

// limitsOf returns the limits of each partition. memoryLimit is 0 if there is none.
func limitsOf(st *catalog.Stream, memoryLimit int64) limits {
	n := len(st.Logs)
	l := limits{
		age: st.MaxAge, bytes: st.MaxBytes / int64(n), messages: math.MaxInt64 / 2,
		topics: (st.Definition.MaxTopics + n - 1) / n,
	}
	l.batch = maxBatch
	if memoryLimit > 0 {
		l.batch = max(int(min(memoryLimit/batchShares/settleMemory, maxBatch)), readChunk())
	}
	switch {
	case st.Definition.Keep == 0:
	case st.Tenant == "":
		l.messages = maxHistory / int64(n)
	default:
		l.messages = maxTenantHistory / int64(n)
		if share := memoryLimit / tenantIndexShares; share > 0 {
			l.messages = min(l.messages, share/messageMemory)
			l.topics = min(l.topics, int(max(share/topicMemory, 1)))
		}
	}
	return l
}

const (
	// trimPeriod is how often a partition is trimmed, unless it is far beyond a limit. Fewer trims
	// write less, which spares SD cards.
	trimPeriod = 10 * time.Second
	// clockPatience is for how long a run deletes nothing for its age. A machine that has booted
	// with a clock far ahead has got the right time by then.
	clockPatience = 10 * time.Minute
	// slackDivisor gives the excess at which a partition is trimmed early: 5 % of a limit.
	slackDivisor = 20
	// maxEvicted is how many evicted messages of a history make it trim early. It then spares the
	// last graceEvicted, for live readers.
	maxEvicted, graceEvicted = 1 << 16, 1 << 14
	// One transaction settles twice as many messages as have arrived since the last one, within
	// these bounds. So trimming gains on any publishers, and otherwise delays no commit for long.
	minBatch, maxBatch = 2048, 1 << 15
	// With a memory_limit, the transaction takes one share of it, and settleMemory for each
	// message.
	batchShares, settleMemory = 256, 512

	leastOverhead   = logset.MessageOverhead
	overheadSamples = 32
)

// trimmer settles the messages that a partition must not keep. Only partition.maintain uses it.
type trimmer struct {
	p   *partition
	due time.Time // This is when the next periodic trim is.
	// maxBytes is the limit of the partition, or less while the disk needs room.
	maxBytes int64
	// ripe is how many messages had been evicted at the last periodic trim. The others stay for one
	// more period, so that a live reader of a history does not miss them.
	ripe    int
	sampled uint64 // This was the newest ordinal when the overhead was last estimated.

	batch      []uint64 // These ordinals are settled next.
	batchBytes int64
	batchLimit int
	settledAt  uint64 // This was the newest ordinal when the last batch was settled.
}

// trim trims the partition if its period is over, or if it is far beyond a limit.
func (t *trimmer) trim(ctx context.Context) error {
	p := t.p
	isDue := !time.Now().Before(t.due)
	if isDue {
		t.due = time.Now().Add(trimPeriod)
		if err := t.estimateOverhead(); err != nil {
			return err
		}
	}
	t.adaptToDisk(isDue)
	size := p.log.Size()
	isOver := p.storedBytes(size) > t.maxBytes+t.maxBytes/slackDivisor ||
		size.Messages > p.limits.messages+p.limits.messages/slackDivisor
	if p.history != nil {
		if err := t.trimEvicted(ctx, isDue, isOver); err != nil {
			return err
		}
	}
	if !isDue && !isOver {
		return nil
	}
	if err := t.trimOldest(ctx); err != nil || p.history == nil {
		return err
	}
	return t.trimLargest(ctx)
}

// trimLargest takes messages from the topics that need the most room, until a history is within its
// limits.
func (t *trimmer) trimLargest(ctx context.Context) error {
	p := t.p
	for size := p.log.Size(); t.exceeds(size) && ctx.Err() == nil; size = p.log.Size() {
		overhead := p.overhead.Load()
		messages, bytes := size.Messages, p.storedBytes(size)
		if p.history.indexedUpTo() < size.Newest { // The later messages must not displace others.
			messages, bytes = p.history.size(overhead)
		}
		n := p.history.shed(messages-p.limits.messages, bytes-t.maxBytes, overhead)
		if n == 0 {
			break
		}
		t.countCut(n)
		if err := t.trimEvicted(ctx, false, true); err != nil {
			return err
		}
	}
	return p.raiseFloor()
}

// countCut counts messages that the size has removed, if the operator has expected them to stay.
func (t *trimmer) countCut(n int64) {
	switch p := t.p; {
	case t.maxBytes < p.limits.bytes:
		p.cuts.byDisk.add(n)
	case p.limits.age > 0 || p.history != nil:
		p.cuts.bySize.add(n)
	}
}

// trimEvicted settles messages that have left the index of a history.
func (t *trimmer) trimEvicted(ctx context.Context, isDue, isOver bool) error {
	h, n := t.p.history, 0
	switch {
	case isOver || t.exceeds(t.p.log.Size()) && isDue: // They go before the oldest that are kept.
		n = len(h.evicted)
	case len(h.evicted) > maxEvicted:
		n = len(h.evicted) - graceEvicted
	case isDue:
		n = t.ripe
	}
	if n > 0 && !h.losses.areStored {
		if err := t.p.record.change(ctx, h.storeLosses); err != nil {
			return err
		}
	}
	ordinals := h.evicted[:n]
	if n > 0 {
		h.evicted = slices.Clone(h.evicted[n:])
	}
	t.ripe = max(t.ripe-n, 0)
	if isDue {
		t.ripe = len(h.evicted)
	}
	slices.Sort(ordinals)
	var failed error
	err := t.p.readAt(ordinals, func(d store.Delivery) bool {
		if t.add(d) {
			failed = t.settle()
		}
		return failed == nil
	})
	if failed != nil {
		return failed
	}
	if err != nil {
		return err
	}
	return t.settle()
}

// exceeds reports whether a size is beyond the limits of the partition.
func (t *trimmer) exceeds(size broker.LogSize) bool {
	return t.p.storedBytes(size) > t.maxBytes || size.Messages > t.p.limits.messages
}

// trimOldest settles the oldest messages, until the partition is within its limits. In a
// history it applies only max_age.
func (t *trimmer) trimOldest(ctx context.Context) error {
	p := t.p
	size, dates := p.log.Size(), p.log.Dates()
	span := store.Span{After: p.floor.Load(), To: size.Newest}
	if p.history != nil {
		span.To = p.history.indexedUpTo()
	}
	cut := int64(0)
	defer func() { t.countCut(cut) }()
	mayExpire := !time.Now().Before(p.expiresFrom)
	mustGo := func(m *store.Message) bool {
		if p.limits.age > 0 && dates.AgeOf(m.Accepted) > p.limits.age {
			return mayExpire || p.history == nil && t.exceeds(size)
		}
		isCut := p.history == nil && t.exceeds(size)
		if isCut {
			cut++
		}
		return isCut
	}
	buffer := make([]store.Delivery, 0, 1) // Mostly the oldest message stays.
	for done := false; !done && ctx.Err() == nil; {
		chunk, err := p.log.Read(span, buffer)
		if err != nil {
			return err
		}
		n, isFull := 0, false
		for ; n < len(chunk) && mustGo(chunk[n].Message); n++ {
			size.Messages, size.Bytes = size.Messages-1, size.Bytes-chunk[n].Message.Size()
			span.After, isFull = chunk[n].Ordinal, t.add(chunk[n])
		}
		if p.history != nil {
			p.history.forget(chunk[:n])
		}
		done = n == 0 || n < len(chunk)
		if !done && cap(buffer) < readChunk() {
			buffer = make([]store.Delivery, 0, readChunk())
		}
		if done || isFull {
			p.floor.Store(span.After) // A reader that finds a gap must know that it was trimmed.
			if err := t.settle(); err != nil {
				return err
			}
		}
	}
	return p.raiseFloor()
}

// add adds a message to the batch, and reports whether that is full.
func (t *trimmer) add(d store.Delivery) (isFull bool) {
	t.batch = append(t.batch, d.Ordinal)
	t.batchBytes += d.Message.Size()
	return len(t.batch) >= min(max(t.batchLimit, minBatch), t.p.limits.batch)
}

// settle settles the batch, and waits for the store.
func (t *trimmer) settle() error {
	batch, bytes := t.batch, t.batchBytes
	t.batch, t.batchBytes = nil, 0
	if len(batch) == 0 {
		return nil
	}
	done := make(chan error, 1)
	if err := t.p.log.Trim(batch, bytes, func(err error) { done <- err }); err != nil {
		return err
	}
	err := <-done
	newest := t.p.log.Size().Newest
	t.batchLimit, t.settledAt = int(min(2*(newest-t.settledAt), maxBatch)), newest
	return err
}

// estimateOverhead samples the log for the names of publishers and listeners. The store keeps them
// with each message but does not count them, and they may be longer than the message.
func (t *trimmer) estimateOverhead() error {
	floor, newest := t.p.floor.Load(), t.p.log.Size().Newest
	if newest == t.sampled || newest <= floor {
		return nil
	}
	t.sampled = newest
	stride := max((newest-floor)/overheadSamples, 1)
	sum, n := 0, 0
	for after := floor + rand.Uint64N(stride); after < newest; after += stride {
		d, found, err := t.p.first(store.Span{After: after, To: newest})
		if err != nil {
			return err
		}
		if found {
			sum += len(d.Message.ClientID) + len(d.Message.Username) + len(d.Message.Listener)
			n++
		}
	}
	t.p.overhead.Store(int64(leastOverhead + sum/max(n, 1)))
	return nil
}
