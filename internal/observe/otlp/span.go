package otlp

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
)

// A span is one step of a trace. It is small, and has no pointers to other structs, because event
// loops make spans. The exporter makes the messages of OpenTelemetry's protocol from them.
type span struct {
	name       string
	kind       trace.Span_SpanKind
	self       parent  // the span as the parent of others
	within     [8]byte // the id of its own parent; zero: none
	start, end time.Time
	err        string
	tenant     string       // for whom it counts in the queue
	attributes [5]attribute // those without a name are not used
}

// An attribute is a text or, if that is empty, a number.
type attribute struct {
	name   string
	text   string
	number int
}

// begin returns a span within from or, if there is no such span, the first one of a new trace.
func begin(name string, kind trace.Span_SpanKind, from *parent, at time.Time) span {
	s := span{name: name, kind: kind, self: *from, within: from.span, start: at}
	if !from.exists() {
		binary.BigEndian.PutUint64(s.self.trace[:], random())
		binary.BigEndian.PutUint64(s.self.trace[8:], random())
	}
	s.self.sampled = true
	binary.BigEndian.PutUint64(s.self.span[:], random())
	return s
}

// random returns a part of an id, which must not be zero.
func random() uint64 { return 1 + rand.Uint64N(math.MaxUint64) }

// longestText is the number of bytes that a span has of a text.
const longestText = 256

// short returns the beginning of a text that may be long, without keeping the rest in memory.
func short(s string) string {
	if len(s) <= longestText {
		return s
	}
	return strings.Clone(s[:longestText])
}

// message returns the span as OpenTelemetry's protocol has it.
func (s *span) message() *trace.Span {
	m := &trace.Span{
		Name: s.name, Kind: s.kind, TraceId: s.self.trace[:], SpanId: s.self.span[:],
		TraceState: valid(s.self.state), Flags: flagSampled,
		StartTimeUnixNano: uint64(s.start.UnixNano()), EndTimeUnixNano: uint64(s.end.UnixNano()),
		Attributes: []*common.KeyValue{text("messaging.system", "mqtt")},
	}
	if s.within != [8]byte{} {
		m.ParentSpanId = s.within[:]
	}
	for _, a := range s.attributes {
		switch {
		case a.name == "":
		case a.text != "":
			m.Attributes = append(m.Attributes, text(a.name, a.text))
		default:
			m.Attributes = append(m.Attributes, &common.KeyValue{
				Key: a.name, Value: &common.AnyValue{
					Value: &common.AnyValue_IntValue{IntValue: int64(a.number)},
				},
			})
		}
	}
	if s.err != "" {
		m.Status = &trace.Status{Code: trace.Status_STATUS_CODE_ERROR, Message: valid(s.err)}
	}
	return m
}

// valid returns a text that protocol buffers can have.
func valid(s string) string { return strings.ToValidUTF8(s, "") }

func text(name, value string) *common.KeyValue {
	return &common.KeyValue{Key: name, Value: &common.AnyValue{
		Value: &common.AnyValue_StringValue{StringValue: valid(value)},
	}}
}
