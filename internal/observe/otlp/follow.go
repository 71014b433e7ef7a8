package otlp

import (
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"time"

	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

var _ broker.Follower = (*Spans)(nil)

// Names of attributes.
const (
	attributeClient        = "messaging.client.id"
	attributeTopic         = "messaging.destination.name"
	attributeSize          = "messaging.message.body.size"
	attributeVersion       = "network.protocol.version"
	attributeAddress       = "network.peer.address"
	attributeQoS           = "mqtt.qos"
	attributeSubscriptions = "mqtt.subscriptions"
)

// Connect implements broker.Follower.
func (s *Spans) Connect(c *broker.Client, p *mqtt.Connect) (ended func(error)) {
	from := parentOf(p.Properties.User)
	if !s.samples(&from) {
		return nil
	}
	span := begin("CONNECT", trace.Span_SPAN_KIND_SERVER, &from, time.Now())
	return func(err error) {
		span.attributes = [...]attribute{
			{name: attributeClient, text: short(c.ID)},
			{name: attributeVersion, text: c.Version.String()},
			{},
			{},
			{},
		}
		span.tenant = c.TenantName()
		if c.Tenant != nil && err != nil {
			span.tenant = reason.Strangers
		}
		if c.RemoteAddr != nil {
			span.attributes[2] = attribute{name: attributeAddress, text: c.RemoteAddr.String()}
		}
		s.end(&span, err)
	}
}

// samples reports whether there are spans. The client decides, if it has a trace.
func (s *Spans) samples(from *parent) bool {
	if from.exists() {
		return from.sampled
	}
	return rand.Float64() < s.settings.Load().ratio
}

// Publish implements broker.Follower. What the broker itself publishes, below $SYS, has no spans.
func (s *Spans) Publish(m *broker.Passage) broker.Journey {
	if m.Topic[0] == '$' {
		return nil
	}
	if from := parentIn(m.Properties); s.samples(&from) {
		return s.follow(m, from)
	}
	return nil
}

// follow begins the spans of a message. It is apart from Publish, which allocates nothing for the
// many messages that have no spans.
func (s *Spans) follow(m *broker.Passage, from parent) broker.Journey {
	j := &journey{
		s: s, span: begin("PUBLISH", trace.Span_SPAN_KIND_SERVER, &from, m.Received),
		routing: time.Now(),
	}
	j.span.attributes = [...]attribute{
		{name: attributeClient, text: short(m.ClientID)},
		{name: attributeTopic, text: string(m.Topic[:min(len(m.Topic), longestText)])},
		{name: attributeSize, number: m.Size},
		{name: attributeQoS, number: int(m.QoS)},
		{},
	}
	if m.ClientID == "" {
		j.span.attributes[0].name = ""
	}
	s.recent.add(j.span.self.span, j.routing)
	m.Properties = withParent(m.Properties, &j.span.self)
	return j
}

// A journey makes the spans of one message.
type journey struct {
	s                *Spans
	span             span // the others are within it
	routing, storing time.Time
}

// Routed implements broker.Journey.
func (j *journey) Routed(subscriptions int) {
	span := begin("route", trace.Span_SPAN_KIND_INTERNAL, &j.span.self, j.routing)
	span.attributes[0] = attribute{name: attributeSubscriptions, number: subscriptions}
	j.s.end(&span, nil)
}

// Storing implements broker.Journey.
func (j *journey) Storing() { j.storing = time.Now() }

// Ended implements broker.Journey.
func (j *journey) Ended(err error) {
	if !j.storing.IsZero() {
		span := begin("store", trace.Span_SPAN_KIND_INTERNAL, &j.span.self, j.storing)
		j.s.end(&span, err)
	}
	j.s.end(&j.span, err)
}

// Delivered implements broker.Follower. The span begins when the message was routed. For a message
// that has waited for a long time, this is not known any more, and the span has no duration. A
// retained message may be years old, and then belongs to no trace that anybody looks at.
func (s *Spans) Delivered(c *broker.Client, p *mqtt.Publish) {
	from := parentIn(p.Forwarded)
	if !from.sampled {
		return
	}
	since, known := s.recent.find(from.span)
	if !known {
		if p.Retain {
			return
		}
		since = time.Now()
	}
	span := begin("deliver", trace.Span_SPAN_KIND_PRODUCER, &from, since)
	span.attributes[0] = attribute{name: attributeClient, text: short(c.ID)}
	span.attributes[1] = attribute{name: attributeQoS, number: int(p.QoS)}
	span.tenant = c.TenantName()
	s.end(&span, nil)
}

// end ends a span, and gives it to the exporter. It does not wait.
func (s *Spans) end(span *span, err error) {
	if span.end = time.Now(); err != nil {
		span.err = short(err.Error())
	}
	if !s.reserve(span) {
		s.lost.Add(1)
		return
	}
	select {
	case s.queue <- *span:
	default:
		s.release(span)
		s.lost.Add(1)
	}
}

// reserve reports whether the tenant of a span, if it has one, may queue it. Clients decide what is
// sampled, so a tenant gets only as many places as stay free for the others.
func (s *Spans) reserve(span *span) bool {
	if span.tenant == "" {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !fairbuf.Admits(s.queued.Of(span.tenant)+1, len(s.queue)+1, queueSize) {
		return false
	}
	s.queued.Add(span.tenant, 1)
	return true
}

// release undoes reserve, for a span that has left the queue.
func (s *Spans) release(span *span) {
	if span.tenant == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queued.Add(span.tenant, -1)
}

// recent has the times at which the latest messages were routed. Newer ones replace older ones.
type recent struct {
	mu   sync.Mutex
	last [1024]struct {
		span [8]byte
		at   time.Time
	}
}

func (r *recent) add(span [8]byte, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	slot := &r.last[binary.LittleEndian.Uint64(span[:])%uint64(len(r.last))]
	slot.span, slot.at = span, at
}

func (r *recent) find(span [8]byte) (at time.Time, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	slot := &r.last[binary.LittleEndian.Uint64(span[:])%uint64(len(r.last))]
	return slot.at, slot.span == span
}
