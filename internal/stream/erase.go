package stream

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// An erasure settles messages as trimming does, so all replicas delete them, and the others keep
// their ordinals. The record of the log names the filter before its messages go, so that no crash
// leaves a stream that lacks them and calls itself complete.

// An Erasure selects the messages to erase.
type Erasure struct {
	Tenant    string `json:"tenant,omitempty"`
	Filter    string `json:"filter"`               // It lacks the tenant's prefix.
	IsPreview bool   `json:"is_preview,omitempty"` // The messages are only counted.
}

// MountedFilter returns the filter as it is inside the broker.
func (e *Erasure) MountedFilter() string { return broker.TenantPrefix(e.Tenant) + e.Filter }

// Matcher returns a function that reports whether a topic is erased. It applies the filter as the
// tenant's clients do, so # does not match their topics that begin with $.
func (e *Erasure) Matcher() func(name string) bool {
	mount := broker.TenantPrefix(e.Tenant)
	return func(name string) bool {
		name, isMounted := strings.CutPrefix(name, mount)
		return isMounted && topic.Match(e.Filter, name)
	}
}

// Progress is how far an Erasure has come in one log. The zero value is its beginning.
type Progress struct {
	After uint64 `json:"after,omitempty"`
	UpTo  uint64 `json:"up_to,omitempty"` // This was the newest ordinal at the beginning.
}

// IsDone reports whether the Progress that a step has returned is at the end.
func (p Progress) IsDone() bool { return p.After >= p.UpTo }

// Erased is the result of one step of an Erasure.
type Erased struct {
	Progress Progress `json:"progress"`
	Messages int64    `json:"messages"`
	Topics   []string `json:"topics,omitempty"` // These are the first MaxErasedTopics.
}

// MaxErasedTopics is how many topics are named as examples.
const MaxErasedTopics = 20

// Add counts a message.
func (e *Erased) Add(name string) {
	e.Messages++
	if len(e.Topics) < MaxErasedTopics && !slices.Contains(e.Topics, name) {
		e.Topics = append(e.Topics, strings.Clone(name))
	}
}

// LogsHere returns the ids of the logs of streams in the shards of this node, also of those that
// are retired or have no definition.
func (s *Streams) LogsHere() ([]string, error) { return s.logs.Owned() }

// Erase goes on with an Erasure in a log of this node, until that is done or a time has passed.
// What it has erased stays so after a crash. It may have erased messages despite an error.
func (s *Streams) Erase(
	ctx context.Context, id string, e Erasure, from Progress, workTime time.Duration,
) (Erased, error) {
	out := Erased{Progress: from}
	if err := s.Catalog.Broker.Stalled(); err != nil && !e.IsPreview {
		return out, err
	}
	if p := s.owners.partition(id); p != nil {
		err := p.erase(ctx, &e, &out, workTime)
		return out, err
	}
	isRetired := false
	_, err := s.Catalog.Retired.Thin(ctx, id, func(l *broker.Log) (int, error) {
		isRetired = true
		r, err := s.recordOf(id, l)
		if err != nil {
			return 0, err
		}
		p := &partition{id: id, log: l, record: r, turn: make(chan struct{}, 1)}
		if err := p.raiseFloor(); err != nil {
			return 0, err
		}
		return 0, p.erase(ctx, &e, &out, workTime)
	})
	if err == nil && !isRetired {
		err = errNotHere
	}
	return out, err
}

// erase adds batches to out, and at least one.
func (p *partition) erase(
	ctx context.Context, e *Erasure, out *Erased, workTime time.Duration,
) error {
	if out.Progress.UpTo == 0 {
		out.Progress.UpTo = p.log.Size().Newest
	}
	for began := time.Now(); !out.Progress.IsDone(); {
		if err := p.eraseBatch(ctx, e, out); err != nil {
			return err
		}
		if time.Since(began) >= workTime {
			break
		}
	}
	return nil
}

