package check

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// knownFaults has the faults of the server that are not mended yet, so that a campaign can go on
// past them. Each predicate is as narrow as a client can tell, and has a plan with its name in
// testdata/simulation. Who mends a fault removes its predicate, and keeps its plan.
var knownFaults = slices.Concat(knownInClusters, knownInFeatures, knownElsewhere)

var knownInClusters = []predicate{
	// A node with a wrong clock lets sessions and messages expire early.
	{"wrong-clock-expires", rules(lostSession, lost), func(m *model, v *violation) bool {
		hasExpiry := v.rule == lostSession && v.connection.Client.Expiry > 0 ||
			v.rule == lost && v.publication.message.Expiry > 0
		return hasExpiry && m.hasWrongClock(v.at)
	}},
	// A new queue, stream or flow misses what is acknowledged before it is stored and all nodes
	// know of it. Only the request that creates a flow waits for that, and only for a while.
	{"new-queue-misses-jobs", rules(lost, wrongResult), func(m *model, v *violation) bool {
		return v.meets(func(o *history.Object, p *publication) bool {
			mayLag := o.InFile || o.Kind != plan.Flow && m.setup.IsCluster(o.Site) ||
				!m.calm(o.Site, o.Requested, o.Created)
			created := o.Created
			for _, absence := range o.Absences {
				if absence.To <= p.earliest {
					created = max(created, absence.To)
				}
			}
			return mayLag && p.earliest < m.calmAfter(o.Site, created+moment)
		})
	}},
	// A retained message that a new owner finds in its publisher's session replaces a newer one.
	{"inherited-retained-wins", rules(staleRetained), func(m *model, v *violation) bool {
		old := v.publication.message
		return m.setup.IsCluster(v.site) && old.Connection.Persistent && !old.IsWill &&
			!m.calm(v.site, old.Sent, old.LastSent+moment)
	}},
	// An old connection that follows its session to another node evicts the client's newer one.
	{"moving-connection-evicts", rules(evicted), func(m *model, v *violation) bool {
		conn := v.connection
		return m.setup.IsCluster(v.site) && !m.calm(v.site, -never, v.at) &&
			slices.ContainsFunc(conn.Client.Connections, func(old *history.Connection) bool {
				return following(old) == conn && old.Accepted() && old.Persistent &&
					conn.Sent < old.Ended+while
			})
	}},
	// A will is published after its client has connected again, when a wait for it has run out.
	{"stale-will", rules(outOfOrder, staleRetained), func(m *model, v *violation) bool {
		will := v.publication.message
		return m.setup.IsCluster(v.site) && will.IsWill && !m.wasOvertaken(will.Connection) &&
			!m.calm(v.site, m.aliveUntil(will.Connection), successorAnswered(will.Connection))
	}},
	// A node gives up on a message that has waited for too long, and still delivers later ones of
	// the same connection. They overtake the copy that the publisher sends again.
	{"timeout-breaks-order", rules(outOfOrder), func(m *model, v *violation) bool {
		old := v.publication.message
		return m.setup.IsCluster(v.site) && old.Sends > 1 &&
			old.Connection == v.other.message.Connection &&
			!m.calm(v.site, old.Sent, old.Connection.Left)
	}},
	// A node that has just started holds a message until it knows all shards. But it has then
	// already decided that no shared subscription wants the message.
	{"new-node-misses-groups", rules(lost), func(m *model, v *violation) bool {
		p := v.publication
		wasHeld := p.route == direct && p.message.Answered > p.earliest+moment
		return v.group != nil && m.setup.IsCluster(v.site) && wasHeld &&
			m.had(p.earliest, p.earliest, processEnds...)
	}},
	// No Local holds back a client's own delayed message if another node publishes that.
	{"no-local-holds-delayed", rules(lost), func(m *model, v *violation) bool {
		sub, p := v.subscription, v.publication
		return sub != nil && sub.request.NoLocal && m.setup.IsCluster(v.site) &&
			p.route == byDelay && p.publisher() == sub.session.client
	}},
	// Each SUBACK waits for a slow node, and the status does not name that node.
	{"slow-node-is-healthy", rules(greenWhileBroken), func(m *model, v *violation) bool {
		return m.setup.IsCluster(v.site) && m.lasted(v.since, v.at, slowLinks...)
	}},
	// A node takes another one for lost, and removes it, if only its own link to that one is bad.
	{"slow-node-is-removed", rules(history.WrongOperation), func(m *model, v *violation) bool {
		badLinks := slices.Concat(slowLinks, []plan.Action{plan.CutLink, plan.CutOneWay})
		return m.lasted(v.at-while, v.at, badLinks...)
	}},
	// A copy of a node's disk takes the node's place. The others look for the node at the address
	// of the copy from then on, and the node itself may never start again.
	{
		"clone-takes-place", rules(history.Crash, history.RedAfterHeal),
		func(m *model, v *violation) bool {
			return m.hadEver(v.at, plan.ClonedDisk) &&
				(strings.Contains(v.text, "as in an older copy") ||
					strings.Contains(v.text, "is not responding"))
		},
	},
}

