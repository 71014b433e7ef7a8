package metrics

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// The functions in this file are the table of all metrics. It feeds $SYS, /metrics and Stats. No
// label holds a client, a user or a topic, because there can be very many of them.

// Table returns the metrics of the broker, and among them those of features.
func Table(features ...Metric) []Metric {
	return slices.Concat(processMetrics(), connectionMetrics(), accessMetrics(), trafficMetrics(),
		messageMetrics(), queueMetrics(), keptMetrics(), storeMetrics(), latencyMetrics(),
		features, clusterMetrics(), healthMetrics(), spanMetrics())
}

func processMetrics() []Metric {
	return []Metric{
		{
			Name: "unio_build_info", Kind: Gauge, Labels: []string{"version", "goversion"},
			Help: "Always 1. The labels give the running version.",
			list: func(s *sample, add Adder) { add(1, s.version, s.goVersion) },
		},
		{
			Name: "unio_uptime_seconds", Kind: Gauge, Unit: "seconds",
			Help:   "The broker's uptime.",
			series: one(func(s *sample) int64 { return s.uptime }),
			topics: []topic{{names: []string{"uptime"}, suffix: " seconds"}},
		},
		{
			Name: "unio_cpu_seconds_total", Kind: Counter, Unit: "seconds",
			Help: "CPU time used by the broker, across all cores.",
			list: func(_ *sample, add Adder) {
				if used, ok := cpuTime(); ok {
					add(used.Seconds())
				}
			},
		},
		{
			Name: "unio_heap_bytes", Kind: Gauge, Unit: "bytes", Help: "Memory in use on the heap.",
			series: one(func(s *sample) int64 { return s.heap }),
			topics: []topic{{names: []string{"heap/current", "heap/current size"}}},
		},
		{
			Name: "unio_resident_bytes", Kind: Gauge, Unit: "bytes",
			Help: "Resident memory of the process. On systems other than Linux, it includes " +
				"only the memory of the Go runtime.",
			series: one(resident),
		},
		{
			Name: "unio_heap_peak_bytes", Kind: Gauge, Unit: "bytes",
			Help:   "The highest value of unio_heap_bytes seen since startup.",
			series: one(func(s *sample) int64 { return s.heapMax }),
			topics: []topic{{names: []string{"heap/maximum", "heap/maximum size"}}},
		},
		{
			Name: "unio_faults_total", Kind: Counter,
			Help: "Faults (bugs) in the broker itself. Each ended one connection at most. " +
				"The log has the details.",
			series: one(func(s *sample) int64 { return s.Panics }),
			topics: []topic{{names: []string{"faults"}}},
		},
	}
}

func connectionMetrics() []Metric {
	refused := array(broker.RefuseCauses,
		func(i int) string { return Word(broker.RefuseCause(i)) },
		func(s *sample, i int) int64 { return s.RefusedBy[i] })
	return []Metric{
		{
			Name: "unio_connections", Kind: Gauge, Labels: []string{"listener", "version"},
			Help: "Connected clients, by listener and by MQTT version.",
			list: listConnections,
		},
		{
			Name: "unio_connections_peak", Kind: Gauge,
			Help:   "The peak number of connected clients since startup.",
			series: one(func(s *sample) int64 { return s.ConnectionsMax }),
			topics: []topic{{names: []string{"clients/maximum"}}},
		},
		{
			Name: "unio_connections_opened_total", Kind: Counter,
			Help:   "Connections that were opened to the broker, including refused ones.",
			series: one(func(s *sample) int64 { return s.Accepted }),
			topics: []topic{{names: []string{"connections/socket/count"}, load: "sockets"}},
		},
		{
			Name: "unio_connections_accepted_total", Kind: Counter,
			Help:   "Connections whose CONNECT was accepted.",
			series: one(func(s *sample) int64 { return s.Connects }),
			topics: []topic{{load: "connections"}},
		},
		{
			Name: "unio_connections_refused_total", Kind: Counter, Labels: []string{"cause"},
			Help:   "Connections whose CONNECT was never accepted, by cause.",
			series: refused, topics: topicEach("connections/refused/", refused),
		},
		{
			Name: "unio_disconnects_total", Kind: Counter, Labels: []string{"by", "reason"},
			Help:   "Disconnects of accepted connections, by initiator and reason.",
			series: ends(),
		},
		{
			Name: "unio_sessions", Kind: Gauge, Labels: []string{"state"},
			Help: "Sessions, by whether their client is connected. A bridge's session counts as " +
				"disconnected.",
			series: []series{
				{[]string{"connected"}, func(s *sample) int64 { return s.Connections }},
				{[]string{"disconnected"}, (*sample).disconnected},
			},
			topics: []topic{
				{names: []string{"clients/total"}, clients: true},
				{
					names: []string{"clients/connected", "clients/active"},
					of:    []string{"connected"},
				},
				{
					names: []string{"clients/disconnected", "clients/inactive"}, clients: true,
					of: []string{"disconnected"},
				},
			},
		},
		{
			Name: "unio_sessions_expired_total", Kind: Counter,
			Help:   "Sessions that expired.",
			series: one(func(s *sample) int64 { return s.Expired }),
			topics: []topic{{names: []string{"clients/expired"}}},
		},
	}
}

