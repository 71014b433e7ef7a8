package check

import (
	"slices"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// knownFaults has the faults of the server that are not mended yet, so that a campaign can go on
// past them. Each predicate is as narrow as a client can tell, and has a plan with its name in
// testdata/simulation. Who mends a fault removes its predicate, and keeps its plan.
var knownFaults = slices.Concat(knownInFeatures, knownElsewhere)

var knownInFeatures = []predicate{
	// A retained message that a bridge gets again when it connects enters streams, queues and flows
	// a second time.
	{"replay-is-news", rules(duplicate), func(_ *model, v *violation) bool { return v.isReplay() }},
	// A flow stores that it has passed on a change at QoS 0, while the result is only in memory. If
	// that is lost, an acknowledged message with the same value is no change any more.
	{"qos-0-hides-change", rules(wrongResult), func(m *model, v *violation) bool {
		o := v.object
		return o.Mode == plan.Changes && !o.StoreQoS0 && v.at == m.Settled &&
			slices.ContainsFunc(m.byTopic[v.publication.place], func(p *publication) bool {
				return p.qos == 0 && !m.allCalm(p.earliest, p.earliest+moment)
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

// isReplay reports whether a stream, a queue or a flow has got a retained message again that had
// crossed the bridge at QoS 2.
func (v *violation) isReplay() bool {
	p := v.publication
	return v.object != nil && p.route == byBridge && p.retain && p.qos == 2
}
