package check

import (
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

func rules(all ...history.Rule) []history.Rule { return all }

// exceptions has what the manual allows, and a user would not call a fault. Each comment names the
// page. The losses that a server counts are in drops.go.
var exceptions = []predicate{
	// streams.md: in a cluster, a definition of a file is in force once its owner has opened it.
	{"file-not-open-yet", rules(lost, wrongResult), func(m *model, v *violation) bool {
		return v.meets(func(o *history.Object, p *publication) bool {
			loaded := o.Created
			for _, absence := range o.Absences {
				if absence.To <= p.earliest {
					loaded = max(loaded, absence.To)
				}
			}
			return o.InFile && m.setup.IsCluster(o.Site) &&
				p.earliest < m.calmAfter(o.Site, loaded+moment)
		})
	}},
	// cluster.md: deadlines follow the clocks of most nodes, also if these are wrong.
	{
		"most-clocks-wrong", rules(lost, lostSession, history.Unfinished),
		func(m *model, v *violation) bool {
			return hasDeadline(v) && m.setup.IsCluster(v.site) &&
				m.nodesHit(-never, v.at, clockFaults...) > 1
		},
	},
	// unio.conf.md: if the clock is behind the stored dates at a start, these apply as soon as it
	// is set, also if it is then too far ahead. A session ends so, and comes back if the disk could
	// not store its end.
	{"clock-behind-at-start", rules(lost), func(m *model, v *violation) bool {
		if v.subscription == nil || m.setup.IsCluster(v.site) {
			return false
		}
		c := v.subscription.session.client
		return c.Expiry > 0 && m.jumpsFromBehind(c, v.publication.earliest)
	}},

	// MQTT: CONNECTs that have no answer yet have no order. A starting broker reads all at once.
	{"connects-read-together", rules(evicted), func(m *model, v *violation) bool {
		conn := v.connection
		return m.had(conn.Sent, conn.Sent, processEnds...) && waitedBesideAnother(conn)
	}},
	// MQTT: a publisher at QoS 1 sends a message again. bridges.md: so does a bridge.
	{"sent-again", rules(duplicate, outOfOrder), func(m *model, v *violation) bool {
		if v.rule == outOfOrder {
			// The first copy of the older message may have missed the receiver.
			old, sub := v.publication, v.subscription
			// A history may have trimmed it.
			isFirstDue := m.arrivesAtFirstTry(old) && sub != nil && sub.covers(old) &&
				sub.source != fromHistory &&
				sub.qosOf(old) > 0 && old.message.Expiry == 0 &&
				!m.mayDrop(sub, old)
			return !isFirstDue && (old.repeatable || old.route != direct && v.other.repeatable)
		}
		return v.publication.repeatable && !v.isReplay()
	}},
	// concepts.md: a crash may undo the drop of a displaced message. It then comes before the
	// repeats of those at QoS 1 that have passed it.
	{"displaced-before-crash", rules(outOfOrder), func(m *model, v *violation) bool {
		old, sub := v.publication, v.subscription
		if sub == nil || sub.qosOf(v.other) != 1 || !m.mayBeDisplaced(sub.session, old) {
			return false
		}
		return slices.ContainsFunc(sub.session.deliveries, func(d *history.Delivery) bool {
			return d.ID == v.other.message.ID && d.Connection != v.delivery.Connection &&
				d.At <= v.at && m.had(d.At-moment, d.At+lazySync, processEnds...)
		})
	}},
	// concepts.md: what goes to a clean session, or at QoS 0, is not recorded. After a crash, the
	// publisher or the feature that has published it does so again.
	{"sent-before-crash", rules(duplicate), func(m *model, v *violation) bool {
		p := v.publication
		if o := v.object; o != nil && o.Mode == plan.Webhook && !o.StoreQoS0 && p.qos == 0 {
			return p.route == byDelay && m.mayEndBeforeSync(v.site, p.earliest, v.earlier.At)
		}
		return isUnstored(v.earlier) && v.earlier.Connection != v.delivery.Connection &&
			(p.message.Sends > 1 || p.route != direct || p.message.IsWill) &&
			m.had(v.earlier.At, v.at, processEnds...)
	}},
	// concepts.md: a feature does the same after a failover, while the subscriber stays connected.
	{"published-again-after-failover", rules(duplicate), func(m *model, v *violation) bool {
		first := v.earlier
		return isUnstored(first) && v.publication.route != direct && m.beganInCluster(v) &&
			!m.calm(v.site, first.At, first.At)
	}},
	// MQTT: at QoS 1 the broker sends a message again unless it has stored the acknowledgement.
	{"at-least-once", rules(duplicate), func(m *model, v *violation) bool {
		first := v.earlier
		if first.Connection == nil || first.QoS != 1 && v.object == nil {
			return false
		}
		isUnconfirmed := first.Acked > first.Connection.Left-moment &&
			first.Connection != v.delivery.Connection
		// A worker with a persistent session gets again what has also gone on to the next one.
		isResumed := v.object != nil &&
			(waitedInSession(first, v.publication) || waitedInSession(v.delivery, v.publication))
		// A single broker stores an acknowledgement soon, and syncs it later. A cluster may route
		// the message again.
		storedBy := v.at
		if !m.setup.IsCluster(v.site) {
			storedBy = min(storedBy, first.Acked+3*moment)
		}
		isUnsynced := m.had(first.Acked, min(v.at, first.Acked+lazySync+moment), plan.PowerCut) &&
			first.Connection != v.delivery.Connection
		return isUnconfirmed || isResumed || isUnsynced ||
			!m.calmFor(first.Connection.Client, v.publication.earliest, storedBy)
	}},
	// queues.md: a job that a worker has got, and not acknowledged, becomes a dead letter in the
	// end.
	{"attempts-used-up", rules(falseDeadLetter), func(m *model, v *violation) bool {
		const maxAttempts = 10
		return v.object.Kind == plan.Queue && m.workersLost(v, func(e history.Ending) bool {
			return e != history.Crashed
		}) >= maxAttempts
	}},
	// streams-mqtt.md and queues.md: a client is disconnected when its stream or queue is deleted.
	{"object-deleted", rules(notServed, duplicate, outOfOrder), func(m *model, v *violation) bool {
		return v.connection != nil && m.readsRemovedObject(v)
	}},
	// bridges.md: a replay counts as news if a second fault interrupts or delays the answers. A
	// queue that is full blocks the bridge, and is such a fault.
	{"replay-in-doubt", rules(duplicate), func(m *model, v *violation) bool {
		at := v.publication.earliest
		return v.isReplay() && (v.object.MaxMessages > 0 || m.hadFaultsTogether(at))
	}},
	// bridges.md: a replay is news if it differs from the local retained message.
	{"replay-of-other-value", rules(duplicate), func(m *model, v *violation) bool {
		p := v.publication
		return v.isReplay() && slices.ContainsFunc(m.byTopic[p.place], func(own *publication) bool {
			return own.retain && own.route != byBridge && own.latest >= p.earliest
		})
	}},
	// bridges.md: a bridge is blocked if the remote broker refuses its subscription to a queue.
	{"bridged-queue-deleted", rules(history.RedAfterHeal), func(m *model, v *violation) bool {
		return v.complaint.Subject == "bridge" &&
			slices.ContainsFunc(m.Objects, func(o *history.Object) bool {
				return m.isBridged(o) && o.Deleted <= v.at
			})
	}},
	// queues.md: before MQTT 5.0, a message that a full queue refuses gets no acknowledgement. The
	// broker closes the connection once there is room.
	{"refused-silently", rules(notServed, outOfOrder), func(m *model, v *violation) bool {
		if v.rule == outOfOrder {
			return v.publication.message.Sends > 1 && m.mayBeRefusedSilently(v.publication.message)
		}
		conn := v.connection
		return slices.ContainsFunc(conn.Client.Messages, func(message *history.Message) bool {
			return message.Sent <= conn.Left && message.Answered > conn.Sent &&
				m.mayBeRefusedSilently(message)
		})
	}},
	// resources.md: a client that has missed the refusal of a message sends it again, after newer
	// ones that were accepted.
	{"refusal-missed", rules(outOfOrder), func(m *model, v *violation) bool {
		old := v.publication
		sent := old.message.Sent
		mayBeRefused := old.publisher().Space == plan.NoisyTenant ||
			m.couldNotStore(sent, sent) || m.wasPausedWhileRefusing(sent, sent)
		return old.message.Sends > 1 && mayBeRefused
	}},
	// queues.md: a message on which a worker has crashed waits up to 30 seconds for the next try.
	{"suspect-waits", rules(history.Unfinished), func(m *model, v *violation) bool {
		return v.complaint.Subject == "idle worker" && m.hadCrashedWorker(v.at-longestBackoff, v.at)
	}},
	// queues.md: the other nodes learn late that a queue has room again.
	{"queue-was-full", rules(falseRefusal), func(m *model, v *violation) bool {
		earlier := *v.publication
		earlier.earliest -= 2500 * time.Millisecond
		return m.beganInCluster(v) && m.hasTrueCause(&earlier)
	}},
	// cluster.md: a node that is lost, stalled or treated as failed can be removed.
	{"stalled-node-removed", rules(history.WrongOperation), func(m *model, v *violation) bool {
		outages := slices.Concat(standstills, fullDisks, []plan.Action{plan.Isolate})
		asked := v.at // The answer may come long after the node was found to be lost.
		for _, d := range m.Disturbances {
			if d.Do == plan.RemoveRunning && d.Node == v.complaint.Node && d.Overlaps(v.at, v.at) {
				asked = min(asked, d.From)
			}
		}
		return slices.ContainsFunc(m.Disturbances, func(d *history.Disturbance) bool {
			isTooSlow := d.Do == plan.SlowNode && 2*time.Duration(d.Amount) > time.Second
			return d.Node == v.complaint.Node && (slices.Contains(outages, d.Do) || isTooSlow) &&
				d.Do != plan.SlowHook && d.Overlaps(asked-while, v.at)
		})
	}},
	// cluster.md: a copy of a node that starts while the node is away is that node at a new
	// address.
	{
		"copy-replaces-absent-node", rules(history.Crash, history.RedAfterHeal),
		func(m *model, v *violation) bool {
			return m.wasClonedWhileAway(v.at) && (strings.Contains(v.text, "join --force") ||
				strings.Contains(v.text, "is not responding"))
		},
	},
	// flows-state.md: a message that arrives while a mode is added or removed may take both ways,
	// and overtake those that wait in the stage.
	{"mode-changes", rules(duplicate, outOfOrder), func(m *model, v *violation) bool {
		return v.object != nil && v.object.Toggles && m.cameDuringEdit(v)
	}},
	// flows-state.md: the state of a key has at most 4 KiB.
	{"state-too-large", rules(falseDeadLetter), func(_ *model, v *violation) bool {
		return v.object.Toggles && len(v.publication.message.Payload) > 4<<10
	}},
	// flows-state.md: the effect of a message at QoS 0 is stored within a second. flows.md: without
	// store_qos0, its result keeps no order with the others.
	{"changes-at-qos-0", rules(wrongResult), func(m *model, v *violation) bool {
		o := v.object
		return o.Mode == plan.Changes && v.at < m.Settled && m.hasQoS0(v) &&
			(!o.StoreQoS0 || m.had(v.since, v.at, processEnds...))
	}},

	// cluster-reference.md, exception 1: unacknowledged messages from a node that was paused or cut
	// off may be late. The checks ask for no order between the connections of a client at QoS 0.
	{"cluster-1-order", rules(outOfOrder), func(m *model, v *violation) bool {
		old := v.publication.message
		return m.setup.IsCluster(v.publication.publisher().Site) && !old.IsWill &&
			!old.Acknowledged() && (m.had(old.Sent, old.Sent+moment, plan.Pause) ||
			v.other.message.Sends > old.Sends &&
				m.had(old.Sent, old.Sent+moment, plan.Isolate, plan.CutLink, plan.CutOneWay))
	}},
	// Exception 1 also covers two CONNECTs that arrive at different nodes at nearly the same time.
	// The will of the earlier one may then follow the messages of the later one.
	{"cluster-1-connects", rules(evicted, outOfOrder), func(m *model, v *violation) bool {
		if v.rule == evicted {
			return m.beganInCluster(v) && isSimultaneous(v.connection)
		}
		will, later := v.publication.message, v.other.message.Connection
		return will.IsWill && m.setup.IsCluster(v.publication.publisher().Site) &&
			!will.Connection.Accepted() && later != nil && isSimultaneous(later)
	}},
	// cluster-reference.md: a node that has started during a partition numbers CONNECTs by its own
	// clock, and so do the first nodes after all have restarted. Where that is ahead, an older
	// CONNECT counts as the later one, and where it is behind, a newer one as the earlier one.
	{"clock-of-lone-node", rules(evicted), func(m *model, v *violation) bool {
		return m.beganInCluster(v) &&
			(m.followsWronglyDated(v.connection) || m.isDatedTooEarly(v.connection))
	}},
	// Exception 2: a persistent session at QoS 0 misses messages while it moves, and may get one
	// twice after a failover. Sessions move back soon after a disturbance.
	{"cluster-2-qos-0", rules(lost, duplicate, outOfOrder), func(m *model, v *violation) bool {
		sub := v.subscription
		p := v.publication
		if sub == nil || !sub.session.client.Persistent || sub.qosOf(p) > 0 ||
			!m.beganInCluster(v) {
			return false
		}
		if v.rule == lost {
			return m.mayHaveMoved(sub.session, p.earliest)
		}
		return !m.calm(v.site, p.earliest-lateMoves, v.at)
	}},
	// Exception 3: a message at QoS 2 may arrive a second time during a failover.
	{"cluster-3-shared", rules(duplicate), func(m *model, v *violation) bool {
		isShared := v.group != nil || m.mayHaveInherited(v) || wasJoining(v)
		return isShared && m.beganInCluster(v) &&
			!m.calm(v.site, v.publication.earliest, v.at)
	}},
	// Exception 4: a clean start that cannot reach the owner of a persistent session keeps that.
	{
		"cluster-4-clean-start", rules(staleSession, unexpected, lost),
		func(m *model, v *violation) bool {
			conn, sub := v.connection, v.subscription
			if v.rule == lost {
				if sub == nil || sub.source == live || v.publication.latest > sub.requested {
					return false
				}
				conn = sub.session.connections[0] // It keeps its position in a stream, too.
			}
			return conn != nil && m.beganInCluster(v) && m.hadUnheardCleanStart(conn)
		},
	},
}

// mayEndBeforeSync reports whether a server may have ended before it had synced a transaction that
// it began between two times.
func (tl *timeline) mayEndBeforeSync(site int, from, to time.Duration) bool {
	if tl.setup.IsCluster(site) || tl.had(from, to, diskFaults...) || tl.had(from, to, plan.Pause) {
		return tl.had(from, tl.calmAfter(site, to), processEnds...)
	}
	syncedBy := to + 50*time.Millisecond + 20*time.Duration(tl.setup.Preemption)
	return slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		return slices.Contains(processEnds, d.Do) && d.Overlaps(from, syncedBy)
	})
}

