package routing

// Messages that have waited for a link or for an owner are a backlog. Their frames say so, and the
// queues of their subscribers may exceed their limits for them (ADR 157). So nobody else waits for
// a subscriber.
//
// A transfer is a message on its way. A stream has the transfers that one destination still lacks,
// in order. A destination is a shard, or the clean sessions of a node. The first stream.sent
// transfers are in flight, which means sent and without a reply.

const (
	// firstWindow is how many transfers of a backlog are sent before the first reply, because the
	// destination may refuse them. Each one that arrives lets one more be inflight.
	firstWindow = 64
	// backlogBytes bounds the payloads that are inflight.
	backlogBytes = 16 << 20
)

// beginBacklog makes the transfers of a stream a backlog, which outbound.sendBacklog then sends.
func (s *stream) beginBacklog() { s.window = firstWindow }

func (s *stream) hasBacklog() bool { return s.window > 0 }

// isBlocked reports whether a stream waits for its destination. It is restarted when that ends.
func (o *outbound) isBlocked(s *stream) bool {
	// withFeed has the shards whose owner is this node, or is linked and has sent their filters.
	awaitsFeed := s.isShard() && !o.view.withFeed.Has(s.shard)
	return s.refused || !o.view.links[o.view.nodeOf(s.destination)] || awaitsFeed
}

// sendBacklog sends transfers of a backlog until s.window of them, or about backlogBytes, have no
// reply yet. Each has a frame of its own, which tells the destination to let queues exceed their
// limits for it. The backlog ends when all are sent. Nothing is done for a stream without one.
func (o *outbound) sendBacklog(s *stream) {
	if !s.hasBacklog() || o.isBlocked(s) {
		return
	}
	node := o.view.nodeOf(s.destination)
	for s.sent < len(s.transfers) {
		t := s.transfers[s.sent]
		// The bytes in flight are estimated from this payload. A reply or a tick continues.
		if s.sent >= s.window || s.sent*len(t.parcel.Message.Payload) > backlogBytes {
			return
		}
		// This sends the frame, and advances s.sent.
		o.transmit(&inflightFrame{to: node, transfer: t, streams: []*stream{s}, isBacklog: true})
	}
	s.window = 0
}
