package otlp

import (
	"log/slog"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// BenchmarkSpans makes the spans of a message with one subscriber. It does not send them.
func BenchmarkSpans(b *testing.B) {
	s := New(slog.New(slog.DiscardHandler), func() string { return "" })
	s.settings.Store(&settings{ratio: 1})
	c := &broker.Client{ID: "subscriber"}
	b.ReportAllocs()
	for b.Loop() {
		m := broker.Passage{ClientID: "publisher", Topic: []byte("t"), Received: time.Now()}
		j := s.Publish(&m)
		s.Delivered(c, &mqtt.Publish{Forwarded: m.Properties})
		j.Routed(1)
		j.Ended(nil)
	}
}
