package metrics

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/uniomq/unio/broker"
)

// scrapesAtOnce is how many requests for metrics are answered at the same time. Others get 503.
const scrapesAtOnce = 4

// Handler returns the page that Prometheus reads: all metrics of the table, and those of Go's
// runtime and of the process. It answers after Start.
func (s *Part) Handler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(&collector{all: described(Table(s.Features...)), take: s.sample},
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		MaxRequestsInFlight: scrapesAtOnce,
		// if something is wrong with one number, the others are there
		ErrorHandling: promhttp.ContinueOnError,
	})
}

// collector gives the metrics of the table to Prometheus' library.
type collector struct {
	all  []descriptor
	take func() *sample
}

type descriptor struct {
	Metric
	desc *prometheus.Desc
}

func described(table []Metric) []descriptor {
	all := make([]descriptor, len(table))
	for i, m := range table {
		all[i] = descriptor{m, prometheus.NewDesc(m.Name, m.Help, m.Labels, nil)}
	}
	return all
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(ch chan<- *prometheus.Desc) {
	for i := range c.all {
		ch <- c.all[i].desc
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	s := c.take()
	for i := range c.all {
		d := &c.all[i]
		if d.histogram != nil {
			ch <- d.buckets(d.histogram(s))
			continue
		}
		d.each(s, func(n float64, labels ...string) {
			ch <- prometheus.MustNewConstMetric(d.desc, d.Kind.forPrometheus(), n, labels...)
		})
	}
}

// forPrometheus returns the kind of a single number.
func (k Kind) forPrometheus() prometheus.ValueType {
	if k == Counter {
		return prometheus.CounterValue
	}
	return prometheus.GaugeValue
}

// buckets converts a histogram. Prometheus' buckets include those before them.
func (d *descriptor) buckets(h *broker.Histogram) prometheus.Metric {
	count, below := uint64(0), make(map[float64]uint64, len(broker.LatencyBounds))
	for i, n := range h.Buckets {
		count += uint64(n)
		if i < len(broker.LatencyBounds) {
			below[broker.LatencyBounds[i].Seconds()] = count
		}
	}
	return prometheus.MustNewConstHistogram(d.desc, count, h.Sum.Seconds(), below)
}

// sample returns all numbers of this moment.
func (s *Part) sample() *sample {
	now := s.tree.source.newSample()
	now.takeAll(time.Now())
	return &now
}
