package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// valueExceptions has the reasons for which the two ends of a bridge may retain different values.
var valueExceptions = []predicate{
	// bridges.md: a site does not learn of a clearing at QoS 0 that it has missed, or that has
	// passed the value in the remote queue.
	{"clearing-missed", rules(differentValues), func(m *model, v *violation) bool {
		t := v.shared
		return t.values[remote] == "" && m.mayHaveCrossed(t, remote, func(c *publication) bool {
			return c.qos == 0 && (!c.certain || m.mayPassLocalValue(t, c))
		})
	}},
	// concepts.md: the queue of the bridge's session at the remote broker drops a value, and also
	// its replay.
	{"value-dropped-for-site", rules(differentValues), func(m *model, v *violation) bool {
		hub := m.Sites[remote]
		return m.mayHaveCrossed(v.shared, remote, func(crossed *publication) bool {
			isCounted := hub.Counters[queueFull]+hub.Counters[bufferFull] > 0 ||
				hub.WasUnwatched(crossed.earliest, never)
			return isCounted && m.bridgeMayDrop(crossed)
		})
	}},
	// ADR 175: two changes that cross on a live link may change places, if the remote one waits
	// in a backlog, or if they cross within a moment and the local one has QoS 0.
	{"changes-cross", rules(differentValues, undoneChange), func(m *model, v *violation) bool {
		t := v.shared
		isTwoWay := t.line.Direction == "both"
		return isTwoWay && m.mayHaveCrossed(t, local, func(ours *publication) bool {
			outage, _ := m.outageAround(ours.parent)
			return !outage.endsConnection && m.mayHaveWaitedFor(t, ours)
		})
	}},
	// concepts.md: a message that is not acknowledged may reach its receivers, and then be lost in
	// a crash.
	{"value-lost-in-crash", rules(differentValues), func(m *model, v *violation) bool {
		t := v.shared
		return slices.ContainsFunc(slices.Concat(t.changes[:]...), func(p *publication) bool {
			return valueOf(p) == t.values[1-p.site] && t.line.Leaves(p.site) && !m.isDurable(p) &&
				m.had(p.earliest, m.calmAfter(p.site, p.earliest+lazySync), processEnds...)
		})
	}},
	// concepts.md: so may a change that has crossed the bridge. The value that it had replaced is
	// then the site's again, and news for the remote broker.
	{"value-restored-by-crash", rules(duplicate), func(m *model, v *violation) bool {
		crossed := v.publication
		if crossed.route != byBridge || crossed.site != remote || !crossed.retain {
			return false
		}
		value := crossed.parent
		return slices.ContainsFunc(m.changesAt(value.place), func(p *publication) bool {
			return p != value && p.earliest >= value.earliest && p.earliest <= v.at &&
				!m.isDurable(p) && m.had(p.earliest, p.earliest+lazySync, processEnds...)
		})
	}},
	// ADR 175: a message that a cluster has not acknowledged may have reached only some shards.
	{"value-not-acknowledged", rules(differentValues), func(m *model, v *violation) bool {
		t := v.shared
		return slices.ContainsFunc(slices.Concat(t.changes[:]...), func(p *publication) bool {
			return m.setup.IsCluster(p.site) && p.qos > 0 && !p.message.Acknowledged() &&
				slices.Contains(t.values[:], valueOf(p)) &&
				!m.calm(p.site, p.earliest, p.earliest+moment)
		})
	}},
	// ADR 175: a remote broker may lose a value at QoS 0 that it has not synced. A Unio syncs it
	// in time for a bridge with MQTT 5.0, unless its disk is slow.
	{"value-lost-at-remote", rules(differentValues), func(m *model, v *violation) bool {
		t := v.shared
		return slices.ContainsFunc(m.sourcesOf(t.changes[local], t.values[local]),
			func(p *publication) bool {
				crossed := m.crossingOf(p)
				return crossed != nil && crossed.qos == 0 && m.mayBeLostAtRemote(crossed)
			})
	}},
	// resources.md: with a full disk, a broker passes on a message at QoS 0 and does not retain it.
	{"value-not-stored", rules(differentValues), func(m *model, v *violation) bool {
		t := v.shared
		return slices.ContainsFunc(slices.Concat(t.changes[:]...), func(p *publication) bool {
			crossed := m.crossingOf(p)
			return crossed != nil && crossed.qos == 0 && slices.Contains(t.values[:], valueOf(p)) &&
				m.couldNotStore(p.earliest, m.crossedBy(crossed))
		})
	}},
}