// readsRemovedObject reports whether the client of a violation has subscribed to a stream or a
// queue that was removed while the connection, or the message, was under way.
func (a *audience) readsRemovedObject(v *violation) bool {
	began := v.connection.Sent
	if v.publication != nil {
		began = min(began, v.publication.earliest)
	}
	// A session that was away hears of the deletion when it returns.
	for _, earlier := range slices.Backward(v.connection.Client.Connections) {
		if v.rule == notServed && earlier.Sent < began && earlier.Accepted() {
			began = earlier.Answered
			break
		}
	}
	isRemoved := func(sub *subscription) bool {
		o := sub.object
		return o != nil && (o.Deleted <= v.at && began <= a.calmAfter(o.Site, o.Deleted) ||
			slices.ContainsFunc(o.Absences, func(absence history.Period) bool {
				return absence.Overlaps(began-history.Recovery, v.at)
			}))
	}
	return slices.ContainsFunc(a.sessions, func(s *session) bool {
		return s.client == v.connection.Client && slices.ContainsFunc(s.subscriptions, isRemoved)
	})
}

// jumpsFromBehind reports whether a broker has started with a clock that was behind, and that has
// then jumped ahead by more than the expiry of an absent client's session, all before a time.
func (tl *timeline) jumpsFromBehind(c *history.Client, before time.Duration) bool {
	isBehindAtStart := func(jump *history.Disturbance) bool {
		return slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
			return d.Do == plan.SetClock && d.Amount < 0 && d.Overlaps(jump.From, jump.From) &&
				tl.had(d.From, jump.From, processEnds...)
		})
	}
	return slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		isConnected := slices.ContainsFunc(c.Connections, func(conn *history.Connection) bool {
			return conn.Answered <= d.From && d.From < tl.aliveUntil(conn)
		})
		return d.Do == plan.SetClock && d.From <= before && !isConnected &&
			time.Duration(d.Amount) > time.Duration(c.Expiry)*time.Second && isBehindAtStart(d)
	})
}

