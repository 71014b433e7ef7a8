package alert

import (
	"cmp"
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/metrics"
)

// Metrics returns the numbers of the problems that the checks have last found.
func (a *Alerts) Metrics() []metrics.Metric {
	from := metrics.NewSource(func() []api.Finding { return a.o.Latest() })
	return []metrics.Metric{from.Metric(metrics.Metric{
		Name: "unio_problems", Kind: metrics.Gauge, Labels: []string{"kind", "severity"},
		Help: "The problems of this node, as in 'unio status'. Only kinds with a problem are there.",
		Join: metrics.Max,
	}, countProblems)}
}

func countProblems(all []api.Finding, add metrics.Adder) {
	counts, seen := make(map[[2]string]int), make(map[string]bool)
	for i := range all {
		f := &all[i]
		if id := identity("", f, f.Severity, f.StableSubject()); !seen[id] {
			seen[id] = true
			counts[[2]string{f.Kind, f.Severity}]++
		}
	}
	byLabels := func(a, b [2]string) int {
		return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1]))
	}
	for _, labels := range slices.SortedFunc(maps.Keys(counts), byLabels) {
		add(float64(counts[labels]), labels[:]...)
	}
}
