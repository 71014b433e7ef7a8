package otlp

import "testing"

func TestATenantLeavesRoomForTheSpansOfOthers(t *testing.T) {
	t.Parallel()
	s := New(nil, nil)
	s.queue = make(chan span, queueSize)
	for range queueSize {
		s.end(&span{tenant: "greedy"}, nil)
	}
	s.end(&span{tenant: "quiet"}, nil)
	s.end(&span{}, nil)
	if _, lost := s.Counts(); lost != queueSize/2 || len(s.queue) != queueSize/2+2 {
		t.Errorf("%d spans are lost, and %d wait", lost, len(s.queue))
	}
	close(s.done)
	exporter := &exporter{Spans: s}
	for len(s.queue) > 0 {
		exporter.collect()
	}
	if n := s.queued.Of("greedy"); n != 0 {
		t.Errorf("%d spans still count for the tenant", n)
	}
}