// hadFaultsTogether reports whether a fault has begun in the aftermath of another one, which has
// lasted beyond a time.
func (tl *timeline) hadFaultsTogether(after time.Duration) bool {
	return slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		return after <= aftermath(d).To && tl.faultsIn(d.From, d.From) > 1
	})
}

// cameDuringEdit reports whether a message of a violation was on its way while its flow was edited.
// An edit may take until the cluster is calm again.
func (tl *timeline) cameDuringEdit(v *violation) bool {
	return slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		if d.Do != plan.Edit || d.Object != v.object.Name || d.From > v.at {
			return false
		}
		return v.publication.earliest <= tl.calmAfter(v.object.Site, d.From)+while
	})
}

// wasJoining reports whether the receiver's shared subscription was not yet granted when a message
// was published.
func wasJoining(v *violation) bool {
	own := v.subscription
	return own != nil && own.source == shared && own.granted > v.publication.earliest
}

// mayHaveInherited reports whether another member of the receiver's shared subscription has left
// while a message was on its way. Its copy and the retry may then both go to the receiver.
func (a *audience) mayHaveInherited(v *violation) bool {
	own := v.subscription
	if own == nil || own.source != shared {
		return false
	}
	hasLeft := func(sub *subscription) bool {
		isOtherMember := sub.source == shared && sub.filter == own.filter &&
			sub.session != own.session
		return isOtherMember && sub.ending <= v.at && v.publication.earliest <= sub.ended
	}
	return slices.ContainsFunc(a.sessions, func(s *session) bool {
		return slices.ContainsFunc(s.subscriptions, hasLeft)
	})
}

