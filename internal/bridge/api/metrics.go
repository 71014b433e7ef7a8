package api

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/metrics"
)

var joins = map[string]metrics.Join{
	"unio_bridge_up": metrics.Min, "unio_bridge_queue_age_seconds": metrics.Max,
}

var tracks = map[string]string{
	"unio_bridge_messages_received_total": "bridge_messages_received",
	"unio_bridge_messages_sent_total":     "bridge_messages_sent",
	"unio_bridge_queue_messages":          "bridge_queue_messages",
}

// Metrics returns those of the bridges. The label is the name in the configuration.
func (f Feature) Metrics() []metrics.Metric {
	from := metrics.NewSource(f.List)
	number := func(
		name string, kind metrics.Kind, unit, help string, read func(*bridge.Status) int64,
	) metrics.Metric {
		return from.Metric(metrics.Metric{
			Name: name, Kind: kind, Unit: unit, Help: help, Labels: []string{"bridge"},
			Join: joins[name], Track: tracks[name],
		}, func(all []bridge.Status, add metrics.Adder) {
			for i := range all {
				add(float64(read(&all[i])), all[i].Name)
			}
		})
	}
	return []metrics.Metric{
		number("unio_bridge_up", metrics.Gauge, "",
			"0 while the bridge is connecting, waiting to retry or blocked, or if no node runs "+
				"it. 1 if it is connected, or currently needs no connection on this node.",
			func(b *bridge.Status) int64 {
				if b.State == bridge.Connecting || b.State == bridge.Waiting ||
					b.State == bridge.Blocked || b.State == bridge.Elsewhere && b.Cause != "" {
					return 0
				}
				return 1
			}),
		number("unio_bridge_queue_messages", metrics.Gauge, "",
			"QoS 1 and 2 messages queued for the remote broker.",
			func(b *bridge.Status) int64 { return int64(b.Queue) }),
		number("unio_bridge_queue_age_seconds", metrics.Gauge, "seconds",
			"How long the oldest queued message has waited, as a lower bound.",
			func(b *bridge.Status) int64 { return int64(b.Age) }),
		number("unio_bridge_catch_up_seconds", metrics.Gauge, "seconds",
			"How long a bridge that is more than 5 minutes behind needs to empty its queue, or -1 "+
				"if the queue does not shrink. It is 0 for any other bridge.", catchUpSeconds),
		number("unio_bridge_messages_received_total", metrics.Counter, "",
			"Messages from the remote broker.",
			func(b *bridge.Status) int64 { return b.MessagesIn }),
		number("unio_bridge_messages_sent_total", metrics.Counter, "",
			"Messages to the remote broker.",
			func(b *bridge.Status) int64 { return b.MessagesOut }),
		number("unio_bridge_connections_total", metrics.Counter, "",
			"Connections that were accepted.",
			func(b *bridge.Status) int64 { return b.Connections }),
		number("unio_bridge_failures_total", metrics.Counter, "",
			"Failed connection attempts and broken connections.",
			func(b *bridge.Status) int64 { return b.Failures }),
		number("unio_bridge_messages_retried_total", metrics.Counter, "",
			"Retries of messages that the remote broker rejected temporarily or did not "+
				"acknowledge.",
			func(b *bridge.Status) int64 { return b.Retried }),
		number("unio_bridge_messages_rejected_total", metrics.Counter, "",
			"Messages that the remote broker rejected permanently.",
			func(b *bridge.Status) int64 { return b.Rejected }),
		number("unio_bridge_conflicts_total", metrics.Counter, "",
			"Retained messages of the remote broker that were not retained, because this broker "+
				"had changed their topic too.",
			func(b *bridge.Status) int64 { return b.Conflicts }),
		number("unio_bridge_dead_letters", metrics.Gauge, "",
			"Rejected messages that are kept for a retry.",
			func(b *bridge.Status) int64 { return int64(b.DeadLetters) }),
		number("unio_bridge_dropped_dead_letters_total", metrics.Counter, "",
			"Rejected messages that were dropped to make room for newer ones, or because the "+
				"bridge has a clean session.",
			func(b *bridge.Status) int64 { return b.DroppedLetters }),
		from.Metric(metrics.Metric{
			Name: "unio_bridge_messages_dropped_total", Kind: metrics.Counter,
			Labels: []string{"bridge", "cause"},
			Help:   "Messages that the bridge dropped or did not send, by cause.",
		}, listDrops),
	}
}

func catchUpSeconds(b *bridge.Status) int64 {
	switch {
	case b.Behind == nil || !b.Behind.IsMeasured:
		return 0
	case b.Behind.SecondsLeft == 0:
		return -1
	}
	return max(int64(b.Behind.SecondsLeft), 1)
}

func listDrops(all []bridge.Status, add metrics.Adder) {
	for i := range all {
		for j := range broker.DropCauses {
			cause := broker.DropCause(j)
			n := all[i].Dropped[cause.String()]
			add(float64(n), all[i].Name, metrics.Word(cause))
		}
	}
}
