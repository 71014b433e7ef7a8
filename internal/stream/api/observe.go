package api

import (
	"time"

	"github.com/uniomq/unio/internal/admin"
	adminapi "github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/stream"
)

// lossShown is how long after the last loss of messages that is a problem.
const lossShown = time.Hour

// Problems returns the streams of this node that are not open, or have lost messages. A tenant gets
// only its own.
func (f Feature) Problems(c *admin.Caller) (all []adminapi.Finding) {
	streams := f.Catalog.StreamsOf(c.Tenant)
	if c.Tenant == "" {
		streams = f.Catalog.Streams()
		all = f.problemsOfBroker()
	}
	for _, st := range streams {
		for _, found := range problemsOf(f.Status(st)) {
			found.Kind, found.Name = "stream", st.Name
			if st.Tenant != c.Tenant { // Only its tenant can mend it.
				found.Name, found.Severity = st.Qualified(), adminapi.SeverityWarning
			}
			all = append(all, found)
		}
	}
	return all
}

func problemsOf(s stream.Status) (all []adminapi.Finding) {
	if s.Problem != "" {
		found := adminapi.Finding{Severity: adminapi.SeverityError, Count: 1}
		all = append(all, found.Quoting("the stream is not open", s.Problem))
	}
	addLoss := func(n stream.Count, text string) {
		if n.N > 0 && clock.Now().Sub(n.Last) < lossShown {
			all = append(all, adminapi.Finding{
				Severity: adminapi.SeverityWarning, Count: adminapi.CountOf(n.N),
				Unit: adminapi.UnitDropped, Since: n.First, Last: n.Last, Text: text,
			})
		}
	}
	addLoss(s.Dropped, "the stream has missed messages, because the store or the memory was full, "+
		"or because they were larger than half of max_bytes")
	addLoss(s.Missed, "messages were trimmed before a slow reader had passed them, and some may "+
		"have been for it: raise the stream's limits, or make the reader faster")
	addLoss(s.CutBySize, "the stream is too large, so messages go before max_age or keep would "+
		"remove them: raise max_bytes, or lower those")
	addLoss(s.CutByTopics, "the history has too many topics, so the quiet ones lose their "+
		"messages: raise max_topics, or narrow its filters")
	addLoss(s.CutByDisk, "the disk is nearly full, so the stream removes its oldest messages: "+
		"free some space, or lower max_bytes")
	return all
}

func (f Feature) problemsOfBroker() (all []adminapi.Finding) {
	for _, text := range f.Catalog.Warnings() {
		all = append(all, adminapi.Finding{
			Kind: "settings", Severity: adminapi.SeverityWarning, Count: 1, Text: text,
		})
	}
	for _, id := range f.Orphans() {
		all = append(all, adminapi.Finding{
			Kind: "stream", Severity: adminapi.SeverityWarning, Count: 1, Subject: id,
			Text: "this node has no definition for the log " + id + ", so nothing trims or " +
				"serves it: give each node the same flow_file",
		})
	}
	return all
}

// named is the status of a stream with its qualified name.
type named struct {
	stream.Status
	name string
}

// Metrics returns those of streams.
func (f Feature) Metrics() []metrics.Metric {
	from := metrics.NewSource(func() (all []named) {
		for _, st := range f.Catalog.Streams() {
			all = append(all, named{f.Status(st), st.Qualified()})
		}
		return all
	})
	metric := func(m metrics.Metric, read func(*stream.Status) float64) metrics.Metric {
		m.Labels = []string{"stream"}
		return from.Metric(m, func(all []named, add metrics.Adder) {
			for i := range all {
				add(read(&all[i].Status), all[i].name)
			}
		})
	}
	sum := func(read func(*stream.PartitionStatus) int64) func(*stream.Status) float64 {
		return func(s *stream.Status) (total float64) {
			for i := range s.Partitions {
				total += float64(read(&s.Partitions[i]))
			}
			return total
		}
	}
	return []metrics.Metric{
		metric(metrics.Metric{
			Name: "unio_stream_messages", Kind: metrics.Gauge,
			Help: "Messages in the partitions that this node owns.",
		}, sum(func(p *stream.PartitionStatus) int64 { return p.Messages })),
		metric(metrics.Metric{
			Name: "unio_stream_bytes", Kind: metrics.Gauge, Unit: "bytes",
			Help: "Their size, as it counts for max_bytes.",
		}, sum(func(p *stream.PartitionStatus) int64 { return p.Bytes })),
		metric(metrics.Metric{
			Name: "unio_stream_oldest_seconds", Kind: metrics.Gauge, Unit: "seconds",
			Help: "The age of the oldest of them.",
		}, oldestAge),
		metric(metrics.Metric{
			Name: "unio_stream_readers", Kind: metrics.Gauge,
			Help: "Subscriptions on this node that read the stream.",
		}, func(s *stream.Status) float64 { return float64(s.AllReaders) }),
		metric(metrics.Metric{
			Name: "unio_stream_dropped_total", Kind: metrics.Counter,
			Help: "Messages that the stream has missed: there was no room, or they were too large.",
		}, func(s *stream.Status) float64 { return float64(s.Dropped.N) }),
		metric(metrics.Metric{
			Name: "unio_stream_missed_total", Kind: metrics.Counter,
			Help: "Messages that were trimmed before a subscription had read them.",
		}, func(s *stream.Status) float64 { return float64(s.Missed.N) }),
	}
}

func oldestAge(s *stream.Status) (seconds float64) {
	now := clock.Now().UnixMilli()
	for _, p := range s.Partitions {
		if p.Oldest != 0 {
			seconds = max(seconds, float64(now-p.Oldest)/1000)
		}
	}
	return seconds
}