// wasClonedWhileAway reports whether a copy of a node has started before a time, while no other
// node could reach the original.
func (tl *timeline) wasClonedWhileAway(before time.Duration) bool {
	absences := slices.Concat(processEnds, []plan.Action{plan.Pause, plan.Isolate, plan.SlowNode})
	for _, clone := range tl.Disturbances {
		isAway := func(d *history.Disturbance) bool {
			hitsNode := d.Node == clone.Node || slices.Contains(siteEnds, d.Do)
			return d != clone && hitsNode && slices.Contains(absences, d.Do) &&
				d.Overlaps(clone.From-moment, clone.From+5*time.Second)
		}
		isClone := clone.Do == plan.ClonedDisk && clone.From <= before
		if isClone && slices.ContainsFunc(tl.Disturbances, isAway) {
			return true
		}
	}
	return false
}

// hasDeadline reports whether a violation is about something that expires or falls due.
func hasDeadline(v *violation) bool {
	switch v.rule {
	case lostSession:
		return v.connection.Client.Expiry > 0
	case lost:
		return v.publication.message.Expiry > 0 || v.publication.came(byDelay) != nil
	default:
		return v.complaint.Subject == "unio_delayed_messages"
	}
}

// arrivesAtFirstTry reports whether the first copy of a publication cannot have been dropped or
// refused on its way. A bridge also sends old retained messages when it connects.
func (a *audience) arrivesAtFirstTry(p *publication) bool {
	if p.route == direct {
		m := p.message
		// With MQTT 5.0 later messages pass a refused one, and the refusal may not have arrived.
		return m.Sends == 1 || p.publisher().Version < 5 || !a.couldNotStore(m.Sent, m.LastSent)
	}
	return p.certain && !p.retain && !a.mayBeDroppedOnTheWay(p) && !a.hasSmallQueue() &&
		!a.couldNotStore(0, never)
}

