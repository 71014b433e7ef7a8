package check

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
)

// This file has the amounts of the exceptions. A loss needs a drop that a server has counted, and a
// repetition needs something that may have caused it.

// counter is a metric of a site.
type counter struct {
	site int
	name string
}

// spend reports whether one of some counters has risen far enough to explain one more violation.
func (m *model) spend(v *violation, names ...string) bool {
	when := history.Period{From: v.publication.earliest, To: m.droppedBy(v)}
	return m.spendAt(v, v.site, when, names)
}

// spendAt is spend for a drop at any site and time. It is also true if nobody could read the
// counters then. A violation that a known fault may explain as well takes nothing from the
// counters, which the other violations need.
func (m *model) spendAt(v *violation, site int, when history.Period, names []string) bool {
	if m.Sites[site].WasUnwatched(when.From, when.To) {
		m.waive("the count of a drop, which nobody could read")
		return true
	}
	for _, name := range names {
		c := counter{site, name}
		if m.spent[c] < m.Sites[site].Counters[name] {
			if v.knownFault == "" {
				m.spent[c]++
			}
			return true
		}
	}
	return false
}

// payment is one drop on the way of a message, which each of its receivers then misses. The object
// has dropped it, or else the bridge.
type payment struct {
	publication *publication
	object      *history.Object
}

// payOnce is spend for such a drop, which must have happened by a time.
func (m *model) payOnce(v *violation, drop payment, by time.Duration, names ...string) bool {
	if !m.paid[drop] {
		p := drop.publication
		m.paid[drop] = m.spendAt(v, p.site, history.Period{From: p.earliest, To: by}, names)
	}
	return m.paid[drop]
}

// A doubt is a drop of the bridge that explains only one loss, which the full queue of its receiver
// may explain as well.
type doubt struct {
	drop         payment
	receiverSite int
	// isUnwatched says that nobody could read the counter of the receiver's site at that time.
	isUnwatched bool
}

// payForCrossing is payOnce for a drop of the bridge. If earlier losses have used up the counters,
// it takes the drop of one that the other site can pay for.
func (m *model) payForCrossing(v *violation, crossed *publication) bool {
	drop, site := payment{publication: crossed.parent}, crossed.parent.site
	if m.paid[drop] {
		m.doubts = slices.DeleteFunc(m.doubts, func(d doubt) bool { return d.drop == drop })
		return true
	}
	until := m.queuedUntil(crossed)
	if !m.payOnce(v, drop, until, queueFull, bufferFull) && !m.takeDoubtfulDrop(drop) {
		return false
	}
	// The bridge's drop now explains two losses, so the first one needs none of its own any more.
	if c, wasCharged := m.chargedInstead[drop]; wasCharged {
		m.spent[c]--
		delete(m.chargedInstead, drop)
		return true
	}
	isCounted := v.knownFault == "" && !m.Sites[site].WasUnwatched(crossed.parent.earliest, until)
	if isCounted && m.receiverMayDrop(v) {
		isUnwatched := m.Sites[v.site].WasUnwatched(v.publication.earliest, m.droppedBy(v))
		m.doubts = append(m.doubts, doubt{drop, v.site, isUnwatched})
	}
	return true
}

// takeDoubtfulDrop pays for a drop with that of a doubt, whose loss it charges to the receiver.
func (m *model) takeDoubtfulDrop(drop payment) bool {
	for i, d := range m.doubts {
		c := counter{d.receiverSite, queueFull}
		hasSpare := m.spent[c] < m.Sites[c.site].Counters[queueFull]
		if d.drop.publication.site != drop.publication.site || !hasSpare && !d.isUnwatched {
			continue
		}
		if !d.isUnwatched {
			m.spent[c]++
			m.chargedInstead[d.drop] = c
		}
		m.paid[drop], m.paid[d.drop] = true, false
		m.doubts = slices.Delete(m.doubts, i, i+1)
		return true
	}
	return false
}

// mostCopies returns how often the receiver of a duplicate may get its message at most, whatever
// the exception. Each time that the publisher has sent it, a fault may repeat it on both sides of
// a feature, and each connection of a receiver may bring all of these again.
func (m *model) mostCopies(v *violation) int {
	p := v.publication
	if p.came(byBridge) != nil && m.hasSmallQueue() {
		m.waive("a bound for the copies from a bridge, which a full queue may disconnect")
		return v.copies
	}
	faults := m.faultsIn(p.earliest-lateMoves, v.at)
	published := (len(m.byID[p.message.ID]) + m.conflictsWith(p)) * p.message.Sends * (1 + 2*faults)
	connections := 0
	for _, c := range m.receiversOf(v) {
		for _, conn := range c.Connections {
			if p.earliest <= conn.Ended && conn.Sent <= v.at {
				connections++
			}
		}
	}
	return published * max(connections, 1)
}

// receiversOf returns the clients that may have got the copies of a duplicate.
func (m *model) receiversOf(v *violation) (all []*history.Client) {
	if conn := v.delivery.Connection; conn != nil {
		all = append(all, conn.Client)
	}
	for _, d := range v.earlierCopies {
		if conn := d.Connection; conn != nil && !slices.Contains(all, conn.Client) {
			all = append(all, conn.Client)
		}
	}
	members := v.group
	if v.object != nil {
		members = m.workersOf(v.object)
	}
	for _, sub := range members {
		if !slices.Contains(all, sub.session.client) {
			all = append(all, sub.session.client)
		}
	}
	return all
}

const (
	// lateMoves is how long after the recovery from a disturbance sessions may still move back.
	lateMoves = 20 * time.Second
	// moveTime is how long one move may keep messages at QoS 0 from a session.
	moveTime = 2 * moment
)

// mayHaveMoved reports whether a session may have been moving at a time. Each disturbance that is
// just over pays for one move.
func (m *model) mayHaveMoved(s *session, at time.Duration) bool {
	movesSoFar := 0
	for _, earlier := range m.moves[s] {
		if (at - earlier).Abs() <= moveTime {
			return true
		}
		if (at - earlier).Abs() <= lateMoves {
			movesSoFar++
		}
	}
	if movesSoFar >= len(m.disturbances(s.client.Site, at-lateMoves, at)) {
		return false
	}
	m.moves[s] = append(m.moves[s], at)
	return true
}

// paysLate is 1 for a loss that the counters of either site may explain, and otherwise 0. Those
// come last, so that they take nothing which only one other loss can use.
func (m *model) paysLate(v *violation) int {
	if v.rule != lost {
		return 0
	}
	causes := len(m.droppableCrossings(v.publication))
	if causes > 0 && m.receiverMayDrop(v) {
		causes++
	}
	if causes > 1 {
		return 1
	}
	return 0
}

// droppableCrossings returns the crossings on the way of a publication that a full queue of the
// bridge may have dropped, the first one first. A flow can send a message back over the bridge.
func (a *audience) droppableCrossings(p *publication) (all []*publication) {
	for ; p != nil; p = p.parent {
		if p.route == byBridge && !a.hasArrived(p) && a.bridgeMayDrop(p) {
			all = append(all, p)
		}
	}
	slices.Reverse(all)
	return all
}
