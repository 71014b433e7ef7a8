package check

import (
	"github.com/uniomq/unio/internal/simulator/history"
)

// knownFaults has the faults of the server that are not mended yet, so that a campaign can go on
// past them. Each predicate is as narrow as a client can tell, and has a plan with its name in
// testdata/simulation. Who mends a fault removes its predicate, and keeps its plan.
var knownFaults []predicate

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
