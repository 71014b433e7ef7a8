package metrics

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// quoted finds the names in a row of the manual's table.
var quoted = regexp.MustCompile("`([a-z_/]+)`")

func TestManualNamesEverySumOverACluster(t *testing.T) {
	t.Parallel()
	text := testenv.ReadFile(t, "../../docs/sys.md")
	_, row, _ := strings.Cut(string(text), "| `"+clusterRoot+"NAME` |")
	row, _, _ = strings.Cut(row, "\n")
	var named []string
	for _, m := range quoted.FindAllStringSubmatch(row, -1) {
		named = append(named, m[1])
	}
	if !slices.Equal(named, summed) {
		t.Errorf("the manual has\n%v\nthe broker\n%v", named, summed)
	}
}

func TestEachSumIsOfATopic(t *testing.T) {
	t.Parallel()
	counts, _ := newTopics(time.Now())
	for _, name := range summed {
		if !slices.ContainsFunc(counts, func(c count) bool {
			return slices.Contains(c.topics, root+name)
		}) {
			t.Errorf("there is no topic %s", root+name)
		}
	}
}

// numbers returns a metric with one number for each label.
func numbers(name string, of map[string]float64) Stat {
	s := Stat{Name: name}
	for label, n := range of {
		s.Values = append(s.Values, StatValue{Labels: map[string]string{"cause": label}, Value: n})
	}
	return s
}

func TestNumbersOfMachinesAreJoined(t *testing.T) {
	t.Parallel()
	one := []Stat{
		numbers("unio_sessions", map[string]float64{"a": 1, "b": 2}),
		numbers("unio_uptime_seconds", map[string]float64{"": 9}),
		numbers("unio_store_free_bytes", map[string]float64{"": 100}),
	}
	two := []Stat{
		numbers("unio_sessions", map[string]float64{"b": 3, "c": 4}),
		numbers("unio_uptime_seconds", map[string]float64{"": 5}),
		numbers("unio_store_free_bytes", map[string]float64{"": 50}),
	}
	want := map[string]float64{
		"unio_sessions a": 1, "unio_sessions b": 5, "unio_sessions c": 4,
		"unio_uptime_seconds ": 9, "unio_store_free_bytes ": 50,
	}
	got := map[string]float64{}
	for _, s := range joinStats([]fanout.Answer[[]Stat]{{Value: one}, {Value: two}}) {
		for _, v := range s.Values {
			got[s.Name+" "+v.Labels["cause"]] += v.Value
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMetricsThatAreNotAddedUpExist(t *testing.T) {
	t.Parallel()
	for _, name := range slices.Concat(larger, smaller) {
		if !slices.ContainsFunc(Table(), func(m Metric) bool { return m.Name == name }) {
			t.Errorf("there is no metric %s", name)
		}
	}
}