// mayHaveCrossed reports whether a condition holds for the crossing of a site's change that may
// have given the remote broker its last value.
func (m *model) mayHaveCrossed(t *sharedTopic, site int, holds func(*publication) bool) bool {
	return slices.ContainsFunc(m.sourcesOf(t.changes[site], t.values[remote]),
		func(p *publication) bool {
			crossed := m.crossingOf(p)
			return crossed != nil && holds(crossed)
		})
}

// mayPassLocalValue reports whether the value that the local site has in the end may have waited in
// the remote queue when a newer change has crossed.
func (m *model) mayPassLocalValue(t *sharedTopic, newer *publication) bool {
	return slices.ContainsFunc(t.changes[remote], func(p *publication) bool {
		older := m.crossingOf(p)
		return valueOf(p) == t.values[local] && older.qos > 0 &&
			older.earliest <= newer.earliest && newer.earliest <= m.crossedBy(older)
	})
}

// mayHaveWaitedFor reports whether the value that the local site has in the end is a remote change,
// which may have been on its way when a local one crossed.
func (m *model) mayHaveWaitedFor(t *sharedTopic, ours *publication) bool {
	return slices.ContainsFunc(t.changes[remote], func(p *publication) bool {
		theirs := m.crossingOf(p)
		return valueOf(p) == t.values[local] && ours.earliest <= m.crossedBy(theirs) &&
			theirs.earliest <= m.crossedBy(ours) &&
			(m.mayWaitInBacklog(theirs) || ours.qos == 0 && m.mayCrossClosely(ours, theirs))
	})
}

// mayCrossClosely reports whether a local change may have reached the remote broker while that was
// storing one of its own, or whether the remote one may have come as soon as a reaction would.
func (m *model) mayCrossClosely(ours, theirs *publication) bool {
	const instant = 150 * time.Millisecond
	if m.had(theirs.earliest, max(ours.earliest, theirs.earliest), standstills...) {
		return true
	}
	if outage, isInside := m.outageAround(ours.parent); isInside {
		return max(ours.earliest, theirs.earliest) > outage.To-instant
	}
	return theirs.earliest < m.readBy(ours.parent)+instant
}

// mayWaitInBacklog reports whether the window of the remote broker may have been full when it was
// to send a message to the bridge.
func (m *model) mayWaitInBacklog(crossed *publication) bool {
	const defaultWindow = 20
	room := cmp.Or(m.setup.MaxInflight, defaultWindow)
	for _, other := range m.publications {
		if other.route == byBridge && other.site == local && other != crossed && other.qos > 0 &&
			other.earliest <= m.readBy(crossed.parent) &&
			m.afterCalm(m.readBy(other.parent), moment) >= crossed.earliest {
			room--
		}
	}
	return crossed.qos > 0 && room <= 0
}

// mayBeLostAtRemote reports whether the remote broker may have crashed without a sync of a value,
// after the bridge has stopped to wait for that.
func (m *model) mayBeLostAtRemote(crossed *publication) bool {
	until := m.crossedBy(crossed) + lazySync
	isLate := m.had(crossed.earliest, until, plan.DiskHangs, plan.DiskSlow, plan.DiskFails)
	mayRelyOnSync := !m.setup.BridgeV5 && crossed.line.Direction == "both"
	return slices.ContainsFunc(m.disturbances(remote, crossed.earliest, until),
		func(d *history.Disturbance) bool {
			return isLate && slices.Contains(processEnds, d.Do) ||
				mayRelyOnSync && d.Do == plan.PowerCut && d.From > crossed.earliest+2*moment
		})
}
