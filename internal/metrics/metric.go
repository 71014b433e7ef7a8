package metrics

import (
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
)

// Kind says how a number behaves.
type Kind string

// The kinds of metrics, with the names that Prometheus has for them.
const (
	Gauge     Kind = "gauge"     // goes up and down
	Counter   Kind = "counter"   // only grows, from 0 at the start of the broker
	Histogram Kind = "histogram" // counts durations in buckets
)

// A Metric describes one number, or several numbers that differ in their labels.
type Metric struct {
	Name   string
	Kind   Kind
	Unit   string   // "bytes", "seconds", or empty
	Labels []string // the names of the labels
	Help   string
	Join   Join
	Track  string // the series of the history with the sum of its values; empty: see Tracks

	// Only one of the next three is set. The numbers whose labels are known from the beginning are
	// in series. The others change with the configuration, and list gives them.
	series    []series
	list      func(s *sample, add Adder)
	histogram func(s *sample) *broker.Histogram

	topics []topic
}

// Join says how the values of the nodes make that of the cluster.
type Join int

// The kinds of Join.
const (
	Sum Join = iota
	Max
	Min
)

// Source is what several metrics of a feature show. It is read once for each scrape.
type Source[T any] struct{ read func() T }

// NewSource returns a Source that calls read.
func NewSource[T any](read func() T) *Source[T] { return &Source[T]{read} }

// Metric completes the description of a metric by the function that lists its values.
func (from *Source[T]) Metric(m Metric, list func(T, Adder)) Metric {
	m.list = func(s *sample, add Adder) {
		now, ok := s.features[from].(T)
		if !ok {
			now = from.read()
			s.features[from] = now
		}
		list(now, add)
	}
	return m
}

// Topics returns the topics below $SYS/broker/ that show the metric.
func (m *Metric) Topics() (all []string) {
	for _, t := range m.topics {
		if len(t.names) > 0 {
			all = append(all, t.names[0])
		}
	}
	return all
}

// Adder is called with a number and the values of its labels.
type Adder func(n float64, labels ...string)

// series is one number with the values of its labels.
type series struct {
	labels []string
	read   func(*sample) int64
}

// A topic is a value of $SYS: the sum of some numbers of a metric.
type topic struct {
	// names of topics without root. Mosquitto's manual calls the second name deprecated, or it is
	// the only place that mentions this name (heap/... size).
	names   []string
	of      []string // the first labels of the numbers; nil: all
	clients bool     // the sessions of bridges and flows do not count
	suffix  string   // after the number
	load    string   // the name of the load that shows how fast the sum grows; empty: there is none
}

// sum returns the functions that read the numbers of a topic.
func (m *Metric) sum(t *topic) []func(*sample) int64 {
	var reads []func(*sample) int64
	for _, s := range m.series {
		if t.of == nil || slices.Contains(t.of, s.labels[0]) {
			reads = append(reads, s.read)
		}
	}
	if t.clients {
		reads = append(reads,
			func(s *sample) int64 { return s.offlineClients() - s.disconnected() })
	}
	return reads
}

// each calls fn for all numbers, with the values of their labels. It is not for histograms.
func (m *Metric) each(s *sample, fn Adder) {
	for _, one := range m.series {
		fn(float64(one.read(s)), one.labels...)
	}
	if m.list == nil {
		return
	}
	m.list(s, func(n float64, labels ...string) {
		for i, label := range labels {
			labels[i] = valid(label)
		}
		fn(n, labels...)
	})
}

// valid returns a text as it may be in a label. A path, for example, may be any bytes.
func valid(text string) string { return strings.ToValidUTF8(text, "?") }

// one is the series of a metric without labels.
func one(read func(*sample) int64) []series { return []series{{read: read}} }

// array returns the series for an array of numbers. label returns the label for an index.
func array(n int, label func(i int) string, read func(s *sample, i int) int64) []series {
	all := make([]series, n)
	for i := range all {
		all[i] = series{[]string{label(i)}, func(s *sample) int64 { return read(s, i) }}
	}
	return all
}

// topicEach returns a topic for each series. Its last level is the label.
func topicEach(prefix string, all []series) []topic {
	topics := make([]topic, len(all))
	for i, s := range all {
		topics[i] = topic{names: []string{prefix + s.labels[0]}, of: s.labels}
	}
	return topics
}

// Word returns a cause or the like as one word, for a label or a topic level.
func Word(cause fmt.Stringer) string { return strings.ReplaceAll(cause.String(), " ", "_") }