// eraseBatch examines as many messages as one request of a reader does, and erases its share.
func (p *partition) eraseBatch(ctx context.Context, e *Erasure, out *Erased) error {
	if err := p.takeTurn(ctx); err != nil {
		return err
	}
	defer p.endTurn()
	found, examined, err := p.findErased(e, out.Progress)
	if err != nil {
		return err
	}
	if len(found) > 0 && !e.IsPreview {
		if err := p.settleErased(ctx, e, found); err != nil {
			return err
		}
	}
	out.Progress.After = examined
	for i := range found {
		out.Add(found[i].Message.Topic)
	}
	return nil
}

// findErased returns the next messages of an Erasure, and the last ordinal that it has examined.
func (p *partition) findErased(
	e *Erasure, from Progress,
) (found []store.Delivery, examined uint64, _ error) {
	span := store.Span{After: max(from.After, p.floor.Load()), To: from.UpTo}
	matches, buffer := e.Matcher(), make([]store.Delivery, 0, readChunk())
	messages, bytes := 0, int64(0)
	for messages < scanMessages && bytes < scanBytes && len(found) < minBatch {
		chunk, err := p.log.Read(span, buffer)
		if err != nil || len(chunk) == 0 {
			return found, from.UpTo, err
		}
		for _, d := range chunk {
			messages, bytes, span.After = messages+1, bytes+d.Message.Size(), d.Ordinal
			if matches(d.Message.Topic) {
				found = append(found, d)
			}
		}
	}
	return found, span.After, nil
}

// settleErased removes messages for good. The caller has the turn.
func (p *partition) settleErased(ctx context.Context, e *Erasure, all []store.Delivery) error {
	latest := int64(0)
	for i := range all {
		latest = max(latest, all[i].Message.Accepted)
	}
	err := p.record.change(ctx, func(r *coverage.Record) bool {
		r.Erasures.Add(e.MountedFilter(), latest+1)
		return true
	})
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	mark := store.Value{
		Table: format.ErasureTable, Key: store.KeyIn(store.ShardOf(p.id), ""),
		Data: format.NewErasure(),
	}
	unit := broker.Unit{Settle: all, Put: []store.Value{mark}, Sync: true}
	if err := p.log.Commit(unit, func(err error) { done <- err }); err != nil {
		return err
	}
	// Nobody else may have the turn before this has ended, or a message could be settled twice.
	if err := <-done; err != nil {
		return err
	}
	if p.history != nil {
		p.history.erase(all)
	}
	before := p.floor.Load()
	floor, readErr := p.findFloor()
	err = p.record.change(ctx, func(r *coverage.Record) bool {
		r.Erasures.Batches++
		if floor > before {
			r.Erasures.MoveHead(before, floor)
		}
		return true
	})
	p.floor.Store(floor)
	return errors.Join(readErr, err)
}

// erase removes messages from the index. Each is the oldest of its topic, unless it is evicted or
// not indexed yet.
func (h *history) erase(all []store.Delivery) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range all {
		h.removeOldest(&all[i])
	}
}

// hasErased reports whether an operator has erased the message that a reader has got earlier.
func (p *partition) hasErased(name string, at Position) (bool, error) {
	if p.record.current.Load().Erasures.Before(name) <= at.Accepted {
		return false, nil
	}
	_, found, err := p.first(store.Span{After: at.Ordinal - 1, To: at.Ordinal})
	return !found, err
}

// IsErased reports whether an entry has been erased since the reader has returned it.
func (r *Reader) IsErased(ctx context.Context, e *Entry) (bool, error) {
	q := request{
		Log: r.stream.Logs[e.Offset.Partition], AsksIfErased: e.Message.Topic,
		Position: Position{Ordinal: e.Offset.Ordinal, Accepted: e.Offset.Accepted},
	}
	a, err := r.s.owners.ask(ctx, q, func() bool { return r.s.Catalog.Has(r.stream) })
	return a.IsErased, err
}

// Erasures returns a number that changes whenever messages of the stream have been erased.
func (r *Reader) Erasures(ctx context.Context) (batches uint64, _ error) {
	answers, err := r.askAll(ctx, func(int) request { return request{AsksForErasures: true} })
	for i := range answers {
		batches += answers[i].ErasedBatches
	}
	return batches, err
}
