package metrics

import (
	"math"
	"slices"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/metrics/history"
)

// joinCharts makes one chart of some series from the answers of one node or more. A bucket has the
// recorded seconds of the node that has most. Each node adds to a sum in proportion to its own, so
// that a rate times the recorded seconds is still the count.
func joinCharts(answers []fanout.Answer[*packedChart], names []string, features []Metric) Chart {
	first := answers[0].Value
	var charts []*packedChart
	for _, a := range answers {
		// Another version of the broker may have other buckets.
		if a.Value.From.Equal(first.From) && a.Value.Step == first.Step {
			charts = append(charts, a.Value)
		}
	}
	var recorded history.Numbers
	for _, c := range charts {
		recorded = joinNumbers(Max, recorded, c.numbers(history.Recorded))
	}
	out := Chart{
		From: first.From, Step: first.Step.Seconds(), Series: make(map[string]Curve),
		Starts: startsOf(answers),
	}
	if slices.Contains(names, history.Recorded) && len(recorded) > 0 {
		out.Series[history.Recorded] = Curve{recorded}
	}
	for _, t := range Tracks(features...) {
		if !slices.Contains(names, t.Name) {
			continue
		}
		by := joinOf(t.Metric, features)
		if t.Quantile > 0 {
			by = Max // the slower machine
		}
		var joined history.Numbers
		for _, c := range charts {
			numbers := c.numbers(t.Name)
			if by == Sum {
				weigh(numbers, c.numbers(history.Recorded), recorded)
			}
			joined = joinNumbers(by, joined, numbers)
		}
		if _, isKnown := first.Series[t.Name]; isKnown || len(joined) > 0 {
			out.Series[t.Name] = Curve{joined}
		}
	}
	return out
}

// weigh turns the averages over a node's own recorded seconds into those over the cluster's.
func weigh(numbers, own, ofCluster history.Numbers) {
	for i := range min(len(numbers), len(own)) {
		numbers[i] = float32(float64(numbers[i]) * float64(own[i]) / float64(ofCluster[i]))
	}
}

// joinNumbers joins the numbers of a further machine into all, and returns that. A gap counts as
// nothing.
func joinNumbers(by Join, all, further history.Numbers) history.Numbers {
	for i, n := range further {
		switch {
		case i == len(all):
			all = append(all, n)
		case math.IsNaN(float64(all[i])):
			all[i] = n
		case !math.IsNaN(float64(n)):
			all[i] = float32(by.of(float64(all[i]), float64(n)))
		}
	}
	return all
}

// startsOf returns the starts of all nodes, the oldest first.
func startsOf(answers []fanout.Answer[*packedChart]) (all []Start) {
	for _, a := range answers {
		for _, at := range a.Value.Starts {
			all = append(all, Start{Time: at, Node: a.Node})
		}
	}
	slices.SortStableFunc(all, func(a, b Start) int { return a.Time.Compare(b.Time) })
	return all
}
