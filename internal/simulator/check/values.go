package check

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/topic"
)

// This file judges the retained values at the two ends of a bridge, once the link is calm:
//
//   - A topic that one side has changed last has that value on both sides.
//   - If both have changed a topic in one outage, both have the value of the bridge's side, and the
//     conflict is counted.
//   - If a client cannot tell which change was the last, both sides still have the same value.
//
// That the remote broker gives out each message once follows from mayBeSentAgain.

// The sites of a plan with a bridge.
const (
	local = iota
	remote
)

const (
	conflicts = "unio_bridge_conflicts_total"
	// confirmTime is how long a calm bridge may need to learn that a change has arrived.
	confirmTime = 6 * time.Second
)

// sharedTopic is a topic that a line of the bridge forwards. Its arrays have an item for each site.
type sharedTopic struct {
	line   plan.BridgeLine
	places [2]place
	// changes has the retained messages of the site's own clients.
	changes [2][]*publication
	// values has the id of the message that the site retains in the end, or "".
	values [2]string
}

// valueOf returns what a site retains after a change.
func valueOf(change *publication) string {
	if change.message.Clears {
		return ""
	}
	return change.message.ID
}

func (m *model) checkBridgedValues() {
	auditors := [...]*session{m.auditorOf(local), m.auditorOf(remote)}
	if slices.Contains(auditors[:], nil) {
		return
	}
	mayConflict := false
	for _, t := range m.sharedTopics() {
		for site, auditor := range auditors {
			for _, d := range auditor.deliveries {
				if d.Topic == t.places[site].topic {
					t.values[site] = d.ID
				}
			}
		}
		mayConflict = mayConflict ||
			t.line.Direction == "both" && len(t.changes[local]) > 0 && len(t.changes[remote]) > 0
		m.checkSharedTopic(t)
	}
	if counted := m.Sites[local].Counters[conflicts]; counted > 0 && !mayConflict {
		m.report(violation{rule: falseConflict, at: m.Settled},
			"the bridge has counted %v conflicts, although no topic has two writers", counted)
	}
}

// auditorOf returns a session that has read all retained messages of a site in the end, or nil.
func (a *audience) auditorOf(site int) *session {
	for _, s := range a.sessions {
		readsAll := slices.ContainsFunc(s.subscriptions, func(sub *subscription) bool {
			return sub.filter == "#" && sub.granted != never
		})
		if s.client.Site == site && s.client.Space == plan.Host && readsAll &&
			strings.HasPrefix(s.client.ID, history.AuditorPrefix) {
			return s
		}
	}
	return nil
}

// sharedTopics returns those that a client has changed, without their values.
func (f *fanOut) sharedTopics() (all []*sharedTopic) {
	for _, line := range f.setup.Bridge {
		prefixes, seen := line.Prefixes(), make(map[string]bool)
		for _, at := range f.places {
			rest, hasPrefix := strings.CutPrefix(at.topic, prefixes[at.site])
			if !hasPrefix || !topic.Match(line.Pattern, rest) || seen[rest] {
				continue
			}
			seen[rest] = true
			t := &sharedTopic{line: line}
			for site, prefix := range prefixes {
				t.places[site] = place{site, prefix + rest}
				t.changes[site] = f.changesAt(t.places[site])
			}
			if len(t.changes[local])+len(t.changes[remote]) > 0 {
				all = append(all, t)
			}
		}
	}
	return all
}

// changesAt returns the retained messages that have not come to a place over the bridge.
func (f *fanOut) changesAt(at place) []*publication {
	return slices.DeleteFunc(slices.Clone(f.byTopic[at]),
		func(p *publication) bool { return !p.retain || p.route == byBridge })
}

func (m *model) checkSharedTopic(t *sharedTopic) {
	isUnsettled := func(p *publication) bool {
		return p.message.Expiry > 0 || p.message.LastSent > m.Settled-while
	}
	if slices.ContainsFunc(slices.Concat(t.changes[:]...), isUnsettled) {
		m.waive("a bridged value that expires, or that its client sends again and again")
		return
	}
	v := violation{at: m.Settled, shared: t}
	winner, isKnown := m.winnerOf(t)
	if isKnown && !t.line.Leaves(winner) || !isKnown && t.line.Direction != "both" {
		return
	}
	m.count("a retained value that both ends of a bridge must have")
	describe := func(site int) string { return cmp.Or(t.values[site], "nothing") }
	switch {
	case isKnown && !m.mayEndWith(t.changes[winner], t.values[winner]):
		v.rule, v.site = undoneChange, winner
		m.report(v, "site %d retains %s on %s in the end, which is not its own last change",
			winner, describe(winner), t.places[winner].topic)
	case t.values[local] != t.values[remote]:
		v.rule = differentValues
		m.report(v, "site 0 retains %s on %s in the end, and site 1 %s (%s at QoS %d)",
			describe(local), t.places[local].topic, describe(remote), t.line.Direction, t.line.QoS)
	case m.mustConflict(t) && m.had(m.lastOf(t.changes[local]).earliest, never, plan.ChangeBridge):
		m.waive("the count of a conflict, which begins anew when the bridge is changed")
	case m.mustConflict(t):
		m.count("a conflict that the bridge must count")
		v.rule = uncountedConflict
		when := history.Period{From: m.lastOf(t.changes[local]).earliest, To: m.Settled}
		if !m.spendAt(&v, local, when, []string{conflicts}) {
			m.report(v, "the bridge has not counted the conflict on %s", t.places[local].topic)
		}
	}
}

