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

// CompileQuery is a stream.Compiler. The statement counts as one of its tenant's dry runs until it
// is closed.
func (s *Flows) CompileQuery(
	ctx context.Context, tenant, sql, profile string,
) (stream.Statement, error) {
	release, err := s.beginTrial(ctx, tenant)
	if err != nil {
		return nil, asStatementError(err)
	}
	f, err := s.newDryRun(ctx, tenant, sql, profile)
	if err != nil {
		release()
		return nil, asStatementError(err)
	}
	return &query{f: f, release: release}, nil
}

func asStatementError(err error) error {
	if _, isMistake := errors.AsType[Mistake](err); isMistake {
		return stream.StatementError{Err: err}
	}
	return err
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