// listConnections adds up the sockets of a listener. One with a host name may have several.
func listConnections(s *sample, add Adder) {
	all := make(map[string]*[len(broker.Versions)]int64)
	for _, l := range s.listeners {
		if all[l.Name] == nil {
			all[l.Name] = new([len(broker.Versions)]int64)
		}
		for i, n := range l.Clients {
			all[l.Name][i] += n
		}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for i, n := range all[name] {
			add(float64(n), name, broker.Versions[i].String())
		}
	}
}

func ends() []series {
	all := make([]series, broker.EndCauses)
	for i := range all {
		cause := broker.EndCause(i)
		all[i] = series{
			[]string{cause.By(), Word(cause)}, func(s *sample) int64 { return s.EndedBy[i] },
		}
	}
	return all
}

func trafficMetrics() []Metric {
	packet := func(i int) string { return strings.ToLower(mqtt.Type(i + 1).String()) }
	return []Metric{
		{
			Name: "unio_packets_received_total", Kind: Counter, Labels: []string{"type"},
			Help: "Packets from clients.",
			series: array(broker.PacketTypes-1, packet,
				func(s *sample, i int) int64 { return s.PacketsReceivedByType[i+1] }),
			topics: []topic{{names: []string{"messages/received"}, load: "messages/received"}},
		},
		{
			Name: "unio_packets_sent_total", Kind: Counter, Labels: []string{"type"},
			Help: "Packets to clients.",
			series: array(broker.PacketTypes-1, packet,
				func(s *sample, i int) int64 { return s.PacketsSentByType[i+1] }),
			topics: []topic{{names: []string{"messages/sent"}, load: "messages/sent"}},
		},
		{
			Name: "unio_received_bytes_total", Kind: Counter, Unit: "bytes",
			Help:   "MQTT bytes from clients, excluding TLS and WebSocket overhead.",
			series: one(func(s *sample) int64 { return s.BytesReceived }),
			topics: []topic{{names: []string{"bytes/received"}, load: "bytes/received"}},
		},
		{
			Name: "unio_sent_bytes_total", Kind: Counter, Unit: "bytes",
			Help:   "MQTT bytes to clients.",
			series: one(func(s *sample) int64 { return s.BytesSent }),
			topics: []topic{{names: []string{"bytes/sent"}, load: "bytes/sent"}},
		},
		{
			Name: "unio_output_packets", Kind: Gauge,
			Help:   "Packets buffered because the client's connection accepts no more data.",
			series: one(func(s *sample) int64 { return s.PacketsWaiting }),
			topics: []topic{{names: []string{"packet/out/count"}}},
		},
		{
			Name: "unio_output_bytes", Kind: Gauge, Unit: "bytes",
			Help:   "Bytes buffered because the client's connection accepts no more data.",
			series: one(func(s *sample) int64 { return s.BytesWaiting }),
			topics: []topic{{names: []string{"packet/out/bytes"}}},
		},
	}
}

