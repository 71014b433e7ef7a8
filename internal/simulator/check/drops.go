package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/internal/stream/pace"
)

// The counters of drops, as history.Site has them.
const (
	queueFull    = "unio_messages_dropped_total:queue_full"
	bufferFull   = "unio_messages_dropped_total:buffer_full"
	expired      = "unio_messages_dropped_total:expired"
	queueDrops   = "unio_work_queue_dropped_total"
	unconfirmed  = "unio_work_queue_unconfirmed_total"
	streamDrops  = "unio_stream_dropped_total"
	delayedDrops = "unio_delayed_outcomes_total:dropped"
	bridgeDrops  = "unio_bridge_messages_dropped_total"
)

// drops has the exceptions for which a server counts each message. One applies only if its cause
// may be true, and if the counter has risen far enough.
var drops = []predicate{
	// bridges.md: the queue of a bridge, or its session at the remote broker, is full.
	{"bridge-queue-full", rules(lost), func(m *model, v *violation) bool {
		return slices.ContainsFunc(m.droppableCrossings(v.publication), func(p *publication) bool {
			return m.bridgeMayOverflow(p) && m.payForCrossing(v, p)
		})
	}},
	// bridges.md: without room, newer messages displace the oldest one in one of these queues.
	{"displaced-in-bridge", rules(lost), func(m *model, v *violation) bool {
		return slices.ContainsFunc(m.droppableCrossings(v.publication), func(p *publication) bool {
			return m.bridgeMayDisplace(p) && m.payForCrossing(v, p)
		})
	}},
	// flows.md: so they do in the queue of a flow, which takes none at QoS 0 above its floor.
	{"displaced-in-flow", rules(lost), func(m *model, v *violation) bool {
		return v.meets(func(o *history.Object, p *publication) bool {
			return m.flowMayDrop(o, p) && m.payOnce(v, payment{p, o}, m.handledBy(p), queueFull)
		})
	}},
	// streams.md: the stream of a tenant misses what comes while the disk is nearly full.
	{"stream-drops", rules(lost), func(m *model, v *violation) bool {
		return v.meets(func(o *history.Object, p *publication) bool {
			lacksRoom := m.couldNotStore(p.earliest, p.latest) ||
				m.hadLittleRoom(o.Site, p.earliest, p.latest)
			return o.Kind == plan.Stream && o.Space.IsTenant() && lacksRoom &&
				m.payOnce(v, payment{p, o}, p.latest, streamDrops)
		})
	}},
	// delayed.md: a full queue refuses a message that is due.
	{"delayed-refused", rules(lost), func(m *model, v *violation) bool {
		p := v.publication.came(byDelay)
		if _, isSeen := m.firstSeen[v.publication.message.ID]; p == nil || isSeen {
			return false
		}
		queue := m.smallQueueFor(p)
		return queue != nil && m.payOnce(v, payment{p, queue}, p.latest, delayedDrops)
	}},
	// reasons.md: a message expires while it is queued.
	{"expired", rules(lost), func(m *model, v *violation) bool {
		p := v.publication
		return p.message.Expiry > 0 &&
			slices.ContainsFunc(v.receivers(), func(sub *subscription) bool {
				return !m.keepsUp(sub.session, p.earliest, p.earliest+p.message.Expiry) ||
					m.backlogTime(sub.session, p) > p.message.Expiry
			}) && m.spend(v, expired, queueFull)
	}},
	// concepts.md: a full queue drops a message for this one subscriber.
	{"queue-full", rules(lost), func(m *model, v *violation) bool {
		return m.receiverMayOverflow(v) && m.spend(v, queueFull, bufferFull)
	}},
	// concepts.md: without room, newer messages displace the oldest of a queue above its floor.
	{"displaced", rules(lost), func(m *model, v *violation) bool {
		return m.receiverMayDisplace(v) && m.spend(v, queueFull)
	}},
	// queues.md: the full queue of a tenant misses what others publish.
	{"tenant-queue-full", rules(lost), func(m *model, v *violation) bool {
		o, p := v.object, v.publication
		return o != nil && o.MaxMessages > 0 && o.Space.IsTenant() &&
			(p.route != direct || p.publisher().Space != o.Space) && m.mayBeFull(o, p) &&
			m.spend(v, queueDrops)
	}},
	// queues.md: a job is gone once it is sent at QoS 0, but a short look takes few.
	{"unconfirmed-job", rules(lost), func(m *model, v *violation) bool {
		return v.object != nil && m.mayLoseToGlance(v) && m.spend(v, unconfirmed)
	}},
	// The retained messages for a subscription at QoS 1 or 2 go through the same queue.
	{"queue-full-of-retained", rules(missingRetained), func(m *model, v *violation) bool {
		sub := v.subscription
		mayBeFull := m.setup.MaxQueued > 0 || sub.requested <= m.roomShortUntil(sub.session)
		return sub.qosOf(v.publication) > 0 && mayBeFull &&
			len(sub.session.deliveries) >= m.sessionFloor() &&
			(m.wasSuperseded(v) || m.spend(v, queueFull))
	}},
}

