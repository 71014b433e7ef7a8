package feed

import (
	"context"
	"errors"

	"github.com/uniomq/unio/internal/stream"
)

// A subscription whose stream, or its filter, is younger than the past that it asks for first reads
// that past from a history. It does not stay there, because a history drops what a slow reader has
// not got yet.

// prologue reads the messages of a history up to a time.
type prologue struct {
	*stream.Reader // It is nil if the history is gone.
	to             int64
	// left counts the messages that were there at the beginning, and are not read yet. It is 0 if
	// they were too many to count.
	left int64
}

// storedPrologue is what a session stores of a prologue.
type storedPrologue struct {
	stream.Cursor
	To   int64 `json:"to"`
	Left int64 `json:"left,omitempty"`
}

// upTo returns the selection of a prologue.
func (r *request) upTo(to int64) stream.Selection {
	return stream.Selection{Filter: r.selection.Filter, To: to, Snapshot: true}
}

// beginPrologue returns nil if the subscription needs none. Otherwise it moves r.start behind it.
func (r *request) beginPrologue(ctx context.Context) (*prologue, error) {
	past := r.selection
	past.From = r.start.Time
	p := r.streams.PrologueOf(ctx, r.stream, past, r.filterInTenant())
	if p == nil {
		return nil, nil
	}
	from, err := r.streams.NewReader(ctx, p.History, r.upTo(p.To), r.start)
	if err != nil {
		return nil, err
	}
	r.start.Time = max(r.start.Time, p.Then)
	ahead, err := r.streams.Resume(p.History, r.upTo(p.To), from.Cursor())
	if err != nil {
		return nil, err
	}
	return &prologue{from, p.To, count(ctx, ahead)}, nil
}

// countedPages bounds the work of count, for which the SUBACK waits.
const countedPages, countedPerPage = 100, 1000

// count returns how many messages a reader has left, or 0 if it cannot tell. A history has gaps
// anyway, so only this number shows what it trims before the subscriber has come to it.
func count(ctx context.Context, r *stream.Reader) (messages int64) {
	for range countedPages {
		page, err := r.Next(ctx, countedPerPage, false)
		if err != nil {
			break
		}
		messages += int64(len(page.Entries))
		if page.End {
			return messages
		}
	}
	return 0
}

// resumePrologue returns nil if there was none.
func (r *request) resumePrologue(stored *storedPrologue) *prologue {
	if stored == nil {
		return nil
	}
	p := &prologue{to: stored.To, left: stored.Left}
	if history := r.streams.Of(r.client.TenantName(), &stored.Cursor); history != nil {
		// After an error, the cursor is of an earlier history with this name.
		p.Reader, _ = r.streams.Resume(history, r.upTo(stored.To), stored.Cursor)
	}
	return p
}

// stored returns nil for a nil prologue.
func (p *prologue) stored() *storedPrologue {
	if p == nil {
		return nil
	}
	stored := &storedPrologue{To: p.to, Left: p.left}
	if p.Reader != nil {
		stored.Cursor = p.Cursor()
	}
	return stored
}

// next returns the next page. The last one counts what the history has lost meanwhile.
func (p *prologue) next(ctx context.Context, limit int) (page stream.Page, err error) {
	if p.Reader != nil {
		page, err = p.Next(ctx, limit, false)
	}
	if p.Reader == nil || errors.Is(err, stream.ErrDeleted) {
		page, err = stream.Page{End: true}, nil
	}
	p.left = max(p.left-int64(len(page.Entries)), 0)
	if page.End {
		page.Missed = p.left
	}
	return page, err
}

// nextPage returns the next page of the prologue, and after that of the subscription's stream.
func (r *reader) nextPage(ctx context.Context, limit int) (stream.Page, error) {
	for r.prologue != nil {
		page, err := r.prologue.next(ctx, limit)
		if page.End {
			r.prologue = nil
		}
		if err != nil || len(page.Entries) > 0 || page.Missed > 0 {
			return page, err
		}
		if ctx.Err() != nil {
			return page, ctx.Err()
		}
	}
	return r.from.Next(ctx, limit, true)
}
