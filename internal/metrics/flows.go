package metrics

import (
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/flow"
)

// flowMetrics are the numbers of flows and validations.
func flowMetrics() []Metric {
	type action = *flow.ActionStatus
	each := func(s *sample, fn func(flow string, a action)) {
		for _, f := range s.flows {
			for i := range f.Actions {
				fn(f.Name, &f.Actions[i])
			}
		}
	}
	number := func(name string, kind Kind, unit, help string, read func(action) float64) Metric {
		return Metric{
			Name: name, Kind: kind, Unit: unit, Help: help, Labels: []string{"flow", "action"},
			list: func(s *sample, add adder) {
				each(s, func(flow string, a action) { add(read(a), flow, a.Name) })
			},
		}
	}
	byCause := func(name, help string, read func(action) map[string]int64) Metric {
		return Metric{
			Name: name, Kind: Counter, Help: help, Labels: []string{"flow", "action", "cause"},
			list: func(s *sample, add adder) {
				each(s, func(flow string, a action) {
					for _, cause := range slices.Sorted(maps.Keys(read(a))) {
						add(float64(read(a)[cause]), flow, a.Name, cause)
					}
				})
			},
		}
	}
	return []Metric{
		number("unio_flow_matched_total", Counter, "", "Messages with a topic of FROM.",
			func(a action) float64 { return float64(a.Matched) }),
		number("unio_flow_passed_total", Counter, "", "Messages that fulfil WHERE.",
			func(a action) float64 { return float64(a.Passed) }),
		number("unio_flow_sent_total", Counter, "", "Messages whose results the target has.",
			func(a action) float64 { return float64(a.Sent) }),
		number("unio_flow_retries_total", Counter, "", "Attempts that have failed.",
			func(a action) float64 { return float64(a.Retries) }),
		byCause("unio_flow_failed_total", "Messages that were given up, by cause.",
			func(a action) map[string]int64 { return a.Failed }),
		byCause("unio_flow_dropped_total", "Messages that the action has not got, by cause.",
			func(a action) map[string]int64 { return a.Dropped }),
		number("unio_flow_queue_messages", Gauge, "", "Messages that wait for the target.",
			func(a action) float64 { return float64(a.Queue) }),
		number("unio_flow_lag_seconds", Gauge, "seconds", "How long the oldest of them has waited.",
			func(a action) float64 { return a.Lag }),
		number("unio_flow_latency_seconds", Gauge, "seconds",
			"How long the target took for its last answers, on average.",
			func(a action) float64 { return a.Latency }),
		{
			Name: "unio_flow_dead_letters", Kind: Gauge, Labels: []string{"flow"},
			Help: "Dead letters that wait for an operator.",
			list: func(s *sample, add adder) {
				for _, f := range s.flows {
					add(float64(f.Letters), f.Name)
				}
			},
		},
		{
			Name: "unio_flow_problem", Kind: Gauge, Labels: []string{"flow"},
			Help: "1 if the flow does not run, lacks a right, or has no room for dead letters.",
			list: func(s *sample, add adder) {
				for _, f := range s.flows {
					add(float64(min(len(f.Problem), 1)), f.Name)
				}
			},
		},
		{
			Name: "unio_flow_events_lost_total", Kind: Counter,
			Help: "Events that flows have not got, because there was no room for them.",
			list: func(s *sample, add adder) {
				if len(s.flows) > 0 {
					add(float64(s.source.Flows.LostEvents()))
				}
			},
		},
		{
			Name: "unio_validations_total", Kind: Counter, list: listValidations,
			Labels: []string{"validation", "outcome"},
			Help:   "Messages that were valid, and that were invalid.",
		},
	}
}

func listValidations(s *sample, add adder) {
	if s.source.Flows == nil {
		return
	}
	for _, v := range s.source.Flows.Validations() {
		add(float64(v.Valid), v.Name, "valid")
		add(float64(v.Invalid), v.Name, "invalid")
	}
}
