package flow

import (
	"context"
	"errors"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/store"
)

// aggregation is the stream.Aggregation of a query.
type aggregation struct {
	*lang.Groups
	q *query
}

// NewAggregation implements stream.Statement.
func (q *query) NewAggregation() stream.Aggregation {
	groups := q.f.Statement.NewGroups()
	if groups == nil {
		return nil
	}
	return &aggregation{groups, q}
}

// Filter implements stream.Aggregation.
func (a *aggregation) Filter() string { return a.q.f.selection(0, 0).Filter }

// Add implements stream.Aggregation.
func (a *aggregation) Add(ctx context.Context, m *store.Message, id string) error {
	if !a.q.f.takes(m.Topic) {
		return nil
	}
	if err := a.q.evaluate(ctx, m, id, a.Evaluate); err != nil {
		return err
	}
	return a.Commit()
}

// Rows implements stream.Aggregation.
func (a *aggregation) Rows(ctx context.Context, newestFirst bool, each func([]string) error) error {
	f := a.q.f
	var scratch lang.Message
	for _, group := range a.Sorted(newestFirst) {
		var row []string
		err := f.s.slots.evaluate(ctx, f.tenant, &scratch, func() (err error) {
			row, err = a.Row(&scratch, group)
			return err
		})
		if err != nil && ctx.Err() == nil {
			return stream.StatementError{Err: err}
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if err := each(row); err != nil {
			return err
		}
	}
	return nil
}
