package stream

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

const (
	// One request examines at most so many messages, or so many bytes of them.
	scanMessages, scanBytes = 8192, 4 << 20
	// maxPage is how many entries an answer has at most.
	maxPage = 1000
	// fromMargin is how long after Position.From a message must be, in milliseconds, so that no
	// earlier one can follow it.
	fromMargin = 60_000
	// indexPatience is how long a request waits for the index of a history.
	indexPatience = time.Second
)

// scan is the work on one request for a page.
type scan struct {
	p     *partition
	q     *request
	dates dates
	a     answer

	bytes   int64           // This is the size of the entries.
	seen    map[string]bool // With Selection.Distinct it has their topics.
	hasLost *bool           // This is the result of mayHaveLost, or nil.
	eras    *eraRange       // This is that of the selection, or nil until isPastEnd needs it.
}

// answer answers a request.
func (p *partition) answer(ctx context.Context, q *request) (answer, error) {
	s := scan{p: p, q: q, dates: p.dates(), a: answer{Position: q.Position, Epoch: p.epoch}}
	q.Limit = min(q.Limit, maxPage)
	var err error
	if q.AsksForCut {
		err = p.describeLosses(ctx, &q.Selection, &s.a)
		return s.a, err
	}
	if q.AsksForErasures {
		s.a.ErasedBatches = p.record.current.Load().Erasures.Batches
		return s.a, nil
	}
	if q.AsksIfErased != "" {
		s.a.IsErased, err = p.hasErased(q.AsksIfErased, q.Position)
		return s.a, err
	}
	if q.Buckets != nil {
		if !q.isCharged {
			defer p.segments.budgets.BeginWaitingWork(q.Buckets.Payer).End()
		}
		s.a.Buckets, err = p.buckets(ctx, q.Buckets)
		return s.a, err
	}
	if q.Seek != nil {
		s.a.Position, err = p.seek(q.Seek, &q.Selection)
		return s.a, err
	}
	if q.Turn {
		before := max(q.Position.Ordinal, 1) - 1
		s.a.Position, err = p.positionAt(before, Position{Began: q.Position.Began})
		return s.a, err
	}
	if q.Selection.Distinct {
		s.seen = make(map[string]bool)
	}
	if q.Selection.Reverse {
		err = s.backward()
	} else {
		err = s.forward(ctx)
	}
	s.a.Horizon = s.dates.at(s.a.Position.Ordinal, s.a.Position.Accepted)
	return s.a, err
}

func (s *scan) isFull() bool { return len(s.a.entries) >= s.q.Limit || s.bytes >= s.q.Bytes }

// pass moves the position over a message, and adds the message to the page if the selection has it.
func (s *scan) pass(d *store.Delivery, wanted bool) {
	m, sel, pos := d.Message, &s.q.Selection, &s.a.Position
	pos.Ordinal, pos.Accepted = d.Ordinal, m.Accepted
	at := s.dates.of(d)
	if at < max(pos.From, sel.From) || sel.To != 0 && at > sel.To {
		return
	}
	if at > pos.From+fromMargin {
		pos.From = 0 // A clock that is set back later must not hide new messages.
	}
	if !wanted || !sel.has(m) || s.seen[m.Topic] {
		return
	}
	if s.seen != nil {
		s.seen[m.Topic] = true
	}
	if s.a.entries == nil {
		s.a.entries = make([]Entry, 0, min(s.q.Limit, s.remaining()))
	}
	s.a.entries = append(s.a.entries, Entry{
		Offset: Offset{s.p.number, d.Ordinal, m.Accepted}, Time: at, Message: m,
		missedBefore: s.a.Missed,
	})
	s.bytes += m.Size()
}

// remaining returns how many messages the page can have at most, from the position on.
func (s *scan) remaining() int {
	left := s.a.Position.Ordinal
	if !s.q.Selection.Reverse {
		left = s.p.log.Size().Newest - left + 1
	}
	return int(min(left, maxPage))
}

