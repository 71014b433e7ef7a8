package stream

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/store"
)

const (
	// clusterSkew is how far the clocks of nodes may differ, in milliseconds. The times in a
	// partition of a cluster are in order only within that.
	clusterSkew = 10_000
	// disorderChunk is how many messages a search by time reads to find those out of order.
	disorderChunk = 256
	// passPause is the least time between two passes of maintain.
	passPause = 100 * time.Millisecond
)

// readChunk is how many messages one read of a log asks for.
func readChunk() int { return sizes.Choose("read of a stream", 256, 2) }

// partition is one log of a stream, on the node that has it open.
type partition struct {
	id     string
	tenant string
	number int
	log    *broker.Log
	limits limits
	skew   int64 // It is clusterSkew or 0.
	// epoch is another number each time that the log is opened. A crash or a restore in between may
	// have given an ordinal to another message.
	epoch uint64
	// filters are those of the log, and begin with mount.
	filters []string
	mount   string
	record  *record
	watch   *watch
	// expiresFrom is when this run begins to delete messages for their age.
	expiresFrom time.Time

	// floor is an ordinal up to which all messages are trimmed, or are about to be.
	floor atomic.Uint64
	// overhead estimates the bytes that the store needs for a message beyond store.Message.Size.
	overhead atomic.Int64

	cuts          *cuts
	diskNeedsRoom atomic.Bool // It is only set with store_full = "drop".

	// turn has an element while maintain or an erasure changes the log, its floor or its history.
	turn chan struct{}
	// closed is closed when nobody gets the turn any more.
	closed chan struct{}

	history *history      // It is nil without keep.
	hurry   chan struct{} // It asks maintain to bring the history up to date now.

	segments *segmentCache // All partitions of the node share it.
}

