package flow

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"strconv"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/store"
)

// A new action with start = "earliest" first works off a stream, while its mailbox collects the new
// messages. The stream supplies everything up to a time at which the mailbox was open already, so
// nothing is missed. The few messages that are in both are recognized by their fingerprints. After
// each page the position is stored, in the shard of the mailbox, so a crash repeats at most a page.

const (
	// backfillPause is how long after backfillState.Until the stream is read. By then the stream
	// has committed the messages that the mailbox came too late for.
	backfillPause = time.Second
	// streamPatience is how long an action waits for its stream before it reports an error. The
	// streams start after the flows.
	streamPatience = 3 * time.Second
	// overlapTime is how long before Until the mailbox may have begun, in milliseconds.
	overlapTime = 10_000
	// maxOverlap bounds the fingerprints. Beyond it some messages may be sent twice.
	maxOverlap = 100_000
)

// backfillState is in the store from the creation of the mailbox until the stream is worked off.
type backfillState struct {
	// Until is the time of the last message that the stream supplies. It is 0 until the mailbox has
	// been opened.
	Until int64 `json:"until"`
	// Cursor is nil before the first page.
	Cursor *stream.Cursor `json:"cursor,omitempty"`
}

// stageBackfill records whether a new mailbox must be filled from a stream.
func stageBackfill(tx *store.Tx, id string, wanted bool) error {
	if !wanted {
		tx.Delete(format.FlowBackfillTable, id)
		return nil
	}
	data, err := format.FlowBackfill.Marshal(backfillState{})
	if err != nil {
		return err
	}
	return tx.Put(format.FlowBackfillTable, id, data)
}

// A backfill gives the messages of a stream to the workers of a reader.
type backfill struct {
	in    *reader
	state backfillState
	memo  broker.Memo
	// overlap counts the fingerprints of the last messages that the stream has supplied.
	overlap map[uint64]int

	// afterPage follows the page that the workers have. It is nil until they have all of it, and
	// once it is stored.
	afterPage *stream.Cursor
	// isAtEnd says that no page follows that one, and isDone that the state is deleted.
	isAtEnd, isDone bool
}

// fillFromStream works off the stream if the action still has to. The result may be nil.
func (in *reader) fillFromStream(ctx context.Context) (*backfill, error) {
	b := &backfill{in: in, overlap: make(map[uint64]int)}
	data, found, err := in.r.f.s.o.Broker.Store().Get(format.FlowBackfillTable, in.r.id)
	if err != nil || !found {
		return nil, err
	}
	if err := format.FlowBackfill.Unmarshal(data, &b.state); err != nil {
		return nil, err
	}
	if in.r.a.FromEarliest {
		if err := b.run(ctx); err != nil {
			return b, fmt.Errorf("start = 'earliest': %w", err)
		}
	}
	return b, b.deleteState(ctx)
}

func (b *backfill) deleteState(ctx context.Context) error {
	state := []store.Value{{Table: format.FlowBackfillTable, Key: b.in.r.id}}
	err := b.commit(ctx, broker.Unit{Delete: state})
	b.isDone = err == nil
	return err
}

// conclude stores what the workers have finished while the action was stopping. It reports whether
// that has ended the backfill. The caller should then skip what the mailbox has ready, because only
// this run knows which of those messages were sent. b may be nil.
func (b *backfill) conclude(ctx context.Context) (hasEnded bool) {
	if b == nil || b.isDone || b.afterPage == nil && !b.isAtEnd {
		return false
	}
	if b.awaitSettled(ctx) != nil {
		return false
	}
	if b.isAtEnd {
		return b.deleteState(ctx) == nil
	}
	_ = b.savePage(ctx) // After an error, the next run repeats the page.
	return false
}

// awaitSettled waits until each job of the workers is settled, which frees all room.
func (b *backfill) awaitSettled(ctx context.Context) error {
	if err := b.in.room.Acquire(ctx, b.in.r.inWorkers()); err != nil {
		return err
	}
	b.in.room.Release(b.in.r.inWorkers())
	return nil
}

func (b *backfill) run(ctx context.Context) error {
	if b.state.Until == 0 {
		b.state.Until = clock.Now().UnixMilli()
		if err := b.save(ctx); err != nil {
			return err
		}
	}
	if b.state.Cursor == nil && !clock.Sleep(ctx, backfillPause) {
		return ctx.Err()
	}
	reader, err := b.open(ctx)
	for end := false; err == nil && !end; {
		end, err = b.sendPage(ctx, reader)
	}
	if errors.Is(err, stream.ErrDeleted) {
		b.in.r.f.s.o.Log.Warn("The action " + b.in.r.id[len(mailboxIDs):] + " goes on without " +
			"the rest of the earlier messages, because their stream was deleted.")
		return nil
	}
	return err
}

// open returns a reader at the stored position.
func (b *backfill) open(ctx context.Context) (*stream.Reader, error) {
	f := b.in.r.f
	st := b.awaitStream(ctx)
	if st == nil {
		return nil, ctx.Err()
	}
	selection := f.selection(0, b.state.Until)
	if c := b.state.Cursor; c != nil {
		return f.s.o.Streams().Resume(st, selection, *c)
	}
	reader, err := f.s.o.Streams().NewReader(ctx, st, selection, stream.Start{})
	if err != nil {
		return nil, err
	}
	cut, err := reader.CutBefore(ctx)
	if cut != 0 {
		b.reportCut(st, cut)
	}
	return reader, err
}

// A CutBackfill says that an action has begun with less than the whole past.
type CutBackfill struct {
	Stream string    `json:"stream"`
	Before time.Time `json:"before" doc:"the stream may have lacked messages from before this time"`
	Began  time.Time `json:"began"`
}

