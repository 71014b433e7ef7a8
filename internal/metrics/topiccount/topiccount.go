// Package topiccount counts the messages that match the filters of the option topic_metrics. The
// node that accepts a message counts it, so the sum over a cluster has each message once.
package topiccount

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/topic"
)

// Part is the component of a server that counts messages by topic filter. The zero value works.
type Part struct {
	current atomic.Pointer[counterSet] // It is nil before the first configuration.
}

// counterSet has the counters of one configuration. Only their numbers change.
type counterSet struct {
	counters []*counter
	index    *topic.Index[*counter]
}

type counter struct {
	filter        string
	messages      atomic.Int64
	bytes         atomic.Int64
	lastUnixMilli atomic.Int64
}

var matchBuffers = sync.Pool{New: func() any { return new(topic.Matches[*counter]) }}

// Prepare implements part.Part. A filter that stays in the configuration keeps its numbers.
func (p *Part) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() { p.use(cfg.TopicMetrics) }}, nil
}

func (p *Part) use(filters []string) {
	before := make(map[string]*counter)
	for _, c := range p.counters() {
		before[c.filter] = c
	}
	next := &counterSet{index: topic.NewIndex[*counter]()}
	for _, filter := range filters {
		c := before[filter]
		if c == nil {
			c = &counter{filter: filter}
		}
		next.counters = append(next.counters, c)
		next.index.Subscribe(filter, topic.Subscription[*counter]{Key: c})
	}
	p.current.Store(next)
}

func (p *Part) counters() []*counter {
	if set := p.current.Load(); set != nil {
		return set.counters
	}
	return nil
}

// Start implements part.Part.
func (*Part) Start() error { return nil }

// Close implements part.Part.
func (*Part) Close(context.Context) error { return nil }

// AddFirstHooks makes the broker report its messages if the configuration has a filter.
func (p *Part) AddFirstHooks(cfg *config.Config, o *broker.Options) {
	if len(cfg.TopicMetrics) > 0 {
		o.Routing = p.count
	}
}

func (p *Part) count(name []byte, payloadBytes int, unixMilli int64) {
	set := p.current.Load()
	if set == nil {
		return
	}
	matches := matchBuffers.Get().(*topic.Matches[*counter])
	set.index.Match(name, matches)
	for i := range matches.Subs {
		c := matches.Subs[i].Key
		c.messages.Add(1)
		c.bytes.Add(int64(payloadBytes))
		c.lastUnixMilli.Store(unixMilli)
	}
	matches.Reset()
	matchBuffers.Put(matches)
}

// Metrics returns the counters.
func (p *Part) Metrics() []metrics.Metric {
	from := metrics.NewSource(p.counters)
	labels := []string{"filter"}
	return []metrics.Metric{
		from.Metric(metrics.Metric{
			Name: "unio_topic_messages_total", Kind: metrics.Counter, Labels: labels,
			Help: "Accepted messages that match a filter of topic_metrics.",
		}, func(all []*counter, add metrics.Adder) {
			for _, c := range all {
				add(float64(c.messages.Load()), c.filter)
			}
		}),
		from.Metric(metrics.Metric{
			Name: "unio_topic_bytes_total", Kind: metrics.Counter, Unit: "bytes", Labels: labels,
			Help: "The payload bytes of these messages.",
		}, func(all []*counter, add metrics.Adder) {
			for _, c := range all {
				add(float64(c.bytes.Load()), c.filter)
			}
		}),
		from.Metric(metrics.Metric{
			Name: "unio_topic_last_timestamp_seconds", Kind: metrics.Gauge, Unit: "seconds",
			Labels: labels, Join: metrics.Max,
			Help: "When the last of these messages was accepted, in Unix time. It is absent " +
				"until the first one after a start.",
		}, func(all []*counter, add metrics.Adder) {
			for _, c := range all {
				if at := c.lastUnixMilli.Load(); at != 0 {
					add(float64(at)/1000, c.filter)
				}
			}
		}),
	}
}
