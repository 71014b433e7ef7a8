package routing

import (
	"time"

	"github.com/uniomq/unio/store"
)

// Messages that have waited for a link or for an owner are a backlog. All at once, they would
// overflow the queues of subscribers that keep up otherwise. So only a window of them is on its
// way, and the receiver delays its replies while a connected subscriber has much to take.

const (
	paceLevel  = 2        // From this level on, receivers delay their replies.
	paceWindow = 64       // This many messages may be inflight.
	paceBytes  = 16 << 20 // Their payloads may have this many bytes.
	// After paceTime the rest is sent, because a slow subscriber holds up the others of its
	// destination.
	paceTime = time.Minute
	// So is it if, in a pacePeriod, fewer than minPaced messages have arrived, and more than those
	// are left. That is longer than a client may take to reconnect, and shorter than a SUBACK waits
	// for retained messages.
	pacePeriod = 4 * time.Second
	minPaced   = 500
)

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

// resume sends as much of a backlog as its window has room for.
func (o *outbound) resume(s *stream) {
	node := o.view.nodeOf(s.destination)
	if !s.isPaced() {
		return
	}
	now := time.Now()
	awaitsFeed := s.isShard() && !o.view.fed.Has(s.shard) // The feed restarts the stream.
	if s.refused || !o.view.links[node] || awaitsFeed {
		s.progress = progress{since: now}
		return
	}
	s.endPacingIfSlow(now)
	over := now.After(s.pacedUntil)
	messages := 0
	for _, t := range s.transfers[:min(s.sent, paceWindow)] {
		messages += t.messages()
	}
	for s.sent < len(s.transfers) {
		t := s.transfers[s.sent]
		messages += t.messages()
		if !over && (messages > paceWindow || s.sent*len(t.parcel.Message.Payload) > paceBytes) {
			return
		}
		paced := !over && o.view.level >= paceLevel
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
		if now.Sub(b.last) >= pacePeriod {
			b.began = now
		}
		b.last = now
	}
	return now.Sub(b.last) < pacePeriod && now.Sub(b.began) < paceTime
}

// outboxPaceTime is how long PaceOutbox applies. It covers the commit that follows the call.
const outboxPaceTime = 2 * time.Second

// PaceOutbox implements an optional method of broker.Cluster. Only the replies to the program's
// messages are delayed, so the other messages for their destinations do not wait.
func (n *Node) PaceOutbox(shard byte) {
	o := n.outbound
	o.do(func() { o.pacedOutbox[shard] = time.Now().Add(outboxPaceTime) })
}

// isProgramBacklog reports whether PaceOutbox applies to a transfer.
func (o *outbound) isProgramBacklog(t *transfer) bool {
	m := t.parcel.Message
	isOfProgram := m.ClientID == "" || m.Origin == store.OriginNode // The latter is a delayed one.
	return t.inOutbox && isOfProgram && o.view.level >= paceLevel &&
		time.Now().Before(o.pacedOutbox[t.outboxShard])
}

// releaseHeld sends the replies that need not wait any more. The caller holds no lock.
func (in *inbound) releaseHeld() {
	var held []*arrival
	in.do(func() { held, in.held = in.held, nil })
	for _, a := range held {
		a.reply()
	}
}
