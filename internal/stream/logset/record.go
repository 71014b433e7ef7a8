package logset

import (
	"context"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/store"
)

// record is what format.LogTable has for each log, under its id. So the logs can be found without a
// walk through all sessions.
type record struct {
	// Cluster is true if a cluster has created the log. A single broker that starts from its store
	// may lack the definitions of the API, and so must not remove the log.
	Cluster bool `json:"cluster"`
	// Revived is when the log has last come back from retirement, in milliseconds since 1970. It is
	// all that release 0.5.0 knows of gaps.
	Revived  int64           `json:"revived,omitempty"`
	Coverage coverage.Record `json:"coverage,omitzero"`
}

// coverage returns Coverage, with the gap that an earlier release may have noted.
func (r *record) coverage() coverage.Record {
	c := r.Coverage
	if r.Revived != 0 && len(c.Gaps) == 0 {
		c.AddGap(coverage.Gap{To: r.Revived})
	}
	return c
}

// filtersOf returns the filters that a log has in the store, sorted.
func (s *Set) filtersOf(id string) (all []string) {
	if session, exists := s.Broker.Session(id, ""); exists {
		for _, subscription := range session.Subscriptions() {
			all = append(all, subscription.Filter)
		}
	}
	slices.Sort(all)
	return all
}

// remember writes the record of a log that is about to be opened, unless it has one that still
// holds. retirement is nil unless the log comes back from one.
func (s *Set) remember(spec *Spec, retirement *retired.Mailbox) error {
	id, now := spec.Options.ID, clock.Now().UnixMilli()
	r, found, err := s.recordOf(id)
	if err != nil {
		return err
	}
	if !found {
		r.Cluster = s.Clustered()
		if spec.CoveredBy != "" {
			r.Coverage.Covered = coverage.Covered{By: spec.CoveredBy, Until: now}
			if r.Cluster {
				r.Coverage.Covered.Cluster = s.Cluster.Identity()
			}
		}
	}
	had := s.filtersOf(id)
	if retirement != nil {
		r.Coverage = r.coverage()
		r.Coverage.AddGap(coverage.Gap{From: min(retirement.Since, now), To: now})
		r.Revived, had = now, retirement.Filters
	}
	wanted := slices.Compact(slices.Sorted(slices.Values(spec.Options.Filters)))
	hasOtherFilters := spec.CoveredBy != "" && len(had) > 0 && !slices.Equal(had, wanted)
	if hasOtherFilters {
		r.Coverage.AddDefinition(coverage.Definition{Filters: had, Until: now})
	}
	if found && retirement == nil && !hasOtherFilters {
		return nil
	}
	data, err := format.Log.Marshal(r)
	if err != nil {
		return err
	}
	return state.Commit(s.Broker.Store(), func(tx *store.Tx) error {
		return tx.Put(format.LogTable, id, data)
	})
}

func (s *Set) recordOf(id string) (r record, found bool, _ error) {
	data, found, err := s.Broker.Store().Get(format.LogTable, id)
	if err != nil || !found {
		return r, false, err
	}
	err = format.Log.Unmarshal(data, &r)
	return r, true, err
}

// Has reports whether the store of this node has a log.
func (s *Set) Has(id string) bool {
	_, found, _ := s.recordOf(id) // A store reports its own failure.
	return found
}

// Coverage returns what the store knows about the messages that a log lacks.
func (s *Set) Coverage(id string) (coverage.Record, error) {
	r, _, err := s.recordOf(id)
	return r.coverage(), err
}

// SaveCoverage replaces that for an open log, and waits until it is durable or ctx ends.
func (s *Set) SaveCoverage(ctx context.Context, id string, l *broker.Log, c coverage.Record) error {
	r, _, err := s.recordOf(id)
	if err != nil {
		return err
	}
	r.Coverage = c
	data, err := format.Log.Marshal(r)
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	unit := broker.Unit{Put: []store.Value{{Table: format.LogTable, Key: id, Data: data}}}
	if err := l.Commit(unit, func(err error) { done <- err }); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