// chunks calls each with the messages of a span, until the page is full, the request has examined
// enough, or each returns false. It reports whether it has passed the whole span.
func (s *scan) chunks(span store.Span, each func([]store.Delivery) bool) (whole bool, _ error) {
	if span.After >= span.To {
		return true, nil
	}
	room := min(uint64(readChunk()), span.To-span.After)
	if s.q.Selection.To == 0 && s.q.Selection.From == 0 {
		room = min(room, uint64(max(s.q.Limit, 32))) // Only a range of times needs whole chunks.
	}
	buffer := make([]store.Delivery, 0, room)
	for messages, bytes := 0, int64(0); messages < scanMessages && bytes < scanBytes; {
		chunk, err := s.p.log.Read(span, buffer)
		if err != nil || len(chunk) == 0 {
			return err == nil, err
		}
		if !each(chunk) || s.isFull() {
			return false, nil
		}
		for i := range chunk {
			messages, bytes = messages+1, bytes+chunk[i].Message.Size()
		}
		last := chunk[len(chunk)-1].Ordinal
		if span.Reverse {
			span.To = last - 1
		} else {
			span.After = last
		}
	}
	return false, nil
}

// isPastEnd reports whether the selection has no messages in a chunk or beyond it.
func (s *scan) isPastEnd(chunk []store.Delivery) bool {
	if !s.allOutside(chunk) {
		return false
	}
	sel, last := &s.q.Selection, chunk[len(chunk)-1].Ordinal
	if s.eras == nil {
		eras, err := s.p.erasWithin(sel.From, sel.To)
		if err != nil {
			return false // The next read reports it.
		}
		s.eras = &eras
	}
	if sel.Reverse {
		return last <= s.eras.firstEnds
	}
	return last > s.eras.lastBegins
}

// allOutside reports whether all messages of a chunk are beyond the end of the selection's times.
func (s *scan) allOutside(chunk []store.Delivery) bool {
	sel := &s.q.Selection
	for i := range chunk {
		at := s.dates.of(&chunk[i])
		if sel.Reverse && at >= sel.From-s.p.skew ||
			!sel.Reverse && (sel.To == 0 || at <= sel.To+s.p.skew) {
			return false
		}
	}
	return true
}

// backward fills the page with the messages before the position.
func (s *scan) backward() error {
	span := store.Span{After: s.p.floor.Load(), To: max(s.a.Position.Ordinal, 1) - 1, Reverse: true}
	whole, err := s.chunks(span, func(chunk []store.Delivery) bool {
		s.a.End = s.isPastEnd(chunk)
		for i := 0; i < len(chunk) && !s.a.End && !s.isFull(); i++ {
			s.pass(&chunk[i], true)
		}
		return !s.a.End
	})
	s.a.End = s.a.End || whole
	return err
}

// forward fills the page with the messages after the position.
func (s *scan) forward(ctx context.Context) (err error) {
	pos := &s.a.Position
	if s.q.Epoch != s.p.epoch {
		*pos, err = s.p.verify(*pos)
		if err != nil {
			return err
		}
	}
	if s.q.Selection.PerTopic > 0 && s.p.history != nil && pos.Ordinal < pos.Began {
		if err := s.lastOfTopics(ctx); err != nil || s.isFull() || pos.Ordinal < pos.Began {
			return err
		}
	}
	newest := s.p.log.Size().Newest
	if s.q.Selection.Snapshot {
		newest = min(newest, pos.Began)
	}
	whole, err := s.chunks(store.Span{After: pos.Ordinal, To: newest},
		func(chunk []store.Delivery) bool {
			s.a.End = s.isPastEnd(chunk)
			for i := 0; i < len(chunk) && !s.a.End && !s.isFull(); i++ {
				s.countGap(chunk[i].Ordinal - 1)
				s.pass(&chunk[i], true)
			}
			return !s.a.End
		})
	if whole && pos.Ordinal < newest {
		s.countGap(newest)
		pos.Ordinal = newest
	}
	s.a.End = s.a.End || pos.Ordinal >= newest
	return err
}

// countGap counts the messages that the reader has missed between its position and an ordinal,
// where the log has none. A history has gaps anyway, so there only live messages count.
func (s *scan) countGap(upTo uint64) {
	after := s.a.Position.Ordinal
	if upTo <= after {
		return
	}
	if s.p.history != nil {
		after = max(after, s.a.Position.Began)
	} else {
		upTo = min(upTo, s.p.trimmedUpTo()) // Other gaps are erased, or from a time with keep.
	}
	if upTo > after && s.mayHaveLost(after) {
		s.a.Missed += int64(upTo - after)
	}
}

