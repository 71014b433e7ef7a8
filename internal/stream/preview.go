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
		if !next.InFile() {
			continue
		}
		e, err := s.effectOf(ctx, next)
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}

// effectOf returns what it would do to put a stream of flow_file in force.
func (s *Streams) effectOf(
	ctx context.Context, next *catalog.Stream,
) (e retired.Effect, err error) {
	e.Owner = catalog.RetiredOwner(next.Logs[0])
	if st := s.Find("", next.Name); st != nil {
		e.Trims, err = s.WouldRemove(ctx, st, next)
		return e, err
	}
	e.Replaces = make(map[string][]string)
	for _, id := range next.Logs {
		e.Replaces[id] = next.Filters
	}
	return e, nil
}
