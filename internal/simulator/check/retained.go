package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
)

// checkRetained treats each topic as a register, which a new subscription reads. It looks only at
// clean sessions, which cannot have queued what they read. One that subscribes in a disturbance may
// get an older message, but must get one for each topic if it stays until its site is calm.
func (m *model) checkRetained() {
	for _, s := range m.sessions {
		conn := s.connections[0]
		for _, sub := range s.subscriptions {
			if conn.Persistent || sub.source != live || sub.granted == never {
				continue
			}
			isCalm := m.calm(s.client.Site, sub.requested, sub.granted+2*moment)
			if !isCalm {
				m.waive("the newest retained messages for a subscription in a disturbance")
			}
			read, lastRead := make(map[string]bool), m.calmAfter(s.client.Site, sub.granted)
			for _, d := range s.deliveries {
				if m.wasQueuedBefore(d, sub) {
					lastRead = max(lastRead, d.At)
				}
				if s.subscriptionOf(d) != sub {
					continue
				}
				read[s.client.Space.Prefix()+d.Topic] = true
				if d.Retain {
					lastRead = max(lastRead, d.At)
				}
				if d.Retain && isCalm {
					m.checkRead(sub, d)
				}
			}
			hadTime := min(m.aliveUntil(conn), sub.ending) > lastRead+2*moment &&
				s.client.AckDelay == 0 && !sub.request.NoLocal &&
				sub.request.RetainHandling != noRetained &&
				(sub.request.RetainHandling == 0 || sub == s.firstWith(sub.filter))
			for _, at := range m.places {
				if hadTime && at.site == s.client.Site && !read[at.topic] &&
					matches(s.client.Space, sub.filter, at.topic) {
					m.checkEmptyRead(sub, at, lastRead+2*moment)
				}
			}
		}
	}
}

// wasQueuedBefore reports whether a delivery is of a message that the session had before a
// subscription was granted. The retained messages of the subscription wait behind it.
func (m *model) wasQueuedBefore(d *history.Delivery, sub *subscription) bool {
	c := sub.session.client
	return !d.Retain && d.At > sub.granted && slices.ContainsFunc(m.origins(d, c.Site, c.Space),
		func(p *publication) bool { return p.latest < sub.granted })
}

// newestWrite returns the retained message that was sent last, of those that must have been stored
// before a time. It may be nil.
func (m *model) newestWrite(at place, before time.Duration) (newest *publication) {
	for _, p := range m.byTopic[at] {
		if !p.retain || !p.certain || p.latest >= before || m.mayBeDroppedOnTheWay(p) ||
			m.mayMeetConflict(p) {
			continue
		}
		if m.isDurable(p) && (newest == nil || newest.earliest < p.earliest) {
			newest = p
		}
	}
	return newest
}

// isDurable reports whether a retained message, if its site has routed it, must outlast all
// faults. One at QoS 0 is not synced at once.
func (tl *timeline) isDurable(p *publication) bool {
	isStored := p.message.Acknowledged() || p.message.IsWill
	return isStored && p.qos > 0 || tl.calm(p.site, p.earliest, p.latest+2*while)
}

// readBy returns when the node with the publisher's session must have read a message for the last
// time. That decides which of two retained messages is newer.
func (m *model) readBy(p *publication) time.Duration {
	message := p.message
	switch {
	case p.route != direct:
		return p.until
	case message.IsWill:
		return min(successorAnswered(message.Connection), p.latest)
	}
	read := message.Answered
	if message.Sends == 1 {
		read = min(read, cmp.Or(m.firstSeen[message.ID], never))
	}
	read = min(read, max(message.LastSent+m.transit(message), heldUntil(message)))
	return min(message.Answered, read+m.clockLag(p.site, read))
}

// heldUntil returns how long a broker holds a retained message at QoS 0, which must not overtake
// the earlier retained messages of its connection. It is 0 for other messages.
func heldUntil(message *history.Message) (until time.Duration) {
	if message.QoS > 0 {
		return 0
	}
	for _, earlier := range message.Connection.Client.Messages {
		if earlier.Connection == message.Connection && earlier.Number < message.Number &&
			earlier.Retain && earlier.QoS > 0 && !earlier.IsWill {
			until = max(until, min(earlier.Answered, message.Connection.Left))
		}
	}
	return until
}

// clockLag returns how far one node's shared clock may be behind another's, because it advances
// with what a node hears over links that are slow, or behind the frames of a catch-up on a busy
// machine.
func (m *model) clockLag(site int, at time.Duration) (lag time.Duration) {
	if !m.setup.IsCluster(site) {
		return 0
	}
	for _, d := range m.disturbances(site, at, at) {
		if slices.Contains(slowLinks, d.Do) {
			lag += time.Duration(d.Amount)
		}
	}
	if !m.calm(site, at, at) {
		lag += 40 * time.Duration(m.setup.Preemption)
	}
	return lag
}

func (m *model) checkRead(sub *subscription, d *history.Delivery) {
	c := sub.session.client
	origins := m.origins(d, c.Site, c.Space)
	if len(origins) == 0 {
		return // It is unexpected, or of $SYS.
	}
	m.count("a retained message")
	newest := m.newestWrite(origins[0].place, sub.requested)
	mayBeCurrent := func(p *publication) bool {
		return p == newest || newest.earliest <= m.readBy(p)
	}
	if newest != nil && !slices.ContainsFunc(origins, mayBeCurrent) {
		m.report(violation{
			rule: staleRetained, at: d.At, site: c.Site, publication: origins[0], other: newest,
			connection: d.Connection, delivery: d,
		}, "%s has got %v as retained, although %s had replaced it", c.ID, origins[0], newest.message.ID)
	}
}

// checkEmptyRead judges a topic on which a new subscription has got nothing by a time.
func (m *model) checkEmptyRead(sub *subscription, at place, by time.Duration) {
	newest := m.newestWrite(at, sub.requested)
	if newest == nil || newest.message.Clears || newest.message.Expiry > 0 {
		return
	}
	isCalm := m.calm(at.site, sub.requested, sub.granted+2*moment)
	if isCalm {
		by = sub.granted + 2*moment
	}
	// A newer message takes the place of the retained one, and a disturbance may lose it at QoS 0.
	mayHaveCleared := func(p *publication) bool {
		mayBeMissed := !isCalm && p != newest && sub.qosOf(p) == 0
		return p.retain && (p.message.Clears || p.message.Expiry > 0 || mayBeMissed) &&
			newest.earliest <= m.readBy(p) && p.earliest <= by
	}
	if !slices.ContainsFunc(m.byTopic[at], mayHaveCleared) {
		m.report(violation{
			rule: missingRetained, at: by, site: at.site, publication: newest,
			subscription: sub,
		}, "%s has got nothing on %s, although %s was retained", sub.session.client.ID, at.topic,
			newest.message.ID)
	}
}
