package metrics

import (
	"math"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
)

// A Track is a series of the history. It shows a gauge as it is, how fast a counter grows per
// second, or a quantile of a histogram in seconds.
type Track struct {
	Name     string
	Metric   string  // the name in the table
	Of       string  // the label of the numbers that are added up; empty: all numbers
	Quantile float64 // of a histogram
}

const dropsMetric = "unio_messages_dropped_total"

// Tracks returns the series of the history.
func Tracks(features ...Metric) []Track {
	tracks := []Track{
		{Name: "connections", Metric: "unio_sessions", Of: "connected"},
		{Name: "offline_sessions", Metric: "unio_sessions", Of: "disconnected"},
		{Name: "connections_opened", Metric: "unio_connections_opened_total"},
		{Name: "connections_refused", Metric: "unio_connections_refused_total"},
		{Name: "disconnects", Metric: "unio_disconnects_total"},
		{Name: "disconnects_by_broker", Metric: "unio_disconnects_total", Of: "broker"},
		{Name: "authentications_refused", Metric: "unio_authentications_total", Of: "refused"},
		{Name: "authorizations_denied", Metric: "unio_authorizations_total", Of: "denied"},
		{Name: "messages_received", Metric: "unio_messages_received_total"},
		{Name: "messages_sent", Metric: "unio_messages_sent_total"},
		{Name: "messages_unrouted", Metric: "unio_messages_unrouted_total"},
		{Name: "messages_dropped", Metric: dropsMetric},
		{Name: "packets_received", Metric: "unio_packets_received_total"},
		{Name: "packets_sent", Metric: "unio_packets_sent_total"},
		{Name: "received_bytes", Metric: "unio_received_bytes_total"},
		{Name: "sent_bytes", Metric: "unio_sent_bytes_total"},
		{Name: "output_bytes", Metric: "unio_output_bytes"},
		{Name: "queue_messages", Metric: "unio_queue_messages"},
		{Name: "queue_bytes", Metric: "unio_queue_bytes"},
		{Name: "queues_nearly_full", Metric: "unio_queues_nearly_full"},
		{Name: "inflight_messages", Metric: "unio_inflight_messages"},
		{Name: "subscriptions", Metric: "unio_subscriptions"},
		{Name: "retained_messages", Metric: "unio_retained_messages"},
		{Name: "retained_bytes", Metric: "unio_retained_bytes"},
		{Name: "heap_bytes", Metric: "unio_heap_bytes"},
		{Name: "resident_bytes", Metric: "unio_resident_bytes"},
		{Name: "offline_clients", Metric: "unio_offline_clients"},
		{Name: "retained_user_messages", Metric: "unio_retained_user_messages"},
		{Name: "cpu", Metric: "unio_cpu_seconds_total"},
		{Name: "store_syncs", Metric: "unio_store_syncs_total"},
		{Name: "store_written_bytes", Metric: "unio_store_written_bytes_total"},
		{Name: "store_size_bytes", Metric: "unio_store_size_bytes"},
		{Name: "store_free_bytes", Metric: "unio_store_free_bytes"},
	}
	for _, m := range features {
		if m.Track != "" {
			tracks = append(tracks, Track{Name: m.Track, Metric: m.Name})
		}
	}
	tracks = append(tracks, []Track{
		{Name: "delivery_p50", Metric: "unio_delivery_seconds", Quantile: 0.5},
		{Name: "delivery_p99", Metric: "unio_delivery_seconds", Quantile: 0.99},
		{Name: "ack_p99", Metric: "unio_ack_seconds", Quantile: 0.99},
		{Name: "store_commit_p99", Metric: "unio_store_commit_seconds", Quantile: 0.99},
		{Name: "authentication_p99", Metric: "unio_authentication_seconds", Quantile: 0.99},
	}...)
	for i := range broker.DropCauses {
		cause := Word(broker.DropCause(i))
		tracks = append(tracks, Track{
			Name: "messages_dropped_" + cause, Metric: dropsMetric, Of: cause,
		})
	}
	return tracks
}

