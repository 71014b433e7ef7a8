package stream

import (
	"context"
	"errors"
	"time"

	"github.com/uniomq/unio/store"
)

// CutBefore returns a time if the limits of the stream have removed messages that the reader's
// Selection may have had, or if it has missed some while it was retired. The stream has all of them
// from that time on. Otherwise it returns 0.
func (r *Reader) CutBefore(ctx context.Context) (at int64, _ error) {
	cut, revived, err := r.losses(ctx)
	return max(cut, revived), err
}

// losses returns the two causes of CutBefore. Each is 0 unless it is within the Selection.
func (r *Reader) losses(ctx context.Context) (cut, revived int64, _ error) {
	answers, err := r.askAll(ctx, func(int) request {
		return request{Selection: r.selection, Seek: &Start{Latest: true}, AsksForCut: true}
	})
	for i := range answers {
		if at := answers[i].CompleteFrom; at > r.selection.From {
			cut = max(cut, at)
		}
		if at := answers[i].Revived; at > r.selection.From {
			revived = max(revived, at)
		}
	}
	return cut, revived, err
}

// DateOf returns a result of CutBefore as a date, which is zero for 0.
func DateOf(at int64) time.Time {
	if at == 0 {
		return time.Time{}
	}
	return time.UnixMilli(at).UTC()
}

var errIndexing = errors.New("the history has not built its index yet")

// completeFrom returns the time from which the partition has all messages of a filter, or 0 if it
// has lost none.
func (p *partition) completeFrom(ctx context.Context, filter string) (int64, error) {
	after, newest := p.floor.Load(), p.log.Size().Newest
	if p.history != nil {
		if ready, _ := p.awaitIndex(ctx, newest); !ready {
			return 0, errIndexing
		}
		after = p.history.completeAfter(filter)
	}
	if after == 0 {
		return 0, nil
	}
	dates := p.log.Dates()
	d, found, err := p.first(store.Span{After: after, To: newest})
	switch {
	case found:
		return dates.Of(d.Message.Accepted), nil
	case p.limits.age > 0:
		return dates.Now - p.limits.age.Milliseconds(), err
	}
	return dates.Now, err
}