var knownInFeatures = []predicate{
	// A bridge acknowledges the jobs of a remote queue, and throws them away.
	{"bridge-empties-queue", rules(lost), func(m *model, v *violation) bool {
		return v.object != nil && v.object.Kind == plan.Queue && m.isBridged(v.object)
	}},
	// A bridge without a connection drops messages at QoS 0, and does not count them.
	{"bridge-drops-uncounted", rules(uncounted), func(_ *model, v *violation) bool {
		return v.publication.route == byBridge && v.publication.qos == 0
	}},
	// A retained message that a bridge gets again when it connects enters streams, queues and flows
	// a second time.
	{"replay-is-news", rules(duplicate), func(_ *model, v *violation) bool { return v.isReplay() }},
	// A reader that repeats its SUBSCRIBE with the same stream-offset loses its position.
	{"reader-loses-position", rules(lost), func(_ *model, v *violation) bool {
		sub := v.subscription
		return sub != nil && sub.request.Offset == "latest" && sub.repeats > 0
	}},
	// $s/ reads the first stream by name, even if that is a history and another one has more.
	{"history-hides-stream", rules(lost), func(m *model, v *violation) bool {
		sub := v.subscription
		return sub != nil && strings.HasPrefix(sub.request.Filter, "$s/") &&
			slices.ContainsFunc(m.Objects, func(o *history.Object) bool {
				return o.Keep > 0 && o.Site == v.site &&
					matches(o.Space, o.Filter, v.publication.topic)
			})
	}},
	// A worker that has subscribed before the first queue existed never gets a job.
	{"early-worker-idles", rules(history.Unfinished), func(m *model, v *violation) bool {
		return v.complaint.Subject == "idle worker" && slices.ContainsFunc(m.workersOf(v.object),
			func(sub *subscription) bool {
				return sub.session.client == v.complaint.Client && m.precedesQueues(sub)
			})
	}},
	// A worker at QoS 0 that wants to see one job removes hundreds.
	{"glance-destroys-jobs", rules(lost), func(m *model, v *violation) bool {
		return v.object != nil &&
			slices.ContainsFunc(m.workersOf(v.object), func(sub *subscription) bool {
				return sub.request.QoS == 0 && v.publication.earliest <= m.endOf(sub.session)
			})
	}},
	// The jobs that a worker has beside a bad one become dead letters with it.
	{"bad-job-buries-good-ones", rules(falseDeadLetter), func(m *model, v *violation) bool {
		return m.workersLost(v, func(e history.Ending) bool { return e == history.Crashed }) > 0
	}},
	// Delayed messages that fall due together overflow a subscriber that keeps up.
	{"delayed-messages-overflow", rules(lost), func(m *model, v *violation) bool {
		return v.publication.route == byDelay && slices.ContainsFunc(v.receivers(),
			func(sub *subscription) bool {
				return m.mayOverflow(sub.session, v.publication, anyPublication)
			})
	}},
	// A tenant's full queue refuses a client of the host.
	{"tenant-queue-refuses-host", rules(falseRefusal), func(_ *model, v *violation) bool {
		return v.object != nil && v.object.Space.IsTenant() &&
			v.publication.publisher().Space == plan.Host
	}},
	// An empty flow file deletes the messages of its streams, queues and flows.
	{"empty-file-deletes", rules(lost), func(m *model, v *violation) bool {
		return v.meets(func(o *history.Object, p *publication) bool {
			return slices.ContainsFunc(o.Absences, func(a history.Period) bool {
				return p.earliest < a.From
			})
		})
	}},
	// A restart, or a change of the flow file, begins each period of silence anew.
	{"silence-begins-anew", rules(missedSilence), func(m *model, v *violation) bool {
		return m.had(v.since+history.Recovery, v.at, restarts...)
	}},
}

