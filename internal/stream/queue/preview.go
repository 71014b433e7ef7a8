package queue

import (
	"context"
	"slices"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logset"
)

// wouldRemove returns about how many messages a queue would lose with another max_age.
func (s *Queues) wouldRemove(
	ctx context.Context, q *catalog.Queue, maxAge time.Duration,
) (int64, error) {
	next := logset.Retention{Age: maxAge}
	if !next.IsStricter(logset.Retention{Age: q.MaxAge}) {
		return 0, nil
	}
	return s.logs.Estimate(ctx, []string{q.Log}, next)
}

// EffectsOf returns what a reload with a configuration would do to the messages of the queues.
func (s *Queues) EffectsOf(ctx context.Context, cfg *config.Config) ([]retired.Effect, error) {
	_, planned, err := s.catalog.Planned(cfg)
	if err != nil {
		return nil, err
	}
	var all []retired.Effect
	for _, q := range s.catalog.QueuesOf("") {
		hasItsLog := func(next *catalog.Queue) bool { return next.Log == q.Log }
		if !slices.ContainsFunc(planned, hasItsLog) {
			all = append(all, retired.Effect{
				Owner: catalog.RetiredOwner(q.Log), Retires: []string{q.Log, q.DeadLog},
			})
		}
	}
	for _, next := range planned {
		q := s.catalog.Queue("", next.Name)
		if !next.InFile() || q == nil {
			continue
		}
		trims, err := s.wouldRemove(ctx, q, next.MaxAge)
		if err != nil {
			return nil, err
		}
		all = append(all, retired.Effect{Owner: catalog.RetiredOwner(next.Log), Trims: trims})
	}
	return all, nil
}
