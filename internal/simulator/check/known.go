package check

import (
	"slices"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// knownFaults has the faults of the server that are not mended yet, so that a campaign can go on
// past them. Each predicate is as narrow as a client can tell, and has a plan with its name in
// testdata/simulation. Who mends a fault removes its predicate, and keeps its plan.
var knownFaults = []predicate{
	// TODO: If two clients change a topic at the same time, their broker may retain the messages in
	// one order, and give them to the bridge in the other. Only a single broker notices that, and
	// only if the change that prevails is no clearing.
	{"simultaneous-changes", rules(differentValues), func(m *model, v *violation) bool {
		t := v.shared
		for site, changes := range t.changes {
			for _, kept := range m.sourcesOf(changes, t.values[site]) {
				isRival := func(p *publication) bool {
					return p.publisher() != kept.publisher() &&
						kept.earliest <= m.readBy(p) && p.earliest <= m.readBy(kept)
				}
				if (m.setup.IsCluster(site) || kept.message.Clears) &&
					slices.ContainsFunc(m.sourcesOf(changes, t.values[1-site]), isRival) {
					return true
				}
			}
		}
		return false
	}},
	// TODO: A site that goes on after a pause reads a remote change together with its own. If that
	// leaves at QoS 0 first, the remote one looks like a reaction to it, and wins.
	{"reaction-after-pause", rules(undoneChange), func(m *model, v *violation) bool {
		t := v.shared
		return v.site == local && t.values[local] == t.values[remote] && t.line.QoS == 0 &&
			slices.ContainsFunc(m.Disturbances, func(d *history.Disturbance) bool {
				waits := func(p *publication) bool { return d.Overlaps(p.earliest, p.earliest) }
				return d.Do == plan.Pause && slices.Contains(d.Sites, local) &&
					slices.ContainsFunc(m.mayBeLast(t.changes[local]), waits) &&
					slices.ContainsFunc(t.changes[remote], waits)
			})
	}},
	// TODO: If the clock is set back, and the broker crashes before a stream has stored the end of
	// its era, the messages in between count as older than the jump, and are corrected for it.
	{"era-lost-in-crash", rules(wrongTime), func(m *model, v *violation) bool {
		p := v.publication
		return slices.ContainsFunc(m.Disturbances, func(d *history.Disturbance) bool {
			return d.Do == plan.SetClock && d.Amount < 0 && d.From <= p.latest &&
				!m.had(d.From, p.earliest, processEnds...) &&
				m.mayEndBeforeSync(p.site, d.From, d.From+moment)
		})
	}},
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

// isReplay reports whether a stream, a queue or a flow has got a retained message again that the
// bridge had brought in at QoS 2.
func (v *violation) isReplay() bool {
	p := v.publication
	return v.object != nil && p.route == byBridge && p.site == local && p.retain && p.qos == 2
}
