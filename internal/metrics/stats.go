package metrics

import "github.com/uniomq/unio/broker"

// A Stat is a metric with its numbers, for the HTTP API.
type Stat struct {
	Name   string      `json:"name"`
	Kind   Kind        `json:"kind"`
	Unit   string      `json:"unit,omitempty"`
	Help   string      `json:"help"`
	Values []StatValue `json:"values"`
}

// A StatValue is one number of a metric.
type StatValue struct {
	Labels map[string]string `json:"labels,omitempty"`
	Value  float64           `json:"value"` // of a histogram: how many durations were measured
	// The rest is only for histograms.
	Sum     float64      `json:"sum,omitempty"` // seconds
	Buckets []StatBucket `json:"buckets,omitempty"`
}

// A StatBucket is how many durations were at most so many seconds. Each bucket includes the ones
// before it. What is not in the last one took longer.
type StatBucket struct {
	Seconds float64 `json:"seconds"`
	Count   int64   `json:"count"`
}

// Stats returns all metrics of the table with their numbers of this moment. It must be called after
// Start.
func (s *Part) Stats() []Stat {
	now, table := s.sample(), Table(s.Features...)
	all := make([]Stat, len(table))
	for i := range table {
		m := &table[i]
		all[i] = Stat{Name: m.Name, Kind: m.Kind, Unit: m.Unit, Help: m.Help, Values: []StatValue{}}
		if m.histogram != nil {
			all[i].Values = []StatValue{numberOf(m.histogram(now))}
			continue
		}
		m.each(now, func(n float64, labels ...string) {
			number := StatValue{Value: n}
			if len(labels) > 0 {
				number.Labels = make(map[string]string, len(labels))
			}
			for j, label := range labels {
				number.Labels[m.Labels[j]] = label
			}
			all[i].Values = append(all[i].Values, number)
		})
	}
	return all
}

func numberOf(h *broker.Histogram) StatValue {
	n := StatValue{Sum: h.Sum.Seconds(), Buckets: make([]StatBucket, len(broker.LatencyBounds))}
	count := int64(0)
	for i, measured := range h.Buckets {
		count += measured
		if i < len(n.Buckets) {
			n.Buckets[i] = StatBucket{broker.LatencyBounds[i].Seconds(), count}
		}
	}
	n.Value = float64(count)
	return n
}