func messageMetrics() []Metric {
	dropped := array(broker.DropCauses,
		func(i int) string { return Word(broker.DropCause(i)) },
		func(s *sample, i int) int64 { return s.Dropped[i] })
	return []Metric{
		{
			Name: "unio_messages_received_total", Kind: Counter, Labels: []string{"qos"},
			Help: "PUBLISH packets from clients.",
			series: array(3, strconv.Itoa,
				func(s *sample, i int) int64 { return s.ReceivedByQoS[i] }),
			topics: []topic{{
				names: []string{"publish/messages/received"}, load: "publish/received",
			}},
		},
		{
			Name: "unio_messages_sent_total", Kind: Counter, Labels: []string{"qos"},
			Help:   "PUBLISH packets to clients.",
			series: array(3, strconv.Itoa, func(s *sample, i int) int64 { return s.SentByQoS[i] }),
			topics: []topic{{names: []string{"publish/messages/sent"}, load: "publish/sent"}},
		},
		{
			Name: "unio_payload_received_bytes_total", Kind: Counter, Unit: "bytes",
			Help:   "Payload bytes of PUBLISH packets from clients.",
			series: one(func(s *sample) int64 { return s.PublishBytesReceived }),
			topics: []topic{{names: []string{"publish/bytes/received"}}},
		},
		{
			Name: "unio_payload_sent_bytes_total", Kind: Counter, Unit: "bytes",
			Help:   "Payload bytes of PUBLISH packets to clients.",
			series: one(func(s *sample) int64 { return s.PublishBytesSent }),
			topics: []topic{{names: []string{"publish/bytes/sent"}}},
		},
		{
			Name: "unio_messages_dropped_total", Kind: Counter, Labels: []string{"cause"},
			Help:   "Messages dropped for a client, or rejected from a client.",
			series: dropped,
			// Mosquitto counts what was lost because a queue or a buffer was full. Messages that
			// were refused or that expired are not included.
			topics: append(topicEach("publish/messages/dropped/", dropped), topic{
				names: []string{"publish/messages/dropped"}, load: "publish/dropped",
				of: []string{Word(broker.DropQueueFull), Word(broker.DropBufferFull)},
			}),
		},
		{
			Name: "unio_messages_unrouted_total", Kind: Counter,
			Help:   "PUBLISH packets from clients that no subscription matched.",
			series: one(func(s *sample) int64 { return s.Unrouted }),
		},
		{
			Name: "unio_tap_lost_total", Kind: Counter,
			Help: "Messages that operators watching topics missed because of overload. Clients " +
				"still got them.",
			series: one(func(s *sample) int64 { return s.TapLost }),
		},
	}
}

// queueMetrics are the numbers of what waits for clients.
func queueMetrics() []Metric {
	// there is no number before the first walk through all sessions
	sum := func(read func(*waiting) int64) func(*sample, Adder) {
		return func(s *sample, add Adder) {
			if s.queues != nil {
				add(float64(read(s.queues)))
			}
		}
	}
	return []Metric{
		{
			Name: "unio_queue_messages", Kind: Gauge,
			Help: "Messages queued for connected and offline clients, and not yet sent.",
			list: sum(func(w *waiting) int64 { return w.messages }),
		},
		{
			Name: "unio_queue_bytes", Kind: Gauge, Unit: "bytes",
			Help: "The size of the queued messages.",
			list: sum(func(w *waiting) int64 { return w.bytes }),
		},
		{
			Name: "unio_offline_clients", Kind: Gauge,
			Help:   "Sessions of offline clients, without those of bridges and flows.",
			series: one((*sample).offlineClients),
		},
		{
			Name: "unio_queues_nearly_full", Kind: Gauge,
			Help: "Clients whose queue is at 80 % or more of its room, or of " +
				"max_queued_messages or max_queued_bytes.",
			list: sum(func(w *waiting) int64 { return w.nearlyFull }),
		},
		{
			Name: "unio_inflight_messages", Kind: Gauge,
			Help:   "Messages in flight to clients: sent, but not yet acknowledged.",
			series: one(func(s *sample) int64 { return s.InFlight }),
		},
	}
}

