package operator

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/metrics"
)

// reading has all numbers of a broker at one moment.
type reading struct {
	at    time.Time
	stats map[string]metrics.Stat
	gone  api.GoneClients
}

func read(ctx context.Context, c *client.Client) (*reading, error) {
	var all struct{ Items []metrics.Stat }
	if err := c.Do(ctx, http.MethodGet, "/stats", nil, nil, &all); err != nil {
		return nil, err
	}
	r := &reading{at: time.Now(), stats: make(map[string]metrics.Stat, len(all.Items))}
	for _, s := range all.Items {
		r.stats[s.Name] = s
	}
	var err error
	r.gone, err = countGone(ctx, c)
	return r, err
}

// sum returns the sum of a metric, of only those numbers that have the label if it is not empty.
func (r *reading) sum(name, label string) (n float64) {
	for _, v := range r.stats[name].Values {
		if label == "" {
			n += v.Value
		}
		for _, has := range v.Labels {
			if has == label {
				n += v.Value
			}
		}
	}
	return n
}

// figures are what the top of the screen says about the broker. Rates are per second.
type figures struct {
	Version       string   `json:"version"`
	Uptime        float64  `json:"uptime_seconds"`
	Connected     float64  `json:"connected"`
	Offline       float64  `json:"offline"`
	Refused       float64  `json:"refused_rate"`
	Received      float64  `json:"received_rate"`
	Sent          float64  `json:"sent_rate"`
	ReceivedBytes float64  `json:"received_bytes_rate"`
	SentBytes     float64  `json:"sent_bytes_rate"`
	Queued        float64  `json:"queued"`
	QueuedBytes   float64  `json:"queued_bytes"`
	InFlight      float64  `json:"in_flight"`
	NearlyFull    float64  `json:"queues_nearly_full"`
	Dropped       float64  `json:"dropped"`
	DroppedRate   float64  `json:"dropped_rate"`
	Causes        []string `json:"dropped_causes"` // of the last drops; the most frequent first
	CPU           float64  `json:"cpu"`            // 1: one processor is busy
	Heap          float64  `json:"heap_bytes"`
	Resident      float64  `json:"resident_bytes,omitzero"`

	// Gone counts the offline clients without a session, which Offline leaves out.
	Gone api.GoneClients `json:"gone,omitzero"`
}

// between returns the figures at a reading, with the rates since the one before.
func between(was, is *reading) *figures {
	seconds := max(is.at.Sub(was.at).Seconds(), 0.001)
	rate := func(name string) float64 {
		return max(is.sum(name, "")-was.sum(name, ""), 0) / seconds // less: it has started again
	}
	f := &figures{
		Uptime:        is.sum("unio_uptime_seconds", ""),
		Connected:     is.sum("unio_sessions", "connected"),
		Offline:       is.sum("unio_offline_clients", ""),
		Gone:          is.gone,
		Refused:       rate("unio_connections_refused_total"),
		Received:      rate("unio_messages_received_total"),
		Sent:          rate("unio_messages_sent_total"),
		ReceivedBytes: rate("unio_received_bytes_total"),
		SentBytes:     rate("unio_sent_bytes_total"),
		Queued:        is.sum("unio_queue_messages", ""),
		QueuedBytes:   is.sum("unio_queue_bytes", ""),
		InFlight:      is.sum("unio_inflight_messages", ""),
		NearlyFull:    is.sum("unio_queues_nearly_full", ""),
		Dropped:       is.sum("unio_messages_dropped_total", ""),
		DroppedRate:   rate("unio_messages_dropped_total"),
		Causes:        causes(was, is),
		CPU:           rate("unio_cpu_seconds_total"),
		Heap:          is.sum("unio_heap_bytes", ""),
		Resident:      is.sum("unio_resident_bytes", ""),
	}
	for _, v := range is.stats["unio_build_info"].Values {
		f.Version = v.Labels["version"]
	}
	return f
}

// causes returns why messages were dropped between two readings, the most frequent cause first.
func causes(was, is *reading) []string {
	const name = "unio_messages_dropped_total"
	all, drops := []string{}, map[string]float64{}
	for _, v := range is.stats[name].Values {
		cause := v.Labels["cause"]
		if n := v.Value - was.sum(name, cause); n > 0 {
			all, drops[cause] = append(all, cause), n
		}
	}
	slices.SortFunc(all, func(a, b string) int {
		return cmp.Or(cmp.Compare(drops[b], drops[a]), strings.Compare(a, b))
	})
	return all
}
