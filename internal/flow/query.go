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
func (s *trials) newQuery(
	ctx context.Context, parse parser, tenant, sql, profile string,
) (*query, error) {
	release, err := s.beginTrial(ctx, tenant)
	if err != nil {
		return nil, err
	}
	f, err := s.compileDryRun(ctx, parse, tenant, sql, profile)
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
	q, err := s.newQuery(ctx, (*lang.Quota).ParseQuery, tenant, sql, profile)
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
	if !q.f.takes(m.Topic) {
		return nil, nil
	}
	err := q.evaluate(ctx, m, id, func(decoded *lang.Message) error {
		passes, err := q.f.Statement.Check(decoded)
		if !passes {
			return err
		}
		all, err = q.f.Statement.Results(decoded)
		return err
	})
	return all, err
}

// evaluate calls work with a stored message, and again if it needs more budget or a shadow.
func (q *query) evaluate(
	ctx context.Context, m *store.Message, id string, work func(*lang.Message) error,
) error {
	f := q.f
	known := f.birthsForDryRun(m)
	return f.evaluate(ctx, &q.decoded, func() error {
		f.fill(&q.decoded, m, id)
		known.use(&q.decoded)
		return work(&q.decoded)
	}, func(id shadowID) (string, error) { return f.readShadow(ctx, id, explainTimeout) })
}