// keptMetrics are the numbers of retained messages and of subscriptions.
func keptMetrics() []Metric {
	retained := func(s *sample) int64 { return s.Retained }
	return []Metric{
		{
			Name: "unio_retained_messages", Kind: Gauge,
			Help:   "Retained messages, including those of $SYS.",
			series: one(retained),
			topics: []topic{
				{names: []string{"store/messages/count", "messages/stored"}},
				{names: []string{"retained messages/count"}},
			},
		},
		{
			Name: "unio_retained_user_messages", Kind: Gauge,
			Help:   "Retained messages outside $SYS.",
			series: one(func(s *sample) int64 { return max(s.Retained-s.RetainedSys, 0) }),
		},
		{
			Name: "unio_retained_bytes", Kind: Gauge, Unit: "bytes",
			Help:   "Payload bytes of the retained messages.",
			series: one(func(s *sample) int64 { return s.RetainedBytes }),
			topics: []topic{{names: []string{"store/messages/bytes"}}},
		},
		{
			Name: "unio_subscriptions", Kind: Gauge, Labels: []string{"kind"},
			Help: "Subscriptions. Each member of a shared subscription counts.",
			series: []series{
				{[]string{"plain"}, (*sample).plainSubscriptions},
				{[]string{"shared"}, func(s *sample) int64 { return s.SharedSubscriptions }},
			},
			topics: []topic{
				{names: []string{"subscriptions/count"}, of: []string{"plain"}},
				{names: []string{"shared_subscriptions/count"}, of: []string{"shared"}},
			},
		},
		{
			Name: "unio_subscriptions_pending", Kind: Gauge,
			Help: "Subscriptions for which some retained messages " +
				"still have to be sent to the client.",
			series: one(func(s *sample) int64 { return s.RetainedPending }),
			topics: []topic{{names: []string{"subscriptions/pending"}}},
		},
		{
			Name: "unio_store_full", Kind: Gauge,
			Help: "1 while the broker refuses what it must store, " +
				"because the disk is nearly full.",
			series: one((*sample).storeFull),
			topics: []topic{{names: []string{"store/full"}}},
		},
	}
}

func accessMetrics() []Metric {
	return []Metric{
		{
			Name: "unio_authentications_total", Kind: Counter,
			Labels: []string{"backend", "outcome"},
			Help:   "Authentication results, by the backend that decided.",
			list: func(s *sample, add Adder) {
				if list := s.source.Authentications; list != nil {
					list(func(n int64, backend, outcome string) {
						add(float64(n), backend, outcome)
					})
				}
			},
		},
		{
			Name: "unio_certificate_not_after_seconds", Kind: Gauge, Unit: "seconds",
			Labels: []string{"listener"},
			Help:   "When the first of a listener's certificates expires, in Unix time.",
			list: func(s *sample, add Adder) {
				if list := s.source.CertificateEnds; list != nil {
					list(func(listener string, end time.Time) {
						add(float64(end.Unix()), listener)
					})
				}
			},
		},
		{
			Name: "unio_authorizations_total", Kind: Counter, Labels: []string{"action", "outcome"},
			Help:   "Authorization checks, by action and outcome.",
			series: judgements(),
		},
	}
}

func judgements() (all []series) {
	for a := broker.ActionPublish; int(a) < broker.Actions; a++ {
		name := Word(a)
		all = append(all,
			series{[]string{name, "allowed"}, func(s *sample) int64 { return s.Allowed[a] }},
			series{[]string{name, "denied"}, func(s *sample) int64 { return s.Denied[a] }})
	}
	return all
}

func latencyMetrics() []Metric {
	all := make([]Metric, broker.Latencies)
	for i, m := range [broker.Latencies]struct{ name, help string }{
		broker.DeliveryLatency: {"delivery", "Latency from a PUBLISH to the write to its " +
			"subscribers, for messages that need not be stored. Under load, sampled on one " +
			"in 32 socket reads."},
		broker.AckLatency: {"ack", "Latency from a PUBLISH to its acknowledgement. Under load, " +
			"sampled on one in 32 socket reads."},
		broker.CommitLatency: {"store_commit", "Latency of commits to the store. Under load, " +
			"one in 32 is sampled."},
		broker.AuthenticationLatency: {"authentication", "Authentication latency."},
	} {
		all[i] = Metric{
			Name: fmt.Sprintf("unio_%s_seconds", m.name), Kind: Histogram, Unit: "seconds",
			Help:      m.help,
			histogram: func(s *sample) *broker.Histogram { return &s.Latencies[i] },
		}
	}
	return all
}
