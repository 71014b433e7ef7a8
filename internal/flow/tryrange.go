package flow

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
)

const (
	// rangeTime is how long one dry run on a stream reads.
	rangeTime = 2 * time.Second
	// rangeSteps is how many of its messages it explains.
	rangeSteps = 20
)

// A Range is the part of a stream on which a statement is tried.
type Range struct {
	// Stream is a name. If it is empty, the best stream that covers FROM is used.
	Stream string `json:"-"`
	// From and To are as in stream.Selection.
	From int64 `json:"from,omitempty"`
	To   int64 `json:"to,omitempty"`
	// Cursor is where an earlier dry run has stopped. It is nil at first.
	Cursor *stream.Cursor `json:"cursor,omitempty"`
}

// RangeResult says what a statement has made of the messages of a Range.
type RangeResult struct {
	Stream    string    `json:"stream" doc:"the one that was read"`
	Read      int       `json:"read" doc:"messages whose topic matches FROM"`
	Passed    int       `json:"passed" doc:"how many of them gave results"`
	Results   int       `json:"results" doc:"of all those"`
	Failed    int       `json:"failed" doc:"messages for which the statement gave an error"`
	First     time.Time `json:"first,omitzero" doc:"the time of the first message that was read"`
	Last      time.Time `json:"last,omitzero"`
	CutBefore time.Time `json:"cut_before,omitzero" doc:"is set if the stream lacks a part of the range; it is complete from this time on"`
	Next      string    `json:"next,omitempty" doc:"is set if the time was over before the end of the range: repeat the request with it as cursor, and add up the numbers"`

	// Steps explain the first messages that gave results or an error.
	Steps []Step `json:"-"`
	// Rest is the part of the Range that was not read, or nil.
	Rest *Range `json:"-"`
}

// coveringStream returns the stream that has most of the messages of the flow since a time.
func (f *running) coveringStream(ctx context.Context, from int64) (*catalog.Stream, error) {
	wanted, selection := f.Statement.Topics(), f.selection(from, 0)
	selection.Snapshot = true
	if st := f.s.o.Streams().ReachingFurthest(ctx, f.tenant, selection, wanted...); st != nil {
		return st, nil
	}
	return nil, fmt.Errorf("no stream has all messages of %s", strings.Join(wanted, " and "))
}

// selection returns the messages between two times that the flow may take.
func (f *running) selection(from, to int64) stream.Selection {
	selection := stream.Selection{From: from, To: to}
	if all := f.Statement.Topics(); len(all) == 1 {
		selection.Filter = f.mount + all[0]
	}
	return selection
}

// TryRange applies a statement to the messages of a stream, and sends nothing. It stops after a few
// seconds. Its errors are a Mistake, or those of a stream.Reader.
func (s *trials) TryRange(
	ctx context.Context, tenant, sql, profile string, r Range,
) (*RangeResult, error) {
	q, err := s.newQuery(ctx, (*lang.Quota).Parse, tenant, sql, profile)
	if err != nil {
		return nil, err
	}
	defer q.Close()
	st, reader, err := q.f.openRange(ctx, r)
	if err != nil {
		return nil, err
	}
	cut, err := reader.CutBefore(ctx)
	if err != nil {
		return nil, err
	}
	result := &RangeResult{Stream: st.Name, CutBefore: stream.DateOf(cut)}
	deadline := time.Now().Add(rangeTime)
	for {
		cursor := reader.Cursor()
		page, err := reader.Next(ctx, readSize, false)
		if err != nil {
			return nil, err
		}
		for i := range page.Entries {
			result.add(ctx, q, &page.Entries[i])
			cursor.Advance(&page.Entries[i])
			if i < len(page.Entries)-1 && time.Now().After(deadline) {
				result.Rest = &Range{From: r.From, To: r.To, Cursor: &cursor}
				return result, nil
			}
		}
		if page.End {
			return result, nil
		}
		if time.Now().After(deadline) {
			result.Rest = &Range{From: r.From, To: r.To, Cursor: new(reader.Cursor())}
			return result, nil
		}
	}
}

func (f *running) openRange(
	ctx context.Context, r Range,
) (st *catalog.Stream, reader *stream.Reader, err error) {
	streams := f.s.o.Streams()
	st = streams.Of(f.tenant, r.Cursor)
	switch {
	case r.Stream != "":
		st = streams.Find(f.tenant, r.Stream)
	case st == nil:
		st, err = f.coveringStream(ctx, r.From)
	}
	if err == nil && st == nil {
		err = errors.New("there is no stream with this name")
	}
	if err != nil {
		return nil, nil, Mistake{fmt.Errorf("range: %w", err)}
	}
	selection := f.selection(r.From, r.To)
	selection.Snapshot = true
	if r.Cursor != nil {
		reader, err = streams.Resume(st, selection, *r.Cursor)
	} else {
		reader, err = streams.NewReader(ctx, st, selection, stream.Start{})
	}
	return st, reader, err
}

// add counts a message, and explains it if it is one of the first with a result or an error.
func (r *RangeResult) add(ctx context.Context, q *query, e *stream.Entry) {
	m, f := *e.Message, q.f
	if !f.takes(m.Topic) {
		return
	}
	m.Accepted = e.Time
	r.Read++
	r.Last = m.AcceptedAt().UTC()
	if r.First.IsZero() {
		r.First = r.Last
	}
	id := e.Offset.String()
	results, err := q.Results(ctx, &m, id)
	switch {
	case err != nil:
		r.Failed++
	case len(results) > 0:
		r.Passed++
		r.Results += len(results)
	default:
		return
	}
	// Errors get at most half of the steps, so that they do not hide the results.
	if (err == nil || r.Failed <= rangeSteps/2) && len(r.Steps) < rangeSteps &&
		!hasEnoughSteps(f.tenant, r.Steps, rangeSteps) {
		step := f.explain(ctx, &m, id, f.birthsForDryRun(&m))
		step.Time = r.Last
		r.Steps = append(r.Steps, step)
	}
}