func (b *backfill) reportCut(st *catalog.Stream, at int64) {
	r := b.in.r
	cut := &CutBackfill{Stream: st.Name, Before: stream.DateOf(at), Began: clock.Now().UTC()}
	r.status.cutBackfill.Store(cut)
	r.f.s.o.Log.Warn(fmt.Sprintf("The action %s may not get all earlier messages: the stream %s "+
		"may lack some from before %s.", r.id[len(mailboxIDs):], st.Name,
		cut.Before.Format(time.RFC3339)))
}

// awaitStream waits until there is a stream for the action, which counts as failing meanwhile. It
// returns nil if ctx ends first.
func (b *backfill) awaitStream(ctx context.Context) *catalog.Stream {
	r, began, hasFailed := b.in.r, time.Now(), false
	for {
		st, err := b.findStream(ctx)
		if err == nil {
			if hasFailed {
				r.status.enter(Running)
			}
			return st
		}
		if !hasFailed && time.Since(began) > streamPatience {
			hasFailed = true
			r.fail("is not running",
				fmt.Errorf("start = 'earliest': %w: create one, or remove the key start", err))
		}
		if !clock.Sleep(ctx, streamPatience/10) {
			return nil
		}
	}
}

// findStream returns the stream of the cursor, the one that the action names, or else the best
// one that covers the flow.
func (b *backfill) findStream(ctx context.Context) (*catalog.Stream, error) {
	f := b.in.r.f
	if st := f.s.o.Streams().Of(f.tenant, b.state.Cursor); st != nil {
		return st, nil
	}
	name := b.in.r.a.StartStream
	if name == "" {
		return f.coveringStream(ctx, 0)
	}
	st := f.s.o.Streams().Find(f.tenant, name)
	if st == nil || !stream.Covers(st, f.Statement.Topics()...) {
		return nil, fmt.Errorf("there is no stream %s with all messages of the flow", name)
	}
	return st, nil
}

// sendPage has the workers send the next page, and reports whether it was the last one.
func (b *backfill) sendPage(ctx context.Context, reader *stream.Reader) (end bool, _ error) {
	in := b.in
	page, err := reader.Next(ctx, readSize, false)
	if err != nil {
		return false, err
	}
	in.r.status.dropped[broker.DropQueueFull].Add(page.Missed)
	for i := range page.Entries {
		j := b.jobOf(&page.Entries[i])
		if j == nil {
			continue
		}
		if err := in.room.Acquire(ctx, j.size); err != nil {
			return false, err
		}
		in.r.status.count(j, 1)
		in.worker(ctx, j).jobs.Put(j)
	}
	b.afterPage, b.isAtEnd = new(reader.Cursor()), page.End
	if err := b.awaitSettled(ctx); err != nil {
		return false, err
	}
	return page.End, b.savePage(ctx)
}

func (b *backfill) savePage(ctx context.Context) error {
	b.state.Cursor, b.afterPage = b.afterPage, nil
	return b.save(ctx)
}

// jobOf returns the job for a message of the stream, or nil if the action does not take it.
func (b *backfill) jobOf(e *stream.Entry) *job {
	r, m := b.in.r, e.Message
	b.memo.Valid = false
	if !r.f.takes(m.Topic) || r.isRetry(m) || !r.match(m, &b.memo) {
		return nil
	}
	if e.Time > b.state.Until-overlapTime {
		if len(b.overlap) == maxOverlap {
			clear(b.overlap) // The newest are the ones that the mailbox may have.
		}
		b.overlap[b.fingerprint(m)]++
	}
	number := e.Offset.Ordinal*broker.MaxPartitions + uint64(e.Offset.Partition)
	id := b.in.name + strconv.FormatInt(m.Accepted, 36) + "s_" + strconv.FormatUint(number, 36)
	return &job{
		delivery: store.Delivery{Message: m}, m: m, size: min(m.Size()+overhead, r.inWorkers()),
		id: id, fromStream: true,
	}
}

func (b *backfill) fingerprint(m *store.Message) uint64 {
	type identity struct {
		accepted      int64
		topic, client string
		payload       uint64
	}
	seed := b.in.seed
	return maphash.Comparable(seed,
		identity{m.Accepted, m.Topic, m.ClientID, maphash.Bytes(seed, m.Payload)})
}

// hasSent reports whether the stream has supplied a message of the mailbox. b may be nil.
func (b *backfill) hasSent(m *store.Message) bool {
	if b == nil || len(b.overlap) == 0 {
		return false
	}
	if m.Accepted > b.state.Until {
		if m.Accepted > b.state.Until+overlapTime {
			b.overlap = nil
		}
		return false
	}
	key := b.fingerprint(m)
	if b.overlap[key] == 0 {
		return false
	}
	b.overlap[key]--
	return true
}

func (b *backfill) save(ctx context.Context) error {
	data, err := format.FlowBackfill.Marshal(b.state)
	if err != nil {
		return err
	}
	value := store.Value{Table: format.FlowBackfillTable, Key: b.in.r.id, Data: data}
	return b.commit(ctx, broker.Unit{Put: []store.Value{value}})
}

// commit waits until a Unit is durable.
func (b *backfill) commit(ctx context.Context, u broker.Unit) error {
	done := make(chan error, 1)
	if err := b.in.c.Commit(u, func(err error) { done <- err }); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// skip settles a delivery of the mailbox whose message the stream has supplied.
func (in *reader) skip(d store.Delivery) {
	in.newest = max(in.newest, d.Ordinal)
	report := func(err error) {
		if err != nil {
			in.fail(err)
		}
	}
	report(in.c.Commit(broker.Unit{Settle: []store.Delivery{d}}, report))
}
