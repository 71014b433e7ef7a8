package check

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// result is what a flow with state sends, in any of the modes.
type result struct {
	Key, Topic, State string
	V                 json.RawMessage
	Start             int64
	Count             int
	at                time.Duration
}

// checkFlowWithState judges the results of each key, which is a topic.
func (m *model) checkFlowWithState(o *history.Object, inputs []*publication) {
	if len(o.Absences) > 0 {
		return // The flow's state may have begun anew.
	}
	results, requests := make(map[string][]result), make(map[[2]string]bool)
	for _, d := range o.Content {
		r := result{at: d.At}
		if err := json.Unmarshal([]byte(d.Payload), &r); err != nil {
			m.report(violation{rule: wrongResult, at: d.At, site: o.Site, object: o},
				"the flow %s has sent %s: %v", o.Name, d.Payload, err)
		}
		if request := [2]string{d.Topic, d.Payload}; !requests[request] {
			requests[request] = true
			key := cmp.Or(r.Key, r.Topic)
			results[key] = append(results[key], r)
		}
	}
	byKey := make(map[string][]*publication)
	for _, p := range inputs {
		byKey[p.topic] = append(byKey[p.topic], p)
	}
	check := map[plan.Mode]func(*flowKey){
		plan.Changes: (*flowKey).checkChanges, plan.Throttle: (*flowKey).checkThrottle,
		plan.Window: (*flowKey).checkWindows, plan.Silence: (*flowKey).checkSilence,
	}[o.Mode]
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if m.flowMayHaveDropped(o, byKey[key]) {
			m.waive("a key of a flow with state, whose queue may have dropped a message")
			continue
		}
		m.count("a key of a flow with state")
		check(&flowKey{model: m, flow: o, topic: key, inputs: byKey[key], results: results[key]})
	}
}

// flowKey is one key of a flow with state, with what may have gone in and what has come out.
type flowKey struct {
	*model
	flow    *history.Object
	topic   string
	inputs  []*publication // There is at least one.
	results []result
}

// violation returns a wrong result that is certain at the end.
func (k *flowKey) violation() violation {
	return violation{
		rule: wrongResult, at: k.Settled, site: k.flow.Site, object: k.flow,
		publication: k.inputs[0],
	}
}

// checkChanges asks that each result differs from the one before it, and that no change is missing.
func (k *flowKey) checkChanges() {
	if slices.ContainsFunc(k.inputs, func(p *publication) bool { return p.message.Clears }) {
		return
	}
	v := k.violation()
	for i := 1; i < len(k.results); i++ {
		if string(k.results[i].V) == string(k.results[i-1].V) {
			v.at, v.since = k.results[i].at, k.results[i-1].at
			k.report(v, "the flow %s has passed the value %s of %s twice in a row",
				k.flow.Name, k.results[i].V, k.topic)
		}
	}
	changes := k.certainChanges()
	if len(k.results) < len(changes) {
		v.at, v.since, v.publication = k.Settled, 0, changes[0]
		k.report(v, "the flow %s has passed %d values of %s, which has had at least %d",
			k.flow.Name, len(k.results), k.topic, len(changes))
	}
	k.checkLastValue()
}

// certainInputs returns those that a flow must have got, in the order in which they were sent.
func (k *flowKey) certainInputs() []*publication {
	all := slices.DeleteFunc(slices.Clone(k.inputs),
		func(p *publication) bool { return !owes(k.flow, p) || k.mayBeDroppedOnTheWay(p) })
	slices.SortStableFunc(all, func(a, b *publication) int {
		return cmp.Compare(a.earliest, b.earliest)
	})
	return all
}

// certainChanges returns inputs of which each must have followed the one before it, with another
// value.
func (k *flowKey) certainChanges() (all []*publication) {
	var last *publication
	for _, p := range k.certainInputs() {
		if last == nil || last.latest < p.earliest && last.message.Value != p.message.Value {
			all, last = append(all, p), p
		}
	}
	return all
}

// checkThrottle asks for at most one result in each period, and for the last value.
func (k *flowKey) checkThrottle() {
	for i := 1; i < len(k.results); i++ {
		before, at := k.results[i-1].at, k.results[i].at
		if at-before < plan.ThrottlePeriod-2*moment && k.allCalm(-never, at) {
			v := k.violation()
			v.at = at
			k.report(v, "the flow %s has passed two values of %s within %v",
				k.flow.Name, k.topic, at-before)
		}
	}
	k.checkLastValue()
}

// checkLastValue asks that the last result has the value of a message that may be the last.
func (k *flowKey) checkLastValue() {
	certain := k.certainInputs()
	if len(certain) == 0 ||
		slices.ContainsFunc(k.inputs, func(p *publication) bool { return p.message.Clears }) {
		return
	}
	newest := certain[len(certain)-1]
	mayBeLast := func(p *publication) bool {
		value, _ := json.Marshal(p.message.Value) // A number cannot fail.
		// Messages at QoS 0 wait apart from the others, and so may be handled later.
		mayFollow := newest.earliest <= p.until ||
			p.qos == 0 && !k.allCalm(p.earliest, newest.latest)
		return mayFollow && string(value) == string(k.results[len(k.results)-1].V)
	}
	if len(k.results) == 0 || !slices.ContainsFunc(k.inputs, mayBeLast) {
		v := k.violation()
		v.publication = newest
		k.report(v, "the last result of %s does not have the value of %v, or of a later one",
			k.flow.Name, newest)
	}
}
