package check

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// checkSubscribers keeps the account of ordinary subscribers, and of the readers of streams.
func (m *model) checkSubscribers() {
	for _, s := range m.sessions {
		overtaken := m.lastNumbers(s)
		isReported := make(map[*publication]bool) // Overlapping filters share one copy.
		for _, sub := range s.subscriptions {
			if sub.source == shared || sub.source == fromQueue {
				continue
			}
			m.checkDepth(sub)
			for _, p := range m.matching(s.client.Site, s.client.Space, sub.filter) {
				due := m.dueAt(sub, p, overtaken)
				if due == never {
					continue
				}
				m.count("a message that a subscriber must get")
				if s.got(p) == nil && !isReported[p] {
					isReported[p] = true
					m.report(violation{
						rule: lost, at: due, site: p.site, publication: p,
						subscription: sub,
					},
						"%s has never got %v", s.client.ID, p)
				}
			}
		}
	}
}

// lastNumbers returns the last message at QoS 1 or 2 that a session has got directly from each
// connection of a publisher. All earlier messages of that connection were due before it.
func (m *model) lastNumbers(s *session) map[*history.Connection]*history.Delivery {
	last := make(map[*history.Connection]*history.Delivery)
	for _, d := range s.deliveries {
		origins := m.origins(d, s.client.Site, s.client.Space)
		if d.QoS == 0 || d.Retain || len(origins) != 1 || origins[0].route != direct {
			continue
		}
		message := origins[0].message
		if before := last[message.Connection]; before == nil ||
			m.numberOf(before) < message.Number {
			last[message.Connection] = d
		}
	}
	return last
}

func (m *model) numberOf(d *history.Delivery) int { return m.byID[d.ID][0].message.Number }

// dueAt returns by when a subscription must have got a publication, or never if it need not.
func (m *model) dueAt(
	sub *subscription, p *publication, last map[*history.Connection]*history.Delivery,
) time.Duration {
	s, routed := sub.session, p.latest
	switch {
	case p.message.Clears || sub.source == live && !sub.covers(p):
		return never
	case !p.certain:
		m.waive("a message for a subscriber, which its site need not have routed")
		return never
	case sub.source != live:
		if !m.mustRead(sub, p) {
			m.waive("a message for the reader of a stream, which need not have it")
			return never
		}
		routed = max(routed, sub.granted)
	}
	if sub.qosOf(p) == 0 {
		if m.keepsUp(s, p.earliest, routed+moment) {
			return routed + moment
		}
		m.waive("a message at QoS 0 for a subscriber that was away, slow or disturbed")
		return never
	}
	later := last[p.message.Connection]
	isOrdered := sub.source == live && p.route == direct && !p.message.IsWill &&
		p.message.Sends == 1
	if isOrdered && later != nil && m.numberOf(later) > p.message.Number {
		return later.At
	}
	for _, conn := range s.connections {
		from := m.calmAfter(p.site, max(conn.Answered, routed))
		if m.keepsUp(s, from, from+while) && !s.client.Crashes && !s.isBusy(from, from+while) {
			return from + while
		}
	}
	if s.survives {
		return m.Settled
	}
	m.waive("a message for a session that has ended before a calm time")
	return never
}

// mustRead reports whether the reader of a stream or a history has asked for a publication.
func (m *model) mustRead(sub *subscription, p *publication) bool {
	o := sub.object
	if o == nil || !mayTake(o, p) || !owes(o, p) || len(o.Absences) > 0 ||
		sub.requested <= o.Created || sub.granted == never {
		return false
	}
	if sub.source == fromStream {
		return sub.earliest || sub.covers(p)
	}
	isLive := sub.covers(p) && m.keepsUp(sub.session, p.earliest, p.latest+while)
	return isLive || !m.mayHaveSuccessors(p, sub.depth)
}

// checkDepth asks that a history sends no more old messages of a topic than its reader has wanted.
func (m *model) checkDepth(sub *subscription) {
	s, old := sub.session, make(map[string]int)
	if sub.source != fromHistory || s.mayBeRenewed {
		return
	}
	for _, d := range s.deliveries {
		origins := m.origins(d, s.client.Site, s.client.Space)
		if len(origins) != 1 || origins[0].until >= sub.requested || s.got(origins[0]) != d {
			continue
		}
		old[d.Topic]++
		if old[d.Topic] == sub.depth+1 {
			m.report(violation{
				rule: unexpected, at: d.At, site: s.client.Site, publication: origins[0],
				subscription: sub, connection: d.Connection, delivery: d,
			}, "%s has got more than %d old messages on %s", s.client.ID, sub.depth, d.Topic)
		}
	}
}

// checkGroups keeps the account of shared subscriptions. A message is due if one member that covers
// it stays to the end, and no other member can have taken it along.
func (m *model) checkGroups() {
	type name struct {
		site   int
		space  plan.Space
		filter string
	}
	groups := make(map[name][]*subscription)
	var order []name
	for _, s := range m.sessions {
		for _, sub := range s.subscriptions {
			key := name{s.client.Site, s.client.Space, sub.filter}
			if sub.source == shared && groups[key] == nil {
				order = append(order, key)
			}
			if sub.source == shared {
				groups[key] = append(groups[key], sub)
			}
		}
	}
	for _, key := range order {
		for _, p := range m.matching(key.site, key.space, key.filter) {
			m.checkGroup(groups[key], p)
		}
	}
}

func (m *model) checkGroup(group []*subscription, p *publication) {
	var got []*history.Delivery
	var members []*subscription
	isCovered, isTaken, mayBeTakenAlong := false, false, false
	for _, sub := range group {
		s := sub.session
		if d := s.got(p); d != nil && !slices.Contains(got, d) {
			got = append(got, d)
			isTaken = isTaken || d.Acked != never || !m.passesOn(sub, p)
		}
		if p.latest < sub.requested || m.endOf(s) < p.earliest {
			continue
		}
		members = append(members, sub)
		isCovered = isCovered || s.survives && sub.covers(p)
		mayBeTakenAlong = mayBeTakenAlong ||
			!s.survives && !m.keepsUp(s, p.earliest, p.latest+while) &&
				!m.passesOn(sub, p)
	}
	if len(got) > 1 {
		slices.SortFunc(got, byTime)
		last := got[len(got)-1]
		m.checkOnce(m.origins(last, p.site, last.Connection.Client.Space), got[:len(got)-1],
			violation{at: last.At, site: p.site, group: members, delivery: last})
	}
	if p.message.Clears || len(members) == 0 {
		return
	}
	if !p.certain || p.qos == 0 || !isCovered || mayBeTakenAlong {
		m.waive("a message for a shared subscription, which may have left with a member")
		return
	}
	m.count("a message that a shared subscription must get")
	if !isTaken {
		m.report(violation{rule: lost, at: m.Settled, site: p.site, publication: p, group: members},
			"no member of a shared subscription has taken %v", p)
	}
}
