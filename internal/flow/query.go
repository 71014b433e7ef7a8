package flow

import (
	"context"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/store"
)

// A Query applies a statement to stored messages, with the budget that a flow has for each. Only
// one goroutine may use it.
type Query struct {
	f       *running
	decoded lang.Message
	// Close ends the Query, which counts as one of its tenant's dry runs until then.
	Close func()
}

// NewQuery compiles a statement for a tenant, or for "". The error about a statement is a Mistake.
func (s *Flows) NewQuery(ctx context.Context, tenant, sql, profile string) (*Query, error) {
	release, err := s.beginTrial(ctx, tenant)
	if err != nil {
		return nil, err
	}
	f, err := s.newDryRun(ctx, tenant, sql, profile)
	if err != nil {
		release()
		return nil, err
	}
	return &Query{f: f, Close: release}, nil
}

// Results returns what the statement makes of a message, each as JSON. There are none if FROM or
// WHERE does not take the message. id is the message's id in the statement.
func (q *Query) Results(ctx context.Context, m *store.Message, id string) (all []string, _ error) {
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