// isUnstored reports whether a client has got a delivery that was in no stored session.
func isUnstored(d *history.Delivery) bool {
	return d.Connection != nil && (d.QoS == 0 || !d.Connection.Persistent)
}

// workersLost counts the connections of a queue's workers that have ended in some way while a job
// was in the queue.
func (m *model) workersLost(v *violation, counts func(history.Ending) bool) (n int) {
	for _, sub := range m.workersOf(v.object) {
		for _, conn := range sub.session.connections {
			if v.publication.earliest <= conn.Ended && conn.Left < m.Settled &&
				counts(conn.Ending) {
				n++
			}
		}
	}
	return n
}

// longestBackoff is how long a suspect message waits at most, with the time that the audit takes.
const longestBackoff = 35 * time.Second

// hadCrashedWorker reports whether a client has crashed on a message between two times.
func (m *model) hadCrashedWorker(from, to time.Duration) bool {
	hasCrashed := func(conn *history.Connection) bool {
		return conn.Ending == history.Crashed && from <= conn.Left && conn.Left <= to
	}
	return slices.ContainsFunc(m.Clients, func(c *history.Client) bool {
		return slices.ContainsFunc(c.Connections, hasCrashed)
	})
}

// mayBeRefusedSilently reports whether a full queue or disk may have refused a message before MQTT
// 5.0.
func (m *model) mayBeRefusedSilently(message *history.Message) bool {
	if message.Connection.Client.Version == 5 || message.QoS == 0 || message.IsWill {
		return false
	}
	return m.couldNotStore(message.Sent, message.LastSent) ||
		slices.ContainsFunc(m.byID[message.ID], func(p *publication) bool {
			return m.smallQueueFor(p) != nil
		})
}

// hasQoS0 reports whether the topic of a violation has had a message at QoS 0.
func (m *model) hasQoS0(v *violation) bool {
	return slices.ContainsFunc(m.byTopic[v.publication.place],
		func(p *publication) bool { return p.qos == 0 && p.earliest <= v.at })
}

// waitedInSession reports whether a delivery may come from the session's earlier connection. It has
// no DUP flag if that connection has ended between storing and sending it.
func waitedInSession(d *history.Delivery, p *publication) bool {
	c := d.Connection
	isResumed := c != nil && c.SessionPresent
	return d.Dup || isResumed && p.earliest < c.Answered && d.At < c.Answered+moment
}
