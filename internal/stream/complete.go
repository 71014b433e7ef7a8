package stream

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/store"
)

// CutBefore returns a time if the stream may lack messages of the reader's Selection: its limits
// have removed them, it did not have their filter yet, or it has missed them. The stream has all of
// them from that time on. Otherwise it returns 0.
func (r *Reader) CutBefore(ctx context.Context) (at int64, _ error) {
	l, err := r.losses(ctx)
	return l.end(), err
}

// losses has the causes of CutBefore. Each time is 0 unless it is within the Selection.
type losses struct {
	cut     int64 // The limits have removed earlier messages.
	covered int64 // The stream has had the filter since then.
	gapsEnd int64
	gaps    []coverage.Gap
}

func (l *losses) end() int64 { return max(l.cut, l.covered, l.gapsEnd) }

// missed returns how many milliseconds the gaps last. One without a known beginning begins at 0.
func (l *losses) missed() (total int64) {
	for _, gap := range l.gaps {
		total += gap.To - gap.From + 1
	}
	return total
}

func (r *Reader) losses(ctx context.Context) (l losses, _ error) {
	answers, err := r.askAll(ctx, func(int) request {
		return request{Selection: r.selection, AsksForCut: true}
	})
	raise := func(latest *int64, at int64) {
		if at > r.selection.From {
			*latest = max(*latest, at)
		}
	}
	for i := range answers {
		a := &answers[i]
		raise(&l.cut, a.CompleteFrom)
		raise(&l.covered, a.CoveredFrom)
		raise(&l.gapsEnd, a.GapsEnd)
		l.gaps = append(l.gaps, a.Gaps...)
	}
	l.gaps = coverage.Join(l.gaps)
	return l, err
}

// DateOf returns a result of CutBefore as a date, which is zero for 0.
func DateOf(at int64) time.Time {
	if at == 0 {
		return time.Time{}
	}
	return time.UnixMilli(at).UTC()
}

var errIndexing = errors.New("the history has not built its index yet")

// describeLosses puts into an answer what the partition lacks of a selection.
func (p *partition) describeLosses(ctx context.Context, sel *Selection, a *answer) (err error) {
	dates, missed := p.dates(), p.misses.read()
	record := p.record.current.Load() // It gets a gap before misses forgets that.
	since, unsubscribed := record.Unsubscribed(sel.Filter, p.filters, p.mount, dates.Now)
	a.CoveredFrom = dates.Of(since)
	for _, gap := range slices.Concat(record.Gaps, unsubscribed, []coverage.Gap{missed}) {
		gap = coverage.Gap{From: dates.Of(gap.From), To: dates.Of(gap.To)}
		gap.From = min(gap.From, gap.To)
		if gap.Overlaps(sel.From, sel.To) {
			a.Gaps, a.GapsEnd = append(a.Gaps, gap), max(a.GapsEnd, gap.To)
		}
	}
	a.CompleteFrom, err = p.completeFrom(ctx, sel.Filter)
	return err
}

// completeFrom returns the time from which no limit has removed a message of a filter, or 0 if none
// ever has.
func (p *partition) completeFrom(ctx context.Context, filter string) (int64, error) {
	after, newest := max(p.floor.Load(), p.record.current.Load().LostUpTo), p.log.Size().Newest
	if p.history != nil {
		if ready, _ := p.awaitIndex(ctx, newest); !ready {
			return 0, errIndexing
		}
		after = p.history.completeAfter(filter)
	}
	if after == 0 {
		return 0, nil
	}
	dates := p.dates()
	d, found, err := p.first(store.Span{After: after, To: newest})
	from := dates.Now
	switch {
	case found:
		from = dates.of(&d)
	case p.limits.age > 0 && after <= p.floor.Load():
		from -= p.limits.age.Milliseconds()
	}
	// An era that was removed may have had later dates than what is left.
	return max(from, p.record.current.Load().EndOfErasUpTo(after, dates.Now)), err
}
