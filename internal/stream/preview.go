package stream

import (
	"context"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/stream/catalog"
)

// WouldRemove returns about how many messages a stream would lose with the limits of another one.
func (s *Streams) WouldRemove(ctx context.Context, st, next *catalog.Stream) (int64, error) {
	if !next.Retention().IsStricter(st.Retention()) {
		return 0, nil
	}
	return s.logs.Estimate(ctx, st.Logs, next.Retention())
}

// EffectsOf returns what a reload with a configuration would do to the messages of the streams.
func (s *Streams) EffectsOf(ctx context.Context, cfg *config.Config) ([]retired.Effect, error) {
	planned, _, err := s.Catalog.Planned(cfg)
	if err != nil {
		return nil, err
	}
	var all []retired.Effect
	for _, st := range s.Catalog.StreamsOf("") {
		isSame := func(next *catalog.Stream) bool { return next.Key() == st.Key() }
		if !slices.ContainsFunc(planned, isSame) {
			all = append(all,
				retired.Effect{Owner: catalog.RetiredOwner(st.Logs[0]), Retires: st.Logs})
		}
	}
	for _, next := range planned {
		st := s.Find("", next.Name)
		if !next.InFile() || st == nil {
			continue
		}
		trims, err := s.WouldRemove(ctx, st, next)
		if err != nil {
			return nil, err
		}
		all = append(all, retired.Effect{Owner: catalog.RetiredOwner(next.Logs[0]), Trims: trims})
	}
	return all, nil
}
