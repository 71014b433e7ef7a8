package routing

import "github.com/uniomq/unio/internal/lib/clusterlevel"

// Messages that have waited for a link or for an owner are a backlog. Their frames say so, and the
// queues of their subscribers make room for them (ADR 157). So nobody else waits for a subscriber.

const (
	// firstWindow is how many transfers of a backlog are sent before the first reply, because the
	// destination may refuse them. Each one that arrives lets one more be inflight.
	firstWindow = 64
	// backlogBytes bounds the payloads that are inflight.
	backlogBytes = 16 << 20
)

// beginBacklog makes the transfers of a stream a backlog.
func (o *outbound) beginBacklog(s *stream) {
	if !o.view.supports(clusterlevel.Bursts) {
		s.pace()
		return
	}
	s.window = firstWindow
}

func (s *stream) hasBacklog() bool { return s.window > 0 || s.isPaced() }

// isBlocked reports whether a stream waits for its destination. Then restart follows.
func (o *outbound) isBlocked(s *stream) bool {
	awaitsFeed := s.isShard() && !o.view.withFeed.Has(s.shard)
	return s.refused || !o.view.links[o.view.nodeOf(s.destination)] || awaitsFeed
}

// sendBacklog sends as much of a backlog as its window has room for. The backlog ends when all is
// sent.
func (o *outbound) sendBacklog(s *stream) {
	if s.isPaced() && s.window == 0 {
		o.sendPaced(s)
	}
	if s.window == 0 || o.isBlocked(s) {
		return
	}
	node := o.view.nodeOf(s.destination)
	for s.sent < len(s.transfers) {
		t := s.transfers[s.sent]
		if s.sent >= s.window || s.sent*len(t.parcel.Message.Payload) > backlogBytes {
			return
		}
		o.transmit(&inflightFrame{to: node, transfer: t, streams: []*stream{s}, isBacklog: true})
	}
	s.window = 0
}
