package flow

import (
	"context"
	"errors"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/store"
)

// A query applies a statement to stored messages, with the budget that a flow has for each.
type query struct {
	f       *running
	decoded lang.Message
	release func()
}

// newQuery compiles a statement for a tenant, or for "". The query counts as one of the tenant's
// dry runs until it is closed. The error about a statement is a Mistake.
func (s *trials) newQuery(ctx context.Context, tenant, sql, profile string) (*query, error) {
	release, err := s.beginTrial(ctx, tenant)
	if err != nil {
		return nil, err
	}
	f, err := s.newDryRun(ctx, tenant, sql, profile)
	if err != nil {
		release()
		return nil, err
	}
	return &query{f: f, release: release}, nil
}

// CompileQuery is a stream.Compiler.
func (s *trials) CompileQuery(
	ctx context.Context, tenant, sql, profile string,
) (stream.Statement, error) {
	q, err := s.newQuery(ctx, tenant, sql, profile)
	if _, isMistake := errors.AsType[Mistake](err); isMistake {
		return nil, stream.StatementError{Err: err}
	}
	if err != nil {
		return nil, err
	}
	return q, nil
}

// Close implements stream.Statement.
func (q *query) Close() { q.release() }

// Results implements stream.Statement.
func (q *query) Results(ctx context.Context, m *store.Message, id string) (all []string, _ error) {
	f := q.f
	if !f.takes(m.Topic) {
		return nil, nil
	}
	known := f.birthsForDryRun(m)
	err := f.evaluate(ctx, &q.decoded, func() error {
		f.fill(&q.decoded, m, id)
		known.use(&q.decoded)
		passes, err := f.Statement.Check(&q.decoded)
		if !passes {
			return err
		}
		all, err = f.Statement.Results(&q.decoded)
		return err
	}, func(id shadowID) (string, error) { return f.readShadow(ctx, id, explainTimeout) })
	return all, err
}
