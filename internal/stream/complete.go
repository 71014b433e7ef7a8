package stream

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/store"
)

// A Cut says what a stream may lack of a Selection: its limits or an operator have removed
// messages, it did not have their filter yet, or it has a gap. The zero value means that it has all
// of them.
type Cut struct {
	Before   int64 // The stream is complete from this time on.
	OnlyQoS0 bool  // Before that, it has all messages that were acknowledged.
}

// QoS returns which messages may be missing, as the API names them. It is empty for none.
func (c Cut) QoS() string {
	switch {
	case c.Before == 0:
		return ""
	case c.OnlyQoS0:
		return "0"
	}
	return "any"
}

// Cut returns what the stream may lack of the reader's Selection.
func (r *Reader) Cut(ctx context.Context) (Cut, error) {
	l, err := r.losses(ctx)
	return l.summary(), err
}

// GapsSince is Cut for only the gaps and erasures that end after a time.
func (r *Reader) GapsSince(ctx context.Context, since int64) (Cut, error) {
	all, err := r.losses(ctx)
	var later losses
	if all.erased > since {
		later.erased = all.erased
	}
	for _, gap := range all.gaps {
		if gap.To > since {
			later.gaps, later.gapsEnd = append(later.gaps, gap), max(later.gapsEnd, gap.To)
		}
	}
	return later.summary(), err
}

// CutBefore returns only Cut.Before.
func (r *Reader) CutBefore(ctx context.Context) (at int64, _ error) {
	cut, err := r.Cut(ctx)
	return cut.Before, err
}

// losses has the causes of a Cut. Each time is 0 unless it is within the Selection.
type losses struct {
	cut     int64 // The limits have removed earlier messages.
	covered int64 // The stream has had the filter since then.
	erased  int64 // An operator has erased earlier messages.
	gapsEnd int64
	gaps    []coverage.Gap
}

func (l *losses) summary() Cut {
	hasAnyQoS := slices.ContainsFunc(l.gaps, func(g coverage.Gap) bool { return !g.OnlyQoS0 })
	return Cut{
		Before:   max(l.cut, l.covered, l.erased, l.gapsEnd),
		OnlyQoS0: len(l.gaps) > 0 && !hasAnyQoS && l.cut == 0 && l.covered == 0 && l.erased == 0,
	}
}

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
		raise(&l.erased, a.ErasedBefore)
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
	p.watch.look()
	dates, missed := p.dates(), p.watch.misses.read()
	record := p.record.current.Load() // It gets a gap before misses forgets that.
	since, unsubscribed := record.Unsubscribed(sel.Filter, p.filters, p.mount, dates.Now)
	a.CoveredFrom, a.ErasedBefore = dates.Of(since), dates.Of(record.Erasures.Before(sel.Filter))
	for _, gap := range slices.Concat(record.Gaps, unsubscribed, []coverage.Gap{missed}) {
		gap.From, gap.To, gap.Open = dates.Of(gap.From), dates.Of(gap.To), false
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
	after, newest := max(p.trimmedUpTo(), p.record.current.Load().LostUpTo), p.log.Size().Newest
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