var knownElsewhere = []predicate{
	// A single broker whose disk hangs says that it is healthy.
	{"hung-disk-is-healthy", rules(greenWhileBroken), func(m *model, v *violation) bool {
		return !m.setup.IsCluster(v.site) && m.lasted(v.since, v.at, plan.DiskHangs, plan.DiskSlow)
	}},
	// A server that has stood still, or was starting, handles the CONNECTs that have waited in any
	// order. One whose client has long closed its socket then evicts the client's newer connection,
	// discards its session, or publishes its will.
	{
		"dead-connect-wins",
		rules(evicted, lostSession, staleSession, outOfOrder, staleRetained, lost),
		func(m *model, v *violation) bool {
			if v.rule == lost {
				return slices.ContainsFunc(v.receivers(), m.mayBeDiscardedLate)
			}
			if p := v.publication; p != nil {
				return p.message.IsWill && m.wasOvertaken(p.message.Connection)
			}
			return slices.ContainsFunc(v.connection.Client.Connections,
				func(old *history.Connection) bool {
					return old.Sent < v.connection.Sent && m.wasOvertaken(old) &&
						v.connection.Sent <= m.calmAfter(v.site, old.Sent)
				})
		},
	},
}

// meets reports whether a condition holds for one of the streams, queues and flows that the
// violation's message has passed through, and for the publication that this one was to take.
func (v *violation) meets(holds func(*history.Object, *publication) bool) bool {
	o := v.object
	if o == nil && v.subscription != nil {
		o = v.subscription.object
	}
	if o != nil && v.publication != nil && holds(o, v.publication) {
		return true
	}
	for p := v.publication; p != nil; p = p.parent {
		if p.flow != nil && holds(p.flow, p.parent) {
			return true
		}
	}
	return false
}

// mayBeDiscardedLate reports whether a CONNECT with Clean Start that was long given up may have
// evicted the connection that has begun a subscription's session.
func (tl *timeline) mayBeDiscardedLate(sub *subscription) bool {
	first := sub.session.connections[0]
	return first.Reason == mqtt.SessionTakenOver && first.Ending == history.Dropped &&
		slices.ContainsFunc(first.Client.Connections, func(old *history.Connection) bool {
			return old.CleanStart && old.Sent < first.Sent && tl.wasOvertaken(old)
		})
}

// isReplay reports whether a stream, a queue or a flow has got a retained message again that had
// crossed the bridge at QoS 2.
func (v *violation) isReplay() bool {
	p := v.publication
	return v.object != nil && p.route == byBridge && p.retain && p.qos == 2
}

// precedesQueues reports whether a worker may have subscribed while its site had no queue.
func (m *model) precedesQueues(sub *subscription) bool {
	return sub.requested <= sub.object.Created || len(sub.object.Absences) > 0
}
