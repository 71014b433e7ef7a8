package stream

import (
	"context"
	"math"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/store"
)

// dates gives the messages of a partition their times, by the clock as it is set at one moment.
type dates struct {
	broker.Dates
	record *coverage.Record // It is nil if there are no eras.
}

func (p *partition) dates() dates {
	d := dates{Dates: p.log.Dates()}
	// The nodes of a cluster store no jumps, so they have no numbers for them.
	if r := p.record.current.Load(); len(r.Eras) > 0 && p.skew == 0 {
		d.record = r
	}
	return d
}

func (d dates) of(m *store.Delivery) int64 { return d.at(m.Ordinal, m.Message.Accepted) }

func (d dates) at(ordinal uint64, accepted int64) int64 {
	if d.record == nil {
		return d.Of(accepted)
	}
	after, upTo := d.record.JumpsOf(ordinal)
	return d.OfBetween(accepted, after, upTo)
}

// eraRange says which eras of a log have messages of a range of times. The dates ascend within each
// era, but two eras have the same ones if a clock that was behind has never been set.
type eraRange struct {
	firstEnds  uint64 // This is the last ordinal of the first era that reaches the range.
	lastBegins uint64 // This is the ordinal before the last era that begins before the range ends.
}

// erasWithin returns the eraRange of two times. Each of them may be 0 for an open end.
func (p *partition) erasWithin(from, to int64) (eraRange, error) {
	within, dates := eraRange{firstEnds: math.MaxUint64}, p.dates()
	if dates.record == nil {
		return within, nil
	}
	floor, newest := p.floor.Load(), p.log.Size().Newest
	for _, era := range dates.record.Eras {
		last, hasLast, err := p.first(store.Span{After: floor, To: era.UpTo, Reverse: true})
		if err != nil {
			return within, err
		}
		if hasLast && dates.of(&last) >= from {
			within.firstEnds = min(within.firstEnds, era.UpTo)
		}
		next, hasNext, err := p.first(store.Span{After: era.UpTo, To: newest})
		if err != nil {
			return within, err
		}
		if hasNext && (to == 0 || dates.of(&next) <= to) {
			within.lastBegins = era.UpTo
		}
	}
	return within, nil
}

// eraWatch ends an era of a partition whenever its dates go back. Only partition.maintain uses it.
type eraWatch struct {
	p *partition
	// At the last look, these were the newest ordinal and the number of the last jump back.
	newest   uint64
	jumpBack int
}

// watchEras ends the era of the last run if this one has begun with a clock that is behind it. An
// era without messages ends too, because no jump so far concerns those that will come.
func (p *partition) watchEras(ctx context.Context) (*eraWatch, error) {
	w := &eraWatch{p: p, newest: p.log.Size().Newest}
	dates := p.dates()
	var lastJump int
	lastJump, w.jumpBack = dates.Jumps()
	recent := store.Span{After: w.newest - min(w.newest, disorderChunk), To: w.newest}
	last, err := p.lastInFuture(recent, dates.Now, dates.of)
	begins := max(p.floor.Load(), p.record.current.Load().LastEraEnd())
	if err != nil || last <= begins && w.newest > begins {
		return w, err
	}
	era := coverage.Era{UpTo: last, Jump: lastJump}
	if last > 0 {
		d, found, err := p.first(store.Span{After: last - 1, To: last})
		if err != nil {
			return w, err
		}
		if found {
			era.Latest = dates.of(&d)
		}
	}
	return w, p.endEra(ctx, era)
}

// look ends an era if the clock was set back since the last call.
func (w *eraWatch) look(ctx context.Context) error {
	earlier := w.newest
	w.newest = w.p.log.Size().Newest
	_, jumpBack := w.p.log.Dates().Jumps()
	if jumpBack == w.jumpBack {
		return nil
	}
	w.jumpBack = jumpBack
	// After this write, the log has the messages from before the jump that were still on their way.
	if err := w.p.record.change(ctx, func(*coverage.Record) bool { return true }); err != nil {
		return err
	}
	newest := w.p.log.Size().Newest
	dates := w.p.log.Dates()
	uncorrected := func(d *store.Delivery) int64 { return d.Message.Accepted }
	last, err := w.p.lastInFuture(store.Span{After: earlier, To: newest}, dates.Now, uncorrected)
	if err != nil {
		return err
	}
	return w.p.endEra(ctx, coverage.Era{UpTo: max(earlier, last), Jump: jumpBack})
}

// lastInFuture returns the last message of a span whose date is after now, or 0. The caller has
// read the end of the span before now.
func (p *partition) lastInFuture(
	span store.Span, now int64, dateOf func(*store.Delivery) int64,
) (uint64, error) {
	span.After, span.Reverse = max(span.After, p.floor.Load()), true
	buffer := make([]store.Delivery, 0, readChunk())
	for span.After < span.To {
		chunk, err := p.log.Read(span, buffer)
		if err != nil || len(chunk) == 0 {
			return 0, err
		}
		for i := range chunk {
			if dateOf(&chunk[i]) > now+1 {
				return chunk[i].Ordinal, nil
			}
		}
		span.To = chunk[len(chunk)-1].Ordinal - 1
	}
	return 0, nil
}

func (p *partition) endEra(ctx context.Context, e coverage.Era) error {
	if p.skew != 0 {
		return nil
	}
	floor := p.floor.Load()
	return p.record.change(ctx, func(r *coverage.Record) bool { return r.AddEra(e, floor) })
}
