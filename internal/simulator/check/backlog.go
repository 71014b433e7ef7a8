package check

import (
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
)

// mayOverflow reports whether the queue of a session may have been at its limit when it was to take
// a publication. counts selects the messages that take room. Without max_queued_messages, only a
// message at QoS 0 meets a limit, which is the floor.
func (a *audience) mayOverflow(
	sub *subscription, p *publication, counts func(*publication) bool,
) bool {
	hasLimit := a.setup.MaxQueued > 0 || sub.qosOf(p) == 0
	return hasLimit &&
		a.longestQueue(sub.session, p, a.setup.DropOldest, counts) >= a.sessionFloor()
}

// mayDrop reports whether the queue of a session may have dropped a publication for any reason.
func (a *audience) mayDrop(sub *subscription, p *publication) bool {
	return a.mayOverflow(sub, p, anyPublication) || a.mayBeDisplaced(sub.session, p)
}

// longestQueue returns how many messages a session may have had while a publication was routed.
// If the queue drops its oldest message, a later time counts too.
func (a *audience) longestQueue(
	s *session, p *publication, dropsOldest bool, counts func(*publication) bool,
) int {
	var stays []stay
	for _, candidate := range a.staysOf(s) {
		if other := candidate.publication; other == nil || other != p && counts(other) {
			stays = append(stays, candidate)
		}
	}
	lengthIn := func(from, to time.Duration) (n int) {
		for _, stay := range stays {
			if stay.Overlaps(from, to) {
				n++
			}
		}
		return n
	}
	longest := lengthIn(p.earliest, p.latest)
	for _, later := range stays {
		if dropsOldest && longest < a.sessionFloor() && later.From >= p.earliest {
			longest = max(longest, lengthIn(later.From, later.To))
		}
	}
	return longest
}

// dropsOldest reports whether a queue may drop a message after it has taken it.
func (tl *timeline) dropsOldest() bool { return tl.setup.DropOldest || tl.setup.MaxQueued == 0 }

// stay is the time for which a message may have been in the queue of a session.
type stay struct {
	history.Period
	publication *publication // It is nil for a message without an id.
}

func (a *audience) staysOf(s *session) []stay {
	if s.stays != nil {
		return s.stays
	}
	s.stays = []stay{}
	for _, d := range s.deliveries {
		next := stay{Period: history.Period{From: -never, To: a.settledBy(d)}}
		if origins := a.origins(d, s.client.Site, s.client.Space); len(origins) > 0 {
			next.From, next.publication = origins[0].earliest, origins[0]
		}
		s.stays = append(s.stays, next)
	}
	// What the session has never got may have been in its queue until the session or the message
	// has expired.
	for _, sub := range s.subscriptions {
		for _, p := range a.matching(s.client.Site, s.client.Space, sub.filter) {
			mayStay := !s.survives || p.message.Expiry > 0 || p.message.Clears
			if mayStay && s.got(p) == nil && sub.mayGet(p, never, false) {
				s.stays = append(s.stays, stay{history.Period{From: p.earliest, To: never}, p})
			}
		}
	}
	return s.stays
}

func anyPublication(*publication) bool { return true }

// bridgeMayDrop is mayDrop for the bridge's queue for a crossing.
func (a *audience) bridgeMayDrop(crossed *publication) bool {
	return a.bridgeMayOverflow(crossed) || a.bridgeMayDisplace(crossed)
}

// bridgeMayOverflow is mayOverflow for the bridge's queue for a crossing.
func (a *audience) bridgeMayOverflow(crossed *publication) bool {
	if a.setup.MaxQueued == 0 && crossed.qos > 0 {
		return false
	}
	room, until := a.bridgeFloor(crossed), a.queuedUntil(crossed)
	retainedTopics := make(map[place]bool)
	for _, other := range a.publications {
		if other.route != byBridge || other.site != crossed.site || other.earliest > until {
			continue
		}
		if a.crossedBy(other) >= crossed.earliest {
			room--
		}
		if other.retain && other != crossed {
			retainedTopics[other.place] = true
		}
	}
	// After a fault the bridge subscribes again, and the retained messages go through its queue.
	if !a.bridgeIsCalm(crossed.earliest, until) {
		room -= len(retainedTopics)
	}
	return room < 0
}

// queuedUntil returns by when the queue of the bridge must have dropped a crossing, if it has.
func (a *audience) queuedUntil(crossed *publication) time.Duration {
	if a.dropsOldest() {
		return a.crossedBy(crossed)
	}
	return crossed.parent.latest
}

// crossedBy returns when a message must have left the queue of the bridge. That needs a time in
// which nothing is disturbed. A queue with a limit may hold the bridge up even then.
func (a *audience) crossedBy(crossed *publication) time.Duration {
	if by, isKnown := a.crossings[crossed]; isKnown {
		return by
	}
	by, parent := never, crossed.parent
	if !a.mayHoldUpBridge(crossed.site) {
		queued := parent.latest
		if queued == never && parent.route == direct && !parent.message.IsWill {
			queued = min(parent.message.LastSent+a.transit(parent.message), never)
		}
		by = a.afterCalm(queued, while)
	}
	a.crossings[crossed] = by
	return by
}

// mayHoldUpBridge reports whether a queue with a limit takes messages that the bridge brings to a
// site.
func (a *audience) mayHoldUpBridge(site int) bool {
	if a.heldUp == nil {
		a.heldUp = make(map[int]bool)
		for _, p := range a.publications {
			a.heldUp[p.site] = a.heldUp[p.site] || p.route == byBridge && a.smallQueueFor(p) != nil
		}
	}
	return a.heldUp[site]
}

// afterCalm returns the end of the first period of a length, from a time on, in which nothing at
// all was disturbed.
func (tl *timeline) afterCalm(from, length time.Duration) time.Duration {
	for _, d := range tl.Disturbances { // They are sorted by their beginnings.
		if period := aftermath(d); period.Overlaps(from, from+length) {
			from = period.To
		}
	}
	return min(from+length, never)
}

// mayBeDroppedOnTheWay reports whether one of the exceptions for features may apply to a
// publication. It spends no counter.
func (a *audience) mayBeDroppedOnTheWay(p *publication) bool {
	for ; p != nil; p = p.parent {
		if p.route == byBridge && a.bridgeMayDrop(p) ||
			p.route == byFlow && a.flowMayDrop(p.flow, p.parent) ||
			p.route == byDelay && a.smallQueueFor(p) != nil {
			return true
		}
	}
	return false
}