// mayHaveLost reports whether the gaps after an ordinal may have had messages for the reader. Only
// a history can tell that they had none. It is asked at the first gap of a request.
func (s *scan) mayHaveLost(after uint64) bool {
	if s.hasLost == nil {
		h := s.p.history
		s.hasLost = new(h == nil || h.mayHaveLost(s.q.Selection.Filter, after))
	}
	return *s.hasLost
}

// lastOfTopics fills the page with the last messages of each topic, up to Position.Began.
func (s *scan) lastOfTopics(ctx context.Context) error {
	h, sel, pos := s.p.history, &s.q.Selection, &s.a.Position
	if ready, err := s.p.awaitIndex(ctx, pos.Began); !ready {
		return err // The reader asks again.
	}
	span := store.Span{After: pos.Ordinal, To: pos.Began}
	if sel.Client != "" {
		return s.lastOfClient(span)
	}
	ordinals, isIndexed := h.lookUp(sel.Filter, sel.PerTopic, span, s.q.Limit)
	var whole bool
	var err error
	if isIndexed {
		err = s.p.readAt(ordinals, func(d store.Delivery) bool {
			s.pass(&d, true)
			return !s.isFull()
		})
		whole = len(ordinals) < s.q.Limit && !s.isFull()
	} else {
		whole, err = s.chunks(span, func(chunk []store.Delivery) bool {
			for i := 0; i < len(chunk) && !s.isFull(); i++ {
				s.pass(&chunk[i], h.isAmongLast(&chunk[i], sel.PerTopic, pos.Began))
			}
			return true
		})
	}
	if whole && err == nil {
		*pos, err = s.p.positionAt(pos.Began, *pos)
	}
	return err
}

// lastOfClient is lastOfTopics among the messages of one publisher, which the index does not know.
func (s *scan) lastOfClient(span store.Span) error {
	firstWanted, reads := make(map[string]uint64), 0
	var failed error
	whole, err := s.chunks(span, func(chunk []store.Delivery) bool {
		for i := 0; i < len(chunk) && !s.isFull(); i++ {
			d := &chunk[i]
			first, isKnown := firstWanted[d.Message.Topic]
			if !isKnown && s.q.Selection.has(d.Message) {
				if reads >= scanMessages {
					return false
				}
				first, failed = s.firstOfLast(d.Message.Topic, span.To, &reads)
				firstWanted[d.Message.Topic] = first
			}
			if failed != nil {
				return false
			}
			s.pass(d, d.Ordinal >= first)
		}
		return true
	})
	err = errors.Join(err, failed)
	if err != nil || !whole {
		return err
	}
	s.a.Position, err = s.p.positionAt(span.To, s.a.Position)
	return err
}

// firstOfLast returns the ordinal from which a topic has the last selected messages up to an
// ordinal. It adds the messages that it has read to reads.
func (s *scan) firstOfLast(name string, upTo uint64, reads *int) (uint64, error) {
	first, wanted := upTo+1, s.q.Selection.PerTopic
	for _, ordinal := range slices.Backward(s.p.history.ordinalsOf(name, upTo)) {
		d, found, err := s.p.first(store.Span{After: ordinal - 1, To: ordinal})
		*reads++
		if err != nil {
			return 0, err
		}
		if found && s.q.Selection.has(d.Message) {
			first, wanted = ordinal, wanted-1
		}
		if wanted == 0 {
			break
		}
	}
	return first, nil
}

// awaitIndex waits for indexPatience until the history has the messages up to an ordinal.
func (p *partition) awaitIndex(ctx context.Context, upTo uint64) (ready bool, _ error) {
	for began := time.Now(); p.history.indexedUpTo() < upTo; {
		select {
		case p.hurry <- struct{}{}:
		default:
		}
		if !clock.Sleep(ctx, 2*time.Millisecond) || time.Since(began) > indexPatience {
			return false, ctx.Err()
		}
	}
	return true, nil
}