// reading is what all tracks have shown at one moment.
type reading struct {
	second     int64               // since 1970
	recorded   int64               // the seconds that this process has recorded until then
	numbers    []float64           // by track; NaN: the metric has no numbers now
	histograms []*broker.Histogram // by track; nil: it is of another kind
	gauges     []integral          // by track, since the process began to record
}

// integral is the sum of a gauge's values, one for each second in which it had one.
type integral struct{ sum, seconds float64 }

// follow makes a reading the one that comes so many seconds after another: it continues the sums
// from which the average of a gauge follows. Those of other tracks are kept too, but never read.
func (is *reading) follow(was *reading, seconds int64) {
	is.recorded = was.recorded + seconds
	copy(is.gauges, was.gauges)
	for i, n := range is.numbers {
		if !math.IsNaN(n) {
			is.gauges[i].sum += n * float64(seconds)
			is.gauges[i].seconds += float64(seconds)
		}
	}
}

// reader reads tracks from samples.
type reader struct {
	tracks  []Track
	metrics []*Metric // by track
}

func newReader(features ...Metric) *reader {
	table, r := Table(features...), &reader{tracks: Tracks(features...)}
	for _, t := range r.tracks {
		i := slices.IndexFunc(table, func(m Metric) bool { return m.Name == t.Metric })
		r.metrics = append(r.metrics, &table[i])
	}
	return r
}

func (r *reader) read(s *sample, now time.Time) reading {
	all := reading{
		second: now.Unix(), numbers: make([]float64, len(r.tracks)),
		histograms: make([]*broker.Histogram, len(r.tracks)),
		gauges:     make([]integral, len(r.tracks)),
	}
	for i, t := range r.tracks {
		m := r.metrics[i]
		if m.histogram != nil {
			all.histograms[i] = m.histogram(s)
			continue
		}
		all.numbers[i] = t.numberIn(m, s)
	}
	return all
}

// numberIn returns what a sample has of the track, whose metric is m, or NaN.
func (t Track) numberIn(m *Metric, s *sample) float64 {
	n, found := 0.0, false
	m.each(s, func(v float64, labels ...string) {
		if t.Of == "" || slices.Contains(labels, t.Of) {
			n, found = n+v, true
		}
	})
	if !found {
		n = math.NaN()
	}
	return n
}

// row puts what the tracks show between two readings into numbers, and then the recorded seconds.
// These are whole seconds, so that a rate times them is the count even if a reading was late.
func (r *reader) row(was, is *reading, numbers []float32) {
	seconds := float64(is.recorded - was.recorded)
	numbers[len(r.tracks)] = float32(seconds)
	for i, t := range r.tracks {
		n := is.numbers[i]
		switch r.metrics[i].Kind {
		case Counter:
			n = max(n-was.numbers[i], 0) / seconds
		case Histogram:
			n = quantile(t.Quantile, was.histograms[i], is.histograms[i])
		case Gauge:
			from, to := was.gauges[i], is.gauges[i]
			n = (to.sum - from.sum) / (to.seconds - from.seconds) // Without a value it is NaN.
		}
		numbers[i] = float32(n)
	}
}

// quantile returns the duration in seconds that this part of the measurements between two readings
// was below, or NaN if there was none. Within a bucket it takes them as evenly spread, as
// Prometheus does.
func quantile(part float64, was, is *broker.Histogram) float64 {
	count := int64(0)
	for i := range is.Buckets {
		count += is.Buckets[i] - was.Buckets[i]
	}
	if count == 0 {
		return math.NaN()
	}
	rank, lower := part*float64(count), 0.0
	for i, bound := range broker.LatencyBounds {
		n, upper := float64(is.Buckets[i]-was.Buckets[i]), bound.Seconds()
		if rank <= n {
			return lower + (upper-lower)*rank/max(n, 1)
		}
		rank, lower = rank-n, upper
	}
	return lower // longer than the last bound
}
