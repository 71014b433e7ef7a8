package prometheus

import (
	"net/http"
	"strings"
	"time"

	client "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// A Family has the series of one action on one node.
type Family struct {
	Metric Metric   `json:"metric"`
	Series []Series `json:"series"`
}

// Series is the current value for one combination of labels.
type Series struct {
	Labels []string      `json:"labels,omitempty"` // These are the values for Metric.Labels.
	Value  float64       `json:"value"`
	Age    time.Duration `json:"age"` // This is the time since its last message.
	// Stale is set for the share of a counter that only counts while another share is current.
	Stale bool `json:"stale,omitempty"`
}

// ScraperOf names the Prometheus server that has sent a request. It is empty for other readers.
func ScraperOf(r *http.Request) string {
	if r.Header.Get("X-Prometheus-Scrape-Timeout-Seconds") == "" {
		return ""
	}
	return "at " + r.RemoteAddr // It keeps its connection, and so its port.
}

// Serve answers a scrape. Where several actions have the same series, counters are added, and the
// newest gauge counts. missingNodes is the number of nodes whose families are unknown.
func Serve(w http.ResponseWriter, r *http.Request, families []Family, missingNodes int) {
	registry := client.NewRegistry()
	registry.MustRegister(page{families: families, missingNodes: missingNodes})
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// page is a collector for one scrape.
type page struct {
	families     []Family
	missingNodes int
}

// Describe implements client.Collector. A collector without descriptions may have any metrics.
func (page) Describe(chan<- *client.Desc) {}

// Collect implements client.Collector.
func (p page) Collect(out chan<- client.Metric) {
	metrics, conflicts := merge(p.families)
	for _, m := range metrics {
		description, kind := client.NewDesc(m.Name, m.Help, m.Labels, nil), client.GaugeValue
		if m.Counter {
			kind = client.CounterValue
		}
		for _, s := range m.series {
			if s.Stale {
				continue
			}
			series, err := client.NewConstMetric(description, kind, s.Value, s.Labels...)
			if err != nil {
				series = client.NewInvalidMetric(description, err)
			}
			out <- series
		}
	}
	gauge := func(name, help string, value int) {
		description := client.NewDesc(name, help, nil, nil)
		out <- client.MustNewConstMetric(description, client.GaugeValue, float64(value))
	}
	gauge("unio_flow_metrics_missing_nodes",
		"Nodes that did not respond, so that their series are missing.", p.missingNodes)
	gauge("unio_flow_metrics_conflicts",
		"Actions whose series are missing, because another defines their metric differently.",
		conflicts)
}

type mergedMetric struct {
	Metric
	series map[string]Series
}

// merge returns each metric once, and the number of families that conflict with an earlier one.
// That happens while the nodes of a cluster have different files.
func merge(families []Family) (byName map[string]mergedMetric, conflicts int) {
	byName = make(map[string]mergedMetric)
	for _, f := range families {
		m, known := byName[f.Metric.Name]
		if !known {
			m = mergedMetric{Metric: f.Metric, series: make(map[string]Series, len(f.Series))}
			byName[f.Metric.Name] = m
		}
		if m.Conflicts(f.Metric) {
			conflicts++
			continue
		}
		for _, s := range f.Series {
			m.add(s)
		}
	}
	return byName, conflicts
}

func (m mergedMetric) add(s Series) {
	key := strings.Join(s.Labels, labelEnd)
	before, exists := m.series[key]
	if m.Counter {
		s.Value += before.Value
		s.Stale = s.Stale && (!exists || before.Stale)
	} else if exists && before.Age <= s.Age {
		return
	}
	m.series[key] = s
}
