package metrics

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/uniomq/unio/broker"
)

// The numbers of single clients are on a page of their own, for those who ask for some of them. In
// the page of all metrics, a million clients would be too much for every Prometheus.

const (
	clientsAtOnce  = 500 // on one page
	clientRequests = 2   // answered at the same time; each may walk through all sessions
)

// client is what a session has counted and what waits for it.
type client struct {
	id, mountPoint string
	connected      bool
	traffic        broker.Traffic
	queue          broker.Queue
}

// clientMetric describes a number of a client. Its labels are the client id and the mount point.
type clientMetric struct {
	Metric
	read func(*client) float64
}

// ClientTable returns the metrics that each client has.
func ClientTable() (all []Metric) {
	for _, m := range clientMetrics() {
		all = append(all, m.Metric)
	}
	return all
}

func clientMetrics() []clientMetric {
	number := func(
		name string, kind Kind, unit, help string, read func(*client) float64,
	) clientMetric {
		return clientMetric{Metric{
			Name: name, Kind: kind, Unit: unit, Help: help,
			Labels: []string{"client", "mount_point"},
		}, read}
	}
	return []clientMetric{
		number("unio_client_connected", Gauge, "", "1 while the client is connected, else 0.",
			func(c *client) float64 {
				if c.connected {
					return 1
				}
				return 0
			}),
		number("unio_client_messages_received_total", Counter, "", "Messages from the client.",
			func(c *client) float64 { return float64(c.traffic.Received) }),
		number("unio_client_messages_sent_total", Counter, "", "Messages to the client.",
			func(c *client) float64 { return float64(c.traffic.Sent) }),
		number("unio_client_payload_received_bytes_total", Counter, "bytes",
			"Payload bytes of the messages from the client.",
			func(c *client) float64 { return float64(c.traffic.ReceivedBytes) }),
		number("unio_client_payload_sent_bytes_total", Counter, "bytes",
			"Payload bytes of the messages to the client.",
			func(c *client) float64 { return float64(c.traffic.SentBytes) }),
		number("unio_client_messages_refused_total", Counter, "",
			"Messages that were not accepted from the client.",
			func(c *client) float64 { return float64(c.traffic.Refused) }),
		number("unio_client_messages_dropped_total", Counter, "",
			"Messages dropped for the client.",
			func(c *client) float64 { return float64(c.traffic.Dropped) }),
		number("unio_client_queue_messages", Gauge, "", "Messages queued for the client.",
			func(c *client) float64 { return float64(c.queue.Messages) }),
		number("unio_client_queue_bytes", Gauge, "bytes", "The size of these messages.",
			func(c *client) float64 { return float64(c.queue.Bytes) }),
		number("unio_client_inflight_messages", Gauge, "",
			"Messages in flight to the client: sent, but not yet acknowledged.",
			func(c *client) float64 { return float64(c.queue.InFlight) }),
	}
}

// ClientsHandler returns a page for Prometheus with the numbers of some clients: those with an id
// of the query (?id=a&id=b), or whose id begins with a prefix (?prefix=sensor-). It has at most 500
// clients, the first by their ids, and says how many there are. It answers after Start.
func (s *Part) ClientsHandler() http.Handler {
	running := make(chan struct{}, clientRequests)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case running <- struct{}{}:
			defer func() { <-running }()
		default:
			http.Error(w, "too many concurrent requests; retry "+
				"later", http.StatusServiceUnavailable)
			return
		}
		query := r.URL.Query()
		if n := len(query["id"]) + len(query["prefix"]); n == 0 || n > clientsAtOnce {
			http.Error(w, "select clients with up to 500 parameters: ?id=CLIENT or ?prefix=PREFIX",
				http.StatusBadRequest)
			return
		}
		found, all := s.choose(r.Context(), query)
		registry := prometheus.NewRegistry()
		registry.MustRegister(newClientPage(found, all))
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}

// choose returns the sessions that a query asks for, up to clientsAtOnce, and how many there are.
func (s *Part) choose(ctx context.Context, query url.Values) (found []broker.Session, all int) {
	ids, prefixes := make(map[string]bool), query["prefix"]
	for _, id := range query["id"] {
		ids[id] = true
	}
	for one := range s.Broker.Sessions() {
		if ctx.Err() != nil {
			break // nobody waits for the answer
		}
		id := one.ID()
		wanted := ids[id] || slices.ContainsFunc(prefixes,
			func(prefix string) bool { return strings.HasPrefix(id, prefix) })
		if !wanted || one.Internal() || one.Parked() {
			continue
		}
		all++
		if found = append(found, one); len(found) >= 4*clientsAtOnce {
			found = first(found)
		}
	}
	return first(found), all
}

// first returns the first sessions by their ids, as many as a page may have.
func first(all []broker.Session) []broker.Session {
	slices.SortFunc(all, func(a, b broker.Session) int {
		return cmp.Or(cmp.Compare(a.ID(), b.ID()), cmp.Compare(a.MountPoint(), b.MountPoint()))
	})
	return all[:min(len(all), clientsAtOnce)]
}

// clientPage gives the numbers of some clients to Prometheus' library.
type clientPage struct {
	clients []client
	all     *prometheus.Desc
	count   int
	metrics []clientMetric
	descs   []*prometheus.Desc
}

func newClientPage(found []broker.Session, count int) *clientPage {
	p := &clientPage{metrics: clientMetrics(), count: count, all: prometheus.NewDesc(
		"unio_clients_found", "Clients that the query matches. The page has the first 500.", nil, nil,
	)}
	for _, m := range p.metrics {
		p.descs = append(p.descs, prometheus.NewDesc(m.Name, m.Help, m.Labels, nil))
	}
	now := time.Now()
	for _, s := range found {
		c := client{
			id: valid(s.ID()), mountPoint: valid(s.MountPoint()), connected: s.Client() != nil,
			traffic: s.Traffic(now),
		}
		var err error
		if c.queue, err = s.Queue(); err == nil { // else the store has failed
			p.clients = append(p.clients, c)
		}
	}
	return p
}

// Describe implements prometheus.Collector.
func (p *clientPage) Describe(ch chan<- *prometheus.Desc) {
	ch <- p.all
	for _, desc := range p.descs {
		ch <- desc
	}
}

// Collect implements prometheus.Collector.
func (p *clientPage) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(p.all, prometheus.GaugeValue, float64(p.count))
	for i := range p.clients {
		c := &p.clients[i]
		for j := range p.metrics {
			m := &p.metrics[j]
			ch <- prometheus.MustNewConstMetric(
				p.descs[j], m.Kind.forPrometheus(), m.read(c), c.id, c.mountPoint)
		}
	}
}
