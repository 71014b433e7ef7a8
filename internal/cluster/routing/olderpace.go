package routing

import (
	"time"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// Before clusterlevel.Bursts, a queue keeps its limits for a backlog, which would
// overflow it. So only a window of the messages is on its way, and the receiver delays its replies
// while a connected subscriber has much to take. All other messages for that destination wait, too.
//
// A transfer is a message on its way. A stream has the transfers that one destination still lacks,
// in order. A destination is a shard, or the clean sessions of a node. A backlog is a stream whose
// transfers have waited for a link or an owner.

const (
	paceWindow = 64 // This many messages may be inflight.
	// After paceTime the rest is sent, because a slow subscriber holds up the others of its
	// destination.
	paceTime = time.Minute
	// So is it if, in a pacePeriod, fewer than minPaced messages have arrived, and more than those
	// are left. That is longer than a client may take to reconnect, and shorter than a SUBACK waits
	// for retained messages.
	pacePeriod = 4 * time.Second
	minPaced   = 500
)

// pacedBacklogs is the backlogRule below clusterlevel.Bursts. A stream that it has begun stays
// paced after the level has risen, until its backlog ends or begins again.
type pacedBacklogs struct{}

func (pacedBacklogs) begin(s *stream) { s.pace() }

// olderPacing is what outbound keeps for all paced streams together.
type olderPacing struct {
	lastDrained time.Time // This is when a paced backlog last became shorter.
	willBurst   willBurst
}

// streamPace is the state of one paced stream.
type streamPace struct {
	pacedUntil time.Time // Then the rest is sent at once. It is zero unless the stream is paced.
	progress   progress
}

// progress counts the messages of a backlog that have arrived in one pacePeriod.
type progress struct {
	since    time.Time
	messages int
}

// pace makes the transfers of a stream a backlog.
func (s *stream) pace() {
	now := time.Now()
	s.pacedUntil, s.progress = now.Add(paceTime), progress{since: now}
}

// endPacingIfSlow keeps a subscriber that cannot take the backlog from delaying everyone else.
func (s *stream) endPacingIfSlow(now time.Time) {
	if now.Sub(s.progress.since) < pacePeriod {
		return
	}
	if arrived := s.progress.messages; arrived < minPaced && arrived < len(s.transfers) {
		s.pacedUntil = s.progress.since
	}
	s.progress = progress{since: now}
}

func (s *stream) isPaced() bool { return !s.pacedUntil.IsZero() }

// notePacedArrival counts a transfer of a paced stream that its destination has accepted.
func (o *outbound) notePacedArrival(s *stream, t *transfer) {
	o.lastDrained = time.Now()
	s.progress.messages += t.messages()
}

// extraTimeForPacing returns how much longer than Options.Timeout publishers wait. They do so while
// a paced backlog drains, because their retries would make it grow.
func (o *outbound) extraTimeForPacing(now time.Time) time.Duration {
	if now.Sub(o.lastDrained) < 2*o.view.timeouts.grace {
		return paceTime
	}
	return 0
}

// paceWills makes streams a backlog if a transfer belongs to a burst of wills.
func (o *outbound) paceWills(streams []*stream, t *transfer) {
	if !t.isWill() || !o.willBurst.add(t.messages(), time.Now()) {
		return
	}
	for _, s := range streams {
		if !s.isPaced() {
			s.pace()
		}
	}
}

// sendPaced sends the next transfers of a paced backlog, so that at most paceWindow messages have
// no reply. The receiver may delay these replies. Once the time for pacing is over, it sends all
// the rest. Pacing also ends when all is sent and little is still in flight.
func (o *outbound) sendPaced(s *stream) {
	node, now := o.view.nodeOf(s.destination), time.Now()
	// The destination has no link or owner, or has refused a transfer.
	if o.isBlocked(s) {
		s.progress = progress{since: now} // Time without a destination does not count as slow.
		return
	}
	s.endPacingIfSlow(now)
	over := now.After(s.pacedUntil)
	// Count the messages in flight, which are those of the first s.sent transfers.
	messages := 0
	for _, t := range s.transfers[:min(s.sent, paceWindow)] {
		messages += t.messages()
	}
	for s.sent < len(s.transfers) {
		t := s.transfers[s.sent]
		messages += t.messages()
		// The bytes in flight are estimated from this payload, and backlogBytes bounds them.
		if !over && (messages > paceWindow || s.sent*len(t.parcel.Message.Payload) > backlogBytes) {
			return
		}
		// paced allows the receiver to delay its reply, which the first level does not know.
		paced := !over && o.view.supports(clusterlevel.DelayedReplies)
		// This sends the frame, and advances s.sent.
		o.transmit(&inflightFrame{to: node, transfer: t, streams: []*stream{s}, paced: paced})
	}
	if over || messages < paceWindow/4 {
		s.pacedUntil = time.Time{}
	}
}

// willBurst recognizes wills that fall due together, as when a node fails or stops, or a load
// balancer drops its connections. They are a backlog, because they have no publisher that
// acknowledgements could slow down.
type willBurst struct {
	second time.Time // The wills are counted from this instant on, for a second.
	wills  int
	began  time.Time
	last   time.Time // This is when there were last more than paceWindow wills in a second.
}

// add counts wills, and reports whether they belong to a burst. A rate that lasts for longer than
// paceTime is the usual one of a large fleet, and must not slow down its other messages.
func (b *willBurst) add(wills int, now time.Time) bool {
	if now.Sub(b.second) >= time.Second {
		b.second, b.wills = now, 0
	}
	b.wills += wills
	if b.wills > paceWindow {
		// After a calm pacePeriod, this is a new burst.
		if now.Sub(b.last) >= pacePeriod {
			b.began = now
		}
		b.last = now
	}
	return now.Sub(b.last) < pacePeriod && now.Sub(b.began) < paceTime
}