func openPartition(
	st *catalog.Stream, number int, l *broker.Log, limits limits, skew int64, r *record,
) (*partition, error) {
	p := &partition{
		id: st.Logs[number], tenant: st.Tenant, number: number, log: l, limits: limits, skew: skew,
		epoch: rand.Uint64()>>12 | 1, hurry: make(chan struct{}, 1), cuts: new(cuts),
		filters: st.Filters, mount: st.Mount, record: r,
		turn: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	p.overhead.Store(leastOverhead)
	err := p.raiseFloor()
	if keep := st.Definition.Keep; keep > 0 {
		p.history = newHistory(keep, p.limits.topics)
		p.history.inherit(l.Size().Newest, p.trimmedUpTo(), r.current.Load())
	}
	return p, err
}

// resume brings the record of a partition that was just opened up to date.
func (p *partition) resume(ctx context.Context) (err error) {
	// Without the index of a history, nobody knows which topics the holes in the log belong to.
	wasHistory := p.history == nil && len(p.record.current.Load().Evicted) > 0
	var hole uint64
	if wasHistory {
		hole, err = p.newestHole()
		if err != nil {
			return err
		}
	}
	return p.record.change(ctx, func(r *coverage.Record) bool {
		if wasHistory {
			r.Evicted, r.LostUpTo = nil, max(r.LostUpTo, hole)
		}
		return r.EndOpenGap(p.log.Dates().Now) || wasHistory
	})
}

// newestHole returns the highest ordinal whose message has left the log, or 0.
func (p *partition) newestHole() (uint64, error) {
	next, buffer := p.log.Size().Newest, make([]store.Delivery, 0, readChunk())
	for {
		chunk, err := p.log.Read(store.Span{After: p.floor.Load(), To: next, Reverse: true}, buffer)
		if err != nil || len(chunk) == 0 {
			return next, err
		}
		for i := range chunk {
			if chunk[i].Ordinal != next {
				return next, nil
			}
			next--
		}
	}
}

// raiseFloor moves the floor to just before the oldest message.
func (p *partition) raiseFloor() error {
	floor, err := p.findFloor()
	p.floor.Store(floor)
	return err
}

// findFloor returns the ordinal before the oldest message, or the present floor with an error.
func (p *partition) findFloor() (uint64, error) {
	floor, newest := p.floor.Load(), p.log.Size().Newest
	oldest, found, err := p.first(store.Span{After: floor, To: newest})
	switch {
	case err != nil:
		return floor, err
	case found:
		return oldest.Ordinal - 1, nil
	}
	return newest, nil
}

// trimmedUpTo is the floor without the messages that were erased before a limit has reached them.
func (p *partition) trimmedUpTo() uint64 {
	floor := p.floor.Load() // An erasure raises it after it has changed the record.
	return p.record.current.Load().Erasures.TrimmedUpTo(floor)
}

// takeTurn waits until the caller alone may change the partition, until it calls endTurn.
func (p *partition) takeTurn(ctx context.Context) error {
	select {
	case p.turn <- struct{}{}:
		return nil
	case <-p.closed:
		return broker.ErrMailboxClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *partition) endTurn() { <-p.turn }

// retireTurn waits for the batch of an erasure, and lets no other one begin. Otherwise the next
// opening of the log could count messages that are about to go.
func (p *partition) retireTurn() {
	p.turn <- struct{}{}
	close(p.closed)
}

// first returns the first message of a span.
func (p *partition) first(span store.Span) (d store.Delivery, found bool, _ error) {
	one, err := p.log.Read(span, make([]store.Delivery, 0, 1))
	if err != nil || len(one) == 0 {
		return d, false, err
	}
	return one[0], true, nil
}

// maintain indexes and trims the partition, until ctx ends or the log fails.
func (p *partition) maintain(ctx context.Context, eras *eraWatch) error {
	t := trimmer{p: p, settledAt: p.log.Size().Newest}
	for ctx.Err() == nil {
		if err := eras.look(ctx); err != nil {
			return err
		}
		newest := p.log.Size().Newest
		upToDate, err := p.indexAndTrim(ctx, &t, newest)
		if err != nil {
			return err
		}
		if !upToDate {
			continue
		}
		if err := p.rest(ctx, newest, t.due); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// indexAndTrim is one pass of maintain. It reports whether the history has all up to newest.
func (p *partition) indexAndTrim(ctx context.Context, t *trimmer, newest uint64) (bool, error) {
	if err := p.takeTurn(ctx); err != nil {
		return false, err
	}
	defer p.endTurn()
	upToDate, err := p.index(newest)
	if err != nil {
		return false, err
	}
	return upToDate, t.trim(ctx)
}

// rest waits until the log has a message after newest, or until due. It waits at least passPause,
// so that a pass has many messages, unless somebody needs the history.
func (p *partition) rest(ctx context.Context, newest uint64, due time.Time) error {
	select {
	case <-time.After(passPause):
	case <-p.hurry:
	case <-ctx.Done():
	}
	ctx, cancel := context.WithDeadline(ctx, due)
	defer cancel()
	if err := p.log.Await(ctx, newest); errors.Is(err, broker.ErrMailboxClosed) {
		return err
	}
	return nil
}

// indexChunks is how many reads one pass of maintain makes for the history.
const indexChunks = 256

// index adds messages up to an ordinal to the history, and reports whether it has added all.
func (p *partition) index(to uint64) (done bool, _ error) {
	if p.history == nil {
		return true, nil
	}
	buffer := make([]store.Delivery, 0, min(uint64(readChunk()), to-p.history.indexedUpTo()))
	for range indexChunks {
		after := max(p.history.indexedUpTo(), p.floor.Load())
		chunk, err := p.log.Read(store.Span{After: after, To: to}, buffer)
		if err != nil {
			return false, err
		}
		if len(chunk) == 0 {
			p.history.add(nil, to)
			return true, nil
		}
		p.cuts.byTopics.add(p.history.add(chunk, chunk[len(chunk)-1].Ordinal))
	}
	return false, nil
}

// await waits until the partition has a message after an ordinal, or is closed. It returns at once
// if the ordinal is from another epoch.
func (p *partition) await(ctx context.Context, after, epoch uint64) {
	if epoch == p.epoch {
		_ = p.log.Await(ctx, after) // The next request gets the error.
	}
}

// storedBytes estimates the room that the messages take in the store.
func (p *partition) storedBytes(size broker.LogSize) int64 {
	return size.Bytes + size.Messages*p.overhead.Load()
}

// nearOrdinals is the distance up to which readAt reads two messages with one span.
const nearOrdinals = 4

// readAt calls each for the messages with some ordinals, which are sorted, until it returns false.
// It leaves out those that are trimmed.
func (p *partition) readAt(ordinals []uint64, each func(store.Delivery) bool) error {
	buffer := make([]store.Delivery, 0, readChunk())
	for len(ordinals) > 0 {
		run := 1
		for run < min(len(ordinals), cap(buffer)) && ordinals[run]-ordinals[run-1] <= nearOrdinals {
			run++
		}
		chunk, err := p.log.Read(store.Span{After: ordinals[0] - 1, To: ordinals[run-1]}, buffer)
		if err != nil {
			return err
		}
		if len(chunk) == 0 {
			ordinals = ordinals[run:]
		}
		for _, d := range chunk {
			for len(ordinals) > 0 && ordinals[0] <= d.Ordinal {
				if ordinals[0] == d.Ordinal && !each(d) {
					return nil
				}
				ordinals = ordinals[1:]
			}
		}
	}
	return nil
}
