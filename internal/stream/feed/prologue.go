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
	*stream.Reader
	to int64
}

// storedPrologue is what a session stores of a prologue.
type storedPrologue struct {
	stream.Cursor
	To int64 `json:"to"`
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
	r.start.Time = max(r.start.Time, p.Then)
	return &prologue{from, p.To}, err
}

// resumePrologue returns nil if there was none, or if its history is gone.
func (r *request) resumePrologue(stored *storedPrologue) *prologue {
	if stored == nil {
		return nil
	}
	history := r.streams.Of(r.client.TenantName(), &stored.Cursor)
	if history == nil {
		return nil
	}
	from, err := r.streams.Resume(history, r.upTo(stored.To), stored.Cursor)
	if err != nil {
		return nil
	}
	return &prologue{from, stored.To}
}

// stored returns nil for a nil prologue.
func (p *prologue) stored() *storedPrologue {
	if p == nil {
		return nil
	}
	return &storedPrologue{p.Cursor(), p.to}
}

// nextPage returns the next page of the prologue, and after that of the subscription's stream.
func (r *reader) nextPage(ctx context.Context, limit int) (stream.Page, error) {
	for r.prologue != nil {
		page, err := r.prologue.Next(ctx, limit, false)
		if page.End || errors.Is(err, stream.ErrDeleted) {
			r.prologue, err = nil, nil
		}
		if err != nil || len(page.Entries) > 0 {
			return page, err
		}
		if ctx.Err() != nil {
			return page, ctx.Err()
		}
	}
	return r.from.Next(ctx, limit, true)
}
