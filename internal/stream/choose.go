package stream

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/filters"
	"github.com/uniomq/unio/internal/stream/catalog"
)

// Covers reports whether a stream has all messages of some filters, which lack the tenant's prefix.
func Covers(st *catalog.Stream, wanted ...string) bool {
	lacks := func(filter string) bool {
		return !slices.ContainsFunc(st.Definition.Filters,
			func(own string) bool { return filters.Covers(own, filter) })
	}
	return !slices.ContainsFunc(wanted, lacks)
}

// Covering returns the stream that keeps most of the messages of some filters, which lack the
// tenant's prefix. With needsKeep it looks only at histories. It is nil if none has all filters.
func (s *Streams) Covering(tenant string, needsKeep bool, wanted ...string) (best *catalog.Stream) {
	for _, st := range s.Catalog.StreamsOf(tenant) {
		isCandidate := (st.Definition.Keep > 0 || !needsKeep) && Covers(st, wanted...)
		if isCandidate && (best == nil || keepsMore(st, best)) {
			best = st
		}
	}
	return best
}

// keepsMore compares two streams by keep, then by max_age, and then by max_bytes.
func keepsMore(a, b *catalog.Stream) bool {
	return cmp.Or(
		cmp.Compare(cmp.Or(a.Definition.Keep, math.MaxInt), cmp.Or(b.Definition.Keep, math.MaxInt)),
		cmp.Compare(cmp.Or(a.MaxAge, math.MaxInt64), cmp.Or(b.MaxAge, math.MaxInt64)),
		cmp.Compare(a.MaxBytes, b.MaxBytes),
	) > 0
}

// ReachingFurthest is Covering for a reader of the past. If that stream lacks the beginning of the
// selection, because it or its filter is young or it was cut, or if it has gaps, it returns the one
// that has more of it. A stream that cannot be asked counts with its limits alone.
func (s *Streams) ReachingFurthest(
	ctx context.Context, tenant string, sel Selection, wanted ...string,
) *catalog.Stream {
	best := s.Covering(tenant, sel.PerTopic > 0, wanted...)
	if best == nil {
		return nil
	}
	isNoRival := func(st *catalog.Stream) bool {
		return st == best || !Covers(st, wanted...) || !mayStandIn(st, best, &sel)
	}
	rivals := slices.DeleteFunc(slices.Clone(s.Catalog.StreamsOf(tenant)), isNoRival)
	if len(rivals) == 0 {
		return best
	}
	has, err := s.reachOf(ctx, best, sel)
	if err != nil {
		return best
	}
	for _, st := range rivals {
		if has.from <= sel.From && has.missed == 0 {
			break
		}
		other, err := s.reachOf(ctx, st, sel)
		if err != nil {
			continue
		}
		closesGap := other.missed < has.missed && other.from <= max(has.from, sel.From)
		if closesGap || other.from < has.from && s.hasAnyBefore(ctx, st, sel, has.from) {
			best, has = st, other
		}
	}
	return best
}

// mayStandIn reports whether a stream keeps enough of each topic to take the place of the best one.
// A history would lose the later messages of a reader that is away. So it replaces a full stream
// only for a Snapshot. Other readers may begin with a Prologue.
func mayStandIn(st, best *catalog.Stream, sel *Selection) bool {
	keep := st.Definition.Keep
	if sel.PerTopic > 0 {
		return keep >= min(sel.PerTopic, best.Definition.Keep)
	}
	return keep == 0 || best.Definition.Keep > 0 || sel.Snapshot
}

// A reach says how much of a selection a stream has.
type reach struct {
	// Since from, it has had the filter, and no limit has removed a message. That is not before its
	// oldest message.
	from         int64
	completeFrom int64 // It is from without regard to the oldest message, or 0.
	missed       int64 // For so many milliseconds it has missed messages.
}

func (s *Streams) reachOf(ctx context.Context, st *catalog.Stream, sel Selection) (reach, error) {
	r, err := s.NewReader(ctx, st, Selection{}, Start{})
	if err != nil {
		return reach{}, err
	}
	page, err := r.Next(ctx, 1, false)
	if err != nil {
		return reach{}, err
	}
	oldest := clock.Now().UnixMilli()
	if len(page.Entries) > 0 {
		oldest = page.Entries[0].Time
	}
	r.selection = sel
	lacks, err := r.losses(ctx)
	if sel.PerTopic > 0 { // What keep has removed is not asked for.
		lacks.cut = 0
	}
	completeFrom := max(lacks.cut, lacks.covered)
	return reach{max(oldest, completeFrom), completeFrom, lacks.missed()}, err
}

// A Prologue is a part of the past that a history has, and the stream of a reader lacks.
type Prologue struct {
	History *catalog.Stream
	To      int64 // This is the time of its last message.
	// Then is the time with which the reader goes on in its own stream, or 0 for the oldest
	// message.
	Then int64
}

// PrologueOf returns the Prologue for a reader that follows a stream, or nil if it needs none.
func (s *Streams) PrologueOf(
	ctx context.Context, st *catalog.Stream, sel Selection, wanted ...string,
) *Prologue {
	sel.Snapshot = true
	history := s.ReachingFurthest(ctx, st.Tenant, sel, wanted...)
	if st.Definition.Keep > 0 || history == nil || history.Definition.Keep == 0 {
		return nil
	}
	has, err := s.reachOf(ctx, st, sel)
	if err != nil {
		return nil
	}
	return &Prologue{History: history, To: has.from - 1, Then: has.completeFrom}
}

// searchPages bounds the search of hasAnyBefore.
const searchPages = 16

// hasAnyBefore reports whether a stream has a message of a selection from before a time.
func (s *Streams) hasAnyBefore(
	ctx context.Context, st *catalog.Stream, sel Selection, before int64,
) bool {
	sel.To, sel.PerTopic = before-1, 0
	r, err := s.NewReader(ctx, st, sel, Start{})
	if err != nil {
		return false
	}
	for range searchPages {
		page, err := r.Next(ctx, 1, false)
		if err != nil || page.End || len(page.Entries) > 0 {
			return len(page.Entries) > 0
		}
	}
	return false
}
