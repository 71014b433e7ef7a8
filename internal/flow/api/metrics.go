package api

import (
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/metrics"
)

// Metrics returns those of flows and validations.
func (f Feature) Metrics() []metrics.Metric {
	from := metrics.NewSource(f.List)
	type action = *flow.ActionStatus
	each := func(all []flow.Status, fn func(name string, a action)) {
		for _, f := range all {
			for i := range f.Actions {
				fn(f.Name, &f.Actions[i])
			}
		}
	}
	number := func(
		name string, kind metrics.Kind, unit, help string, read func(action) float64,
	) metrics.Metric {
		return from.Metric(metrics.Metric{
			Name: name, Kind: kind, Unit: unit, Help: help, Labels: []string{"flow", "action"},
		}, func(all []flow.Status, add metrics.Adder) {
			each(all, func(name string, a action) { add(read(a), name, a.Name) })
		})
	}
	byCause := func(name, help string, read func(action) map[string]int64) metrics.Metric {
		return from.Metric(metrics.Metric{
			Name: name, Kind: metrics.Counter, Help: help,
			Labels: []string{"flow", "action", "cause"},
		}, func(all []flow.Status, add metrics.Adder) {
			each(all, func(name string, a action) {
				for _, cause := range slices.Sorted(maps.Keys(read(a))) {
					add(float64(read(a)[cause]), name, a.Name, cause)
				}
			})
		})
	}
	keys := func(name, help string, read func(*flow.KeyCounts) int) metrics.Metric {
		return from.Metric(metrics.Metric{
			Name: name, Kind: metrics.Gauge, Help: help, Labels: []string{"flow"},
		}, func(all []flow.Status, add metrics.Adder) {
			for _, f := range all {
				if f.Keys != nil {
					add(float64(read(f.Keys)), f.Name)
				}
			}
		})
	}
	return []metrics.Metric{
		keys("unio_flow_keys", "Keys that a flow with a mode remembers on this node.",
			func(k *flow.KeyCounts) int { return k.Count }),
		keys("unio_flow_silent_keys", "Those of them that are silent.",
			func(k *flow.KeyCounts) int { return k.Silent }),
		number("unio_flow_matched_total", metrics.Counter, "", "Messages whose topic matches FROM.",
			func(a action) float64 { return float64(a.Matched) }),
		number("unio_flow_passed_total", metrics.Counter, "", "Messages that pass WHERE.",
			func(a action) float64 { return float64(a.Passed) }),
		number("unio_flow_sent_total", metrics.Counter, "",
			"Messages whose results were delivered to the target.",
			func(a action) float64 { return float64(a.Sent) }),
		number("unio_flow_retries_total", metrics.Counter, "", "Failed attempts.",
			func(a action) float64 { return float64(a.Retries) }),
		byCause("unio_flow_failed_total", "Messages that failed permanently, by cause.",
			func(a action) map[string]int64 { return a.Failed }),
		byCause("unio_flow_dropped_total", "Messages dropped before they reached the action, by "+
			"cause.",
			func(a action) map[string]int64 { return a.Dropped }),
		number("unio_flow_queue_messages", metrics.Gauge, "", "Messages queued for the target.",
			func(a action) float64 { return float64(a.Queue) }),
		number("unio_flow_lag_seconds", metrics.Gauge, "seconds",
			"The age of the oldest queued message.",
			func(a action) float64 { return a.Lag }),
		number("unio_flow_latency_seconds", metrics.Gauge, "seconds",
			"The average latency of the target's recent responses.",
			func(a action) float64 { return a.Latency }),
		from.Metric(metrics.Metric{
			Name: "unio_flow_dead_letters", Kind: metrics.Gauge, Labels: []string{"flow"},
			Help: "Stored dead letters.",
		}, func(all []flow.Status, add metrics.Adder) {
			for _, f := range all {
				add(float64(f.Letters), f.Name)
			}
		}),
		from.Metric(metrics.Metric{
			Name: "unio_flow_problem", Kind: metrics.Gauge, Labels: []string{"flow"},
			Help: "1 if the flow is not running, lacks a permission, or has no room for dead " +
				"letters.",
		}, func(all []flow.Status, add metrics.Adder) {
			for _, f := range all {
				add(float64(min(len(f.Problem), 1)), f.Name)
			}
		}),
		from.Metric(metrics.Metric{
			Name: "unio_flow_source_lag", Kind: metrics.Gauge, Labels: []string{"flow"},
			Help: "Offsets in Kafka that a source had yet to read at its last check.",
		}, listSourceLags),
		from.Metric(metrics.Metric{
			Name: "unio_flow_events_lost_total", Kind: metrics.Counter,
			Help: "Events dropped for flows because there was no room for them.",
		}, func(all []flow.Status, add metrics.Adder) {
			if len(all) > 0 || f.LostEvents() > 0 {
				add(float64(f.LostEvents()))
			}
		}),
		from.Metric(metrics.Metric{
			Name: "unio_validations_total", Kind: metrics.Counter,
			Labels: []string{"validation", "outcome"},
			Help:   "Validated messages: valid, invalid, or with an error of the hook.",
		}, f.listValidations),
	}
}

func (f Feature) listValidations(_ []flow.Status, add metrics.Adder) {
	for _, v := range f.Validations() {
		add(float64(v.Valid), v.Name, "valid")
		add(float64(v.Invalid), v.Name, "invalid")
		if v.HookErrors > 0 {
			add(float64(v.HookErrors), v.Name, "error")
		}
	}
}

func listSourceLags(all []flow.Status, add metrics.Adder) {
	for _, f := range all {
		if f.Source != nil {
			add(float64(f.Source.Lag), f.Name)
		}
	}
}
