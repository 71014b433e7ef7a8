package flow

import (
	"fmt"
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/sink/prometheus"
)

// The actions of the connector prometheus keep their series in memory, on the node where they run.

// The limits for one such action of a tenant.
const (
	tenantSeries      = 10_000
	tenantSeriesBytes = 4 << 20
)

// series returns how many bytes the series of one action may take.
func (b tenantBounds) series() int64 { return b.share(4*b.actions(), 128<<10, tenantSeriesBytes) }

// exporters returns the actions of the flow that keep series. f may be nil.
func (f *running) exporters() map[*flowfile.Action]*prometheus.Action {
	if f == nil || f.problem != nil {
		return nil
	}
	all := make(map[*flowfile.Action]*prometheus.Action)
	for _, a := range f.AllActions() {
		if exporter, ok := a.Action.(*prometheus.Action); ok {
			all[a] = exporter
		}
	}
	return all
}

// prepareSeries gives the actions of a flow their limits, and the series of the flow that it
// replaces. old has ended, and may be nil.
func (f *running) prepareSeries(old *running) {
	for a, exporter := range f.exporters() {
		if f.tenant != "" {
			exporter.LimitBytes(f.bounds.series())
		}
		for before, predecessor := range old.exporters() {
			if before.Name == a.Name && (before == old.Failed) == (a == f.Failed) {
				exporter.Inherit(predecessor)
			}
		}
	}
}

// clearSeries removes the series of an action that another node runs from now on.
func (s *mailboxes) clearSeries(id string) {
	r := s.current.Load().runners[id]
	if r == nil {
		return
	}
	if exporter, ok := r.a.Action.(*prometheus.Action); ok {
		exporter.Clear()
	}
}

// Series returns the series that the flows of a tenant, or those of the broker for "", have on
// this node. scraper is the result of prometheus.ScraperOf.
func (s *Flows) Series(tenant, scraper string) (all []prometheus.Family) {
	flows := s.current.Load().flows
	for _, name := range slices.Sorted(maps.Keys(flows)) {
		f := flows[name]
		if f.tenant != tenant || f.problem != nil {
			continue
		}
		for _, a := range f.AllActions() {
			if exporter, ok := a.Action.(*prometheus.Action); ok {
				all = append(all, exporter.Family(scraper))
			}
		}
	}
	return all
}

// checkMetrics returns an error if a new version of a flow defines a metric differently than
// another flow of its owner, or asks for more series than a tenant may have.
func (f *running) checkMetrics() error {
	exporters := f.exporters()
	if len(exporters) == 0 {
		return nil
	}
	for _, exporter := range exporters {
		if f.tenant != "" && exporter.MaxSeries() > tenantSeries {
			return fmt.Errorf("max_series: expected at most %d", tenantSeries)
		}
	}
	all := make(flowfile.Metrics)
	for name, other := range f.s.current.Load().flows {
		if name != f.name && other.tenant == f.tenant && other.problem == nil {
			_ = all.Add(shortName(name), other.Flow) // The page shows conflicts among the others.
		}
	}
	if err := all.Add(shortName(f.name), f.Flow); err != nil {
		return fmt.Errorf("metric: %w", err)
	}
	return nil
}
