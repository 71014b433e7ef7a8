package stream

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A Selection says which messages of a stream a Reader gets. The zero value selects all.
type Selection struct {
	Filter string `json:"filter,omitempty"`
	Client string `json:"client,omitempty"` // This is the client id of the publisher.
	// From and To are the times of the first and the last message, unless they are 0.
	From int64 `json:"from,omitempty"`
	To   int64 `json:"to,omitempty"`
	// PerTopic, unless it is 0, selects only the last messages of each topic among those that a
	// history had when the reader began. All later ones follow.
	PerTopic int `json:"per_topic,omitempty"`
	// Snapshot leaves out the messages that arrive after the reader has begun.
	Snapshot bool `json:"snapshot,omitempty"`
	// Reverse makes the reader begin at To, or at the newest message, and go back in time.
	Reverse bool `json:"reverse,omitempty"`
	// Distinct lets an owner leave out messages whose topic is in the same page already.
	Distinct bool `json:"distinct,omitempty"`
}

// has reports whether a message has the topic and the publisher that the selection asks for.
func (sel *Selection) has(m *store.Message) bool {
	return (sel.Filter == "" || topic.Match(sel.Filter, m.Topic)) &&
		(sel.Client == "" || sel.Client == m.ClientID)
}

// A Page is the result of one step of a Reader.
type Page struct {
	Entries []Entry
	// Missed counts the messages that were trimmed before the reader had passed them, whether it
	// would have selected them or not.
	Missed int64
	// End is true if the reader has passed all messages of its Selection that exist now.
	End bool
}

// A Reader reads a stream in order: within each partition by ordinal, and across them by time. Only
// one goroutine may call Next.
type Reader struct {
	s         *Streams
	stream    *catalog.Stream
	selection Selection
	epochs    []uint64 // These are the partition.epoch for which each position is known to fit.

	mu     sync.Mutex
	cursor Cursor
	name   string
	missed int64
}

// pageBytes bounds the messages of one page, beyond the first one of each partition.
func pageBytes() int64 { return sizes.Choose[int64]("page of a stream", 256<<10, 128) }

// NewReader returns a Reader that is at a Start. A reader with Selection.Reverse ignores the Start.
func (s *Streams) NewReader(
	ctx context.Context, st *catalog.Stream, sel Selection, start Start,
) (*Reader, error) {
	for _, o := range start.After {
		if o.Partition >= len(st.Logs) {
			return nil, fmt.Errorf("%w: the offset %v names a partition that %s does not have",
				ErrInvalid, o, st.Name)
		}
	}
	r, err := s.Resume(st, sel, Cursor{st.Key(), make([]Position, len(st.Logs))})
	if err != nil {
		return nil, err
	}
	return r, r.seek(ctx, func(number int) request {
		return request{Selection: sel, Seek: new(start.ofPartition(number))}
	})
}

// Turn returns a Reader that reads forward the messages that a reverse one has passed, up to its
// Cursor.
func (s *Streams) Turn(
	ctx context.Context, st *catalog.Stream, sel Selection, c Cursor,
) (*Reader, error) {
	r, err := s.Resume(st, sel, c)
	if err != nil {
		return nil, err
	}
	return r, r.seek(ctx, func(number int) request {
		return request{Position: c.Positions[number], Turn: true}
	})
}

// seek sets the cursor to the positions that the owners answer.
func (r *Reader) seek(ctx context.Context, of func(number int) request) error {
	answers, err := r.askAll(ctx, of)
	if err != nil {
		return err
	}
	for i := range answers {
		r.cursor.Positions[i], r.epochs[i] = answers[i].Position, answers[i].Epoch
	}
	return nil
}

// Resume returns a Reader that continues at a Cursor. It does not wait. The error is ErrDeleted if
// the cursor is from another stream, such as an earlier one with the same name.
func (s *Streams) Resume(st *catalog.Stream, sel Selection, c Cursor) (*Reader, error) {
	switch {
	case c.Stream != st.Key() || len(c.Positions) != len(st.Logs):
		return nil, ErrDeleted
	case sel.PerTopic > 0 && st.Definition.Keep == 0:
		return nil, fmt.Errorf("%w: %s has no keep, so it does not know the last messages of each "+
			"topic", ErrInvalid, st.Name)
	case sel.PerTopic > 0 && sel.Reverse:
		return nil, fmt.Errorf("%w: the last messages of each topic come oldest first", ErrInvalid)
	}
	return &Reader{
		s: s, stream: st, selection: sel, cursor: c.Clone(), epochs: make([]uint64, len(st.Logs)),
	}, nil
}

// Cursor returns a copy of the position after the last page.
func (r *Reader) Cursor() Cursor {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cursor.Clone()
}