// receiverMayOverflow reports whether the queue of a session that lacks a message may have been
// full.
func (m *model) receiverMayOverflow(v *violation) bool {
	return slices.ContainsFunc(v.receivers(), func(sub *subscription) bool {
		return !m.makesRoom(sub, v.publication) &&
			m.mayOverflow(sub, v.publication, func(other *publication) bool {
				return !m.isUnpaced(sub.session, v.publication) || other.came(byDelay) == nil
			})
	})
}

// receiverMayDisplace reports whether newer messages may have displaced one that a session lacks.
func (m *model) receiverMayDisplace(v *violation) bool {
	return slices.ContainsFunc(v.receivers(),
		func(sub *subscription) bool { return m.mayBeDisplaced(sub.session, v.publication) })
}

func (m *model) receiverMayDrop(v *violation) bool {
	return m.receiverMayOverflow(v) || m.receiverMayDisplace(v)
}

// makesRoom reports whether a publication is a will whose subscriber was connected when it was
// routed. It then waits beyond the limit of the queue, unless that drops its oldest messages.
func (m *model) makesRoom(sub *subscription, p *publication) bool {
	if !p.message.IsWill || p.route != direct || sub.qosOf(p) == 0 || m.setup.DropOldest {
		return false
	}
	s := sub.session
	return !s.client.Space.IsTenant() && m.calmFor(s.client, p.earliest, p.latest) &&
		slices.ContainsFunc(s.connections, func(conn *history.Connection) bool {
			return conn.Answered <= p.earliest && p.latest < m.aliveUntil(conn)
		})
}

// wasSuperseded reports whether a newer message was routed to a subscription before the retained
// one that it lacks. The older one is then left out, and only the drop of the newer one counts.
func (a *audience) wasSuperseded(v *violation) bool {
	return slices.ContainsFunc(a.byTopic[v.publication.place], func(p *publication) bool {
		return p != v.publication && p.retain && v.subscription.requested <= p.latest &&
			p.earliest <= v.at
	})
}

// backlogTime returns how long a session may need for the messages that are before a publication.
func (a *audience) backlogTime(s *session, p *publication) time.Duration {
	const defaultWindow, tripsPerMessage = 20, 8
	window := min(cmp.Or(a.setup.MaxInflight, defaultWindow),
		cmp.Or(s.client.ReceiveMaximum, defaultWindow))
	rounds := a.longestQueue(s, p, a.setup.DropOldest, anyPublication) / window
	return time.Duration(rounds*tripsPerMessage) * time.Duration(a.setup.Latency)
}

// mayLoseToGlance reports whether the workers at QoS 0 may have taken one more job of a queue.
func (m *model) mayLoseToGlance(v *violation) bool {
	const jobsPerGlance = 20
	glances := 0
	for _, sub := range m.workersOf(v.object) {
		if sub.request.QoS == 0 {
			glances += len(sub.session.connections)
		}
	}
	c := counter{v.site, "glances at " + v.object.Name}
	m.spent[c]++
	return m.spent[c] <= float64(jobsPerGlance*glances)
}

// droppedBy returns when a session must have dropped the message of a violation. Unless a queue
// drops its oldest message, or the message expires, that happens when the message is routed.
func (m *model) droppedBy(v *violation) time.Duration {
	p := v.publication
	if v.rule != lost || m.dropsOldest() || p.message.Expiry > 0 || v.group != nil {
		return v.at
	}
	return p.latest
}

// receivers returns the subscriptions that should have got a lost message from a session's queue.
func (v *violation) receivers() []*subscription {
	if v.subscription != nil && v.subscription.source == live {
		return []*subscription{v.subscription}
	}
	return v.group
}

// isUnpaced reports whether the broker itself has released a message to a session that keeps up. It
// has no excuse then if the messages that it has released with it fill the queue. A cluster
// does not ask other nodes before the first batch of a burst, and a tiny queue is often too full
// for that batch.
func (m *model) isUnpaced(s *session, p *publication) bool {
	if m.setup.IsCluster(p.site) && m.sessionFloor() < pace.MaxBatch {
		return false
	}
	return p.route == byDelay && m.keepsUp(s, p.earliest-moment, p.latest)
}
