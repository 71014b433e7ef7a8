package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// This file says when a queue without a limit may drop a message. One at QoS 1 or 2 is displaced
// only while room is short, and only by as many newer ones as the floor keeps. One at QoS 0 takes
// no room above the floor.

// sessionFloor returns how many messages the queue of a client keeps in any case.
func (tl *timeline) sessionFloor() int {
	return cmp.Or(tl.setup.MaxQueued, tl.setup.Floor, queueroom.SessionFloor)
}

// flowFloor is sessionFloor for a flow, to which max_queued_messages does not apply.
func (tl *timeline) flowFloor() int {
	return cmp.Or(tl.setup.Floor, queueroom.StoredFloor.Messages)
}

// diskShortUntil returns the last time at which a site may have found its disk short of room, or
// -never. A server looks at its disk each second, unless it is disturbed.
func (tl *timeline) diskShortUntil(site int) time.Duration {
	until := -never
	for _, shortage := range tl.Sites[site].Shortages {
		until = max(until, shortage.To)
	}
	for _, d := range tl.Disturbances {
		if slices.Contains(fullDisks, d.Do) && slices.Contains(d.Sites, site) {
			until = max(until, d.To)
		}
	}
	if until == -never {
		return until
	}
	return tl.calmAfter(site, until+2*moment)
}

// hadLittleRoom reports whether a site may have noticed a plan.LittleRoom between two times.
func (tl *timeline) hadLittleRoom(site int, from, to time.Duration) bool {
	return slices.ContainsFunc(tl.Sites[site].Shortages, func(shortage history.Period) bool {
		return shortage.From <= to && from <= tl.calmAfter(site, shortage.To+3*moment)
	})
}

// roomShortUntil is diskShortUntil for the queue of a session, which may be in memory.
func (tl *timeline) roomShortUntil(s *session) time.Duration {
	switch {
	case s.connections[0].Persistent:
		return tl.diskShortUntil(s.client.Site)
	case tl.setup.QueueMemory > 0:
		return never
	}
	return -never
}

// mayDisplace reports whether a publication may have entered a queue behind an older one, while
// room was short. A retained message enters it again with each subscription.
func (p *publication) mayDisplace(older *publication, shortUntil time.Duration) bool {
	return p != older && max(p.earliest, older.earliest) <= shortUntil &&
		(p.until >= older.earliest || p.retain)
}

// mayBeDisplaced reports whether newer messages may have pushed a publication out of the queue of a
// session.
func (a *audience) mayBeDisplaced(s *session, p *publication) bool {
	shortUntil := a.roomShortUntil(s)
	if a.setup.MaxQueued > 0 || shortUntil < p.earliest {
		return false
	}
	// A stream, a queue and a shared subscription also give out old messages.
	getsOld := slices.ContainsFunc(s.subscriptions,
		func(sub *subscription) bool { return sub.source != live })
	return a.longestQueue(s, p, true, func(other *publication) bool {
		return getsOld || other.mayDisplace(p, shortUntil)
	}) >= a.sessionFloor()
}

// bridgeMayDisplace is mayBeDisplaced for the queues of the bridge, which are on disks.
func (a *audience) bridgeMayDisplace(crossed *publication) bool {
	source := crossed.parent
	shortUntil := a.diskShortUntil(source.site)
	if a.setup.MaxQueued > 0 || shortUntil < source.earliest {
		return false
	}
	shortUntil = min(shortUntil, a.crossedBy(crossed))
	room := a.bridgeFloor(crossed)
	for _, other := range a.publications {
		if other.route == byBridge && other.site == crossed.site &&
			other.parent.mayDisplace(source, shortUntil) {
			room -= max(other.message.Sends, 1)
		}
	}
	return room <= 0
}

// bridgeFloor returns how many messages the queue for a crossing keeps in any case. That at the
// remote broker is an ordinary session.
func (tl *timeline) bridgeFloor(crossed *publication) int {
	if tl.setup.MaxQueued > 0 || crossed.site == 0 {
		return tl.sessionFloor()
	}
	return tl.flowFloor()
}

// flowMayDrop reports whether a queue of a flow may have dropped a publication.
func (a *audience) flowMayDrop(o *history.Object, p *publication) bool {
	shortUntil := a.diskShortUntil(o.Site)
	if o.Kind != plan.Flow || a.flowFloor() > len(a.publications) ||
		p.qos > 0 && shortUntil < p.earliest {
		return false
	}
	room := a.flowFloor()
	for _, other := range a.matching(o.Site, o.Space, o.Filter) {
		isAhead := p.qos == 0 && other != p && other.earliest <= p.until
		isBehind := other.mayDisplace(p, shortUntil) && other.earliest <= a.handledBy(p)
		if mayTake(o, other) && (isAhead || isBehind) {
			room -= max(other.message.Sends, 1)
		}
	}
	return room <= 0
}

// handledBy returns when a publication must have left the queues of a flow. After an outage of its
// target, a flow may wait long for its next attempt.
func (tl *timeline) handledBy(p *publication) time.Duration {
	by := tl.afterCalm(p.latest, while)
	if tl.hadEver(by, plan.TargetRefuses, plan.TargetHangs) {
		return never
	}
	return by
}

// flowMayHaveDropped reports whether a flow may have dropped one of some inputs, and its site has
// counted a drop.
func (a *audience) flowMayHaveDropped(o *history.Object, inputs []*publication) bool {
	site := a.Sites[o.Site]
	return slices.ContainsFunc(inputs, func(p *publication) bool {
		isCounted := site.Counters[queueFull] > 0 || site.WasUnwatched(p.earliest, never)
		return isCounted && a.flowMayDrop(o, p)
	})
}

// countBacklogs counts the messages that have waited for an absent client in a queue above its
// floor. It shows whether a run has come so far.
func (m *model) countBacklogs() {
	for _, s := range m.sessions {
		waited := make(map[*history.Connection]int)
		for _, d := range s.deliveries {
			origins := m.origins(d, s.client.Site, s.client.Space)
			sub := s.subscriptionOf(d)
			if m.setup.MaxQueued > 0 || d.Retain || sub == nil || sub.source != live ||
				len(origins) != 1 || origins[0].latest > d.Connection.Sent {
				continue
			}
			waited[d.Connection]++
			if waited[d.Connection] > m.sessionFloor() {
				m.count("a message that has waited for its client above the floor")
			}
		}
	}
}