// Show lists the reader with its lag in the status of the stream, until hide is called. name is the
// client id.
func (r *Reader) Show(name string) (hide func()) {
	run := r.s.runningOf(r.stream)
	if run == nil {
		return func() {}
	}
	r.mu.Lock()
	r.name = name
	r.mu.Unlock()
	run.mu.Lock()
	defer run.mu.Unlock()
	run.readers[r] = struct{}{}
	return func() {
		run.mu.Lock()
		defer run.mu.Unlock()
		delete(run.readers, r)
	}
}

// idlePause is how long a reader waits after new messages were not for it. So many readers with
// narrow filters are not all woken by each message.
const idlePause = 50 * time.Millisecond

// Next returns the next page, with at most limit entries. Without wait, the page may be empty
// although more follows: see Page.End. With wait, Next returns only when it has entries or missed
// messages, and so needs a Selection without To, Snapshot and Reverse.
func (r *Reader) Next(ctx context.Context, limit int, wait bool) (Page, error) {
	for woken := false; ; {
		page, err := r.step(ctx, limit)
		if err != nil || !wait || len(page.Entries) > 0 || page.Missed > 0 {
			return page, err
		}
		if page.End && woken {
			clock.Sleep(ctx, idlePause)
		}
		if page.End {
			r.Await(ctx)
			woken = true
		}
		if ctx.Err() != nil {
			return page, ctx.Err()
		}
	}
}

// Await waits until the stream may have a message after the cursor, or until ctx ends.
func (r *Reader) Await(ctx context.Context) {
	logs, positions := r.stream.Logs, r.cursor.Positions
	if len(logs) == 1 {
		r.s.owners.await(ctx, logs[0], positions[0].Ordinal, r.epochs[0])
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var all sync.WaitGroup
	for i, id := range logs {
		all.Go(func() {
			r.s.owners.await(ctx, id, positions[i].Ordinal, r.epochs[i])
			cancel()
		})
	}
	all.Wait()
}

// step asks each partition for its next messages, and merges them.
func (r *Reader) step(ctx context.Context, limit int) (Page, error) {
	answers, err := r.askAll(ctx, func(number int) request {
		return request{
			Selection: r.selection, Position: r.cursor.Positions[number], Epoch: r.epochs[number],
			Limit: max(limit, 1), Bytes: pageBytes() / int64(len(r.epochs)),
		}
	})
	if err != nil {
		return Page{}, err
	}
	entries, taken := merge(answers, max(limit, 1), r.selection.Reverse)
	page := Page{Entries: entries, End: true}
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range answers {
		a, position := &answers[i], &r.cursor.Positions[i]
		page.End = page.End && a.End && taken[i] == len(a.entries)
		switch {
		case taken[i] == len(a.entries):
			*position, r.epochs[i] = a.Position, a.Epoch
			page.Missed += a.Missed
		case taken[i] > 0: // The rest is read again.
			last := &a.entries[taken[i]-1]
			*position, r.epochs[i] = a.Position, a.Epoch
			r.cursor.Advance(last)
			page.Missed += last.missedBefore
		}
	}
	if run := r.s.runningOf(r.stream); page.Missed > 0 && run != nil && r.name != "" {
		r.missed += page.Missed
		run.missed.add(page.Missed)
	}
	return page, nil
}

// merge returns the first entries of the partitions in the order of their times, and how many it
// has taken from each. It stops before an entry that another partition may still precede.
func merge(answers []answer, limit int, reverse bool) (all []Entry, taken []int) {
	taken = make([]int, len(answers))
	if len(answers) == 1 {
		taken[0] = len(answers[0].entries)
		return answers[0].entries, taken
	}
	sign := int64(1)
	if reverse {
		sign = -1
	}
	for len(all) < limit {
		first, firstTime, horizon := -1, int64(0), int64(math.MaxInt64)
		for i := range answers {
			a := &answers[i]
			if taken[i] == len(a.entries) {
				if !a.End {
					horizon = min(horizon, sign*a.Horizon)
				}
			} else if t := sign * a.entries[taken[i]].Time; first < 0 || t < firstTime {
				first, firstTime = i, t
			}
		}
		if first < 0 || firstTime > horizon {
			break
		}
		all = append(all, answers[first].entries[taken[first]])
		taken[first]++
	}
	return all, taken
}

// askAll sends a request to the owner of each partition.
func (r *Reader) askAll(ctx context.Context, of func(number int) request) ([]answer, error) {
	answers := make([]answer, len(r.stream.Logs))
	exists := func() bool { return r.s.Catalog.Has(r.stream) }
	ask := func(number int) (err error) {
		q := of(number)
		q.Log, q.isCharged = r.stream.Logs[number], len(answers) == 1
		answers[number], err = r.s.owners.ask(ctx, q, exists)
		return err
	}
	if len(answers) == 1 {
		return answers, ask(0)
	}
	failures := make([]error, len(answers))
	var all sync.WaitGroup
	for number := range answers {
		all.Go(func() { failures[number] = ask(number) })
	}
	all.Wait()
	for _, err := range failures {
		if err != nil {
			return nil, err
		}
	}
	return answers, nil
}