// winnerOf returns the site whose last change must prevail, if a client can tell.
func (m *model) winnerOf(t *sharedTopic) (site int, isKnown bool) {
	ours, theirs := m.lastOf(t.changes[local]), m.lastOf(t.changes[remote])
	switch {
	case len(t.changes[remote]) == 0:
		return local, true
	case len(t.changes[local]) == 0:
		return remote, true
	case ours != nil && m.precedeOrConflict(t, ours):
		return local, true
	case theirs != nil && !m.mayBeUnconfirmed(t.changes[local], theirs.earliest):
		return remote, true
	}
	return 0, false
}

// precedeOrConflict reports whether the remote side has made all its changes before it could have
// a local one. Unless the line goes both ways, nothing defends the local change.
func (m *model) precedeOrConflict(t *sharedTopic, ours *publication) bool {
	arrives := ours.earliest
	if outage, isInside := m.outageAround(ours); isInside && t.line.Direction == "both" {
		arrives = outage.To
	}
	return !slices.ContainsFunc(t.changes[remote],
		func(p *publication) bool { return m.readBy(p) >= arrives })
}

// mayBeUnconfirmed reports whether the bridge may not know at a time that the remote broker has
// some local changes.
func (m *model) mayBeUnconfirmed(changes []*publication, at time.Duration) bool {
	return slices.ContainsFunc(changes, func(p *publication) bool {
		return m.mayHoldUpBridge(remote) || m.afterCalm(m.readBy(p), confirmTime) >= at
	})
}

// mayMeetConflict reports whether a message from the remote broker may have been delivered without
// being retained.
func (m *model) mayMeetConflict(p *publication) bool {
	return p.route == byBridge && p.site == local && p.line.Direction == "both" &&
		m.mayBeUnconfirmed(slices.DeleteFunc(m.changesAt(p.place),
			func(own *publication) bool { return own.earliest > p.latest }), p.earliest)
}

// conflictsWith returns how many remote changes may have lost a conflict with a publication. The
// clients of the bridge's site get the winner again after each.
func (m *model) conflictsWith(p *publication) (n int) {
	if p.site != local {
		return 0
	}
	for _, other := range m.byTopic[p.place] {
		if other.retain && other.message != p.message && other.parent != nil &&
			other.parent.route != byBridge && m.mayMeetConflict(other) {
			n++
		}
	}
	return n
}

// lastOf returns the change that was sent last, of those that their site must have stored. It may
// be nil.
func (m *model) lastOf(changes []*publication) (last *publication) {
	for _, p := range changes {
		if p.certain && m.isDurable(p) && (last == nil || last.earliest < p.earliest) {
			last = p
		}
	}
	return last
}

// mayBeLast returns those of a site's changes that no other one must have replaced.
func (m *model) mayBeLast(changes []*publication) []*publication {
	last := m.lastOf(changes)
	return slices.DeleteFunc(slices.Clone(changes), func(p *publication) bool {
		return last != nil && p != last && m.readBy(p) < last.earliest
	})
}

// mayEndWith reports whether the changes of one site may leave a value.
func (m *model) mayEndWith(changes []*publication, value string) bool {
	return value == "" && m.lastOf(changes) == nil || len(m.sourcesOf(changes, value)) > 0
}

// sourcesOf returns those of a site's changes that may be its last one, and leave a value.
func (m *model) sourcesOf(changes []*publication, value string) []*publication {
	return slices.DeleteFunc(m.mayBeLast(changes),
		func(p *publication) bool { return valueOf(p) != value })
}

// mustConflict reports whether both sides have changed a topic in one outage, and the bridge must
// have heard of the remote change.
func (m *model) mustConflict(t *sharedTopic) bool {
	ours, theirs := m.lastOf(t.changes[local]), m.lastOf(t.changes[remote])
	if t.line.Direction != "both" || ours == nil || theirs == nil {
		return false
	}
	outage, isInside := m.outageAround(ours)
	isHeard := func(p *publication) bool {
		crossed := m.crossingOf(p)
		return outage.From <= p.earliest && m.readBy(p) < outage.To && !p.message.Clears &&
			crossed != nil && !m.bridgeMayDrop(crossed)
	}
	return isInside && outage.endsConnection && !slices.ContainsFunc(m.mayBeLast(t.changes[remote]),
		func(p *publication) bool { return !isHeard(p) })
}

// crossingOf returns what the bridge makes of a change at the other site, or nil.
func (f *fanOut) crossingOf(change *publication) *publication {
	for _, p := range f.byID[change.message.ID] {
		if p.parent == change && p.route == byBridge && p.retain {
			return p
		}
	}
	return nil
}

// mayBeSentAgain reports whether the remote broker may give out a retained message again, because
// the bridge has sent it as the current value of its topic.
func (f *fanOut) mayBeSentAgain(crossed *publication) bool {
	mayReconnect := !f.bridgeIsCalm(crossed.earliest, never)
	isInDoubt := crossed.qos == 0 && !f.bridgeIsCalm(crossed.earliest, crossed.earliest+while)
	mayConflict := crossed.line.Direction == "both" && f.hasWriter[crossed.place]
	if !f.setup.BridgeV5 { // The copy has no mark.
		// A restart finds the topic lacking until the bridge has stored the arrival of the change.
		forgottenBy := f.afterCalm(crossed.earliest, confirmTime+lazySync)
		return mayConflict || isInDoubt || crossed.line.Direction == "out" && mayReconnect ||
			f.had(crossed.earliest, forgottenBy, processEnds...)
	}
	// A marked copy is news only if the remote broker retains something else by then.
	mayBeLost := isInDoubt && (f.had(crossed.earliest, never, processEnds...) ||
		f.had(crossed.earliest, never, fullDisks...))
	return mayConflict || mayBeLost || f.hasWriter[crossed.place] && mayReconnect
}
