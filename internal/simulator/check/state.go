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
	check := map[plan.Mode]func(*history.Object, []*publication, []result){
		plan.Changes: m.checkChanges, plan.Throttle: m.checkThrottle,
		plan.Window: m.checkWindows, plan.Silence: m.checkSilence,
	}[o.Mode]
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		m.count("a key of a flow with state")
		check(o, byKey[key], results[key])
	}
}

// checkChanges asks that each result differs from the one before it, and that no change is missing.
func (m *model) checkChanges(o *history.Object, inputs []*publication, results []result) {
	if slices.ContainsFunc(inputs, func(p *publication) bool { return p.message.Clears }) {
		return
	}
	v := violation{rule: wrongResult, at: m.Settled, site: o.Site, object: o}
	for i := 1; i < len(results); i++ {
		if string(results[i].V) == string(results[i-1].V) {
			v.at, v.since, v.publication = results[i].at, results[i-1].at, inputs[0]
			m.report(v, "the flow %s has passed the value %s of %s twice in a row",
				o.Name, results[i].V, inputs[0].topic)
		}
	}
	changes := m.certainChanges(o, inputs)
	if len(results) < len(changes) {
		v.at, v.since, v.publication = m.Settled, 0, changes[0]
		m.report(v, "the flow %s has passed %d values of %s, which has had at least %d",
			o.Name, len(results), inputs[0].topic, len(changes))
	}
	m.checkLastValue(o, inputs, results)
}

// certainInputs returns those that a flow must have got, in the order in which they were sent.
func (m *model) certainInputs(o *history.Object, inputs []*publication) []*publication {
	all := slices.DeleteFunc(slices.Clone(inputs),
		func(p *publication) bool { return !owes(o, p) || m.mayBeDroppedOnTheWay(p) })
	slices.SortStableFunc(all, func(a, b *publication) int {
		return cmp.Compare(a.earliest, b.earliest)
	})
	return all
}

// certainChanges returns inputs of which each must have followed the one before it, with another
// value.
func (m *model) certainChanges(o *history.Object, inputs []*publication) (all []*publication) {
	var last *publication
	for _, p := range m.certainInputs(o, inputs) {
		if last == nil || last.latest < p.earliest && last.message.Value != p.message.Value {
			all, last = append(all, p), p
		}
	}
	return all
}

// checkThrottle asks for at most one result in each period, and for the last value.
func (m *model) checkThrottle(o *history.Object, inputs []*publication, results []result) {
	for i := 1; i < len(results); i++ {
		before, at := results[i-1].at, results[i].at
		if at-before < plan.ThrottlePeriod-2*moment && m.allCalm(-never, at) {
			v := violation{
				rule: wrongResult, at: at, site: o.Site, object: o, publication: inputs[0],
			}
			m.report(v, "the flow %s has passed two values of %s within %v",
				o.Name, inputs[0].topic, at-before)
		}
	}
	m.checkLastValue(o, inputs, results)
}

// checkLastValue asks that the last result has the value of a message that may be the last.
func (m *model) checkLastValue(o *history.Object, inputs []*publication, results []result) {
	certain := m.certainInputs(o, inputs)
	if len(certain) == 0 ||
		slices.ContainsFunc(inputs, func(p *publication) bool { return p.message.Clears }) {
		return
	}
	newest := certain[len(certain)-1]
	mayBeLast := func(p *publication) bool {
		value, _ := json.Marshal(p.message.Value) // A number cannot fail.
		// Messages at QoS 0 wait apart from the others, and so may be handled later.
		mayFollow := newest.earliest <= p.until ||
			p.qos == 0 && !m.allCalm(p.earliest, newest.latest)
		return mayFollow && string(value) == string(results[len(results)-1].V)
	}
	if len(results) == 0 || !slices.ContainsFunc(inputs, mayBeLast) {
		v := violation{
			rule: wrongResult, at: m.Settled, site: o.Site, object: o, publication: newest,
		}
		m.report(v, "the last result of %s does not have the value of %v, or of a later one", o.Name, newest)
	}
}

// checkWindows asks that all windows together have counted each message once.
func (m *model) checkWindows(o *history.Object, inputs []*publication, results []result) {
	counted, least, most := 0, 0, len(inputs)
	for _, r := range results {
		counted += r.Count
	}
	v := violation{rule: wrongResult, at: m.Settled, site: o.Site, object: o}
	v.publication = slices.MinFunc(inputs,
		func(a, b *publication) int { return cmp.Compare(a.earliest, b.earliest) })
	for _, p := range inputs {
		if owes(o, p) && !m.mayBeDroppedOnTheWay(p) {
			least++
		}
		if p.repeatable {
			most = max(most, counted)
		}
	}
	if counted < least || counted > most {
		m.report(v, "the windows of %s have counted %d messages on %s, expected from %d to %d",
			o.Name, counted, inputs[0].topic, least, most)
	}
	m.checkStatistics(results, v)
	if least == most && counted == least {
		m.checkSum(inputs, results, v)
	}
}

// statistics are those of the field v in a window.
type statistics struct{ Min, Max, Avg, Sum, First, Last float64 }

func (r *result) statistics() (s statistics) {
	_ = json.Unmarshal(r.V, &s) // A window of empty messages has none.
	return s
}

// checkStatistics asks that each window comes once, and that its figures agree with each other.
func (m *model) checkStatistics(results []result, v violation) {
	starts := make(map[int64]bool)
	for _, r := range results {
		s := r.statistics()
		isWithin := s.Min <= min(s.First, s.Last, s.Avg) && max(s.First, s.Last, s.Avg) <= s.Max
		if !isWithin || starts[r.Start] && !m.hasWrongClock(r.at) {
			m.report(v, "the flow %s has sent a wrong or second window for %s: %s",
				v.object.Name, r.Key, r.V)
		}
		starts[r.Start] = true
	}
}

// checkSum is for a key whose messages have each been counted once.
func (m *model) checkSum(inputs []*publication, results []result, v violation) {
	var sent, summed float64
	for _, p := range inputs {
		sent += float64(p.message.Value)
	}
	for _, r := range results {
		summed += r.statistics().Sum
	}
	if summed != sent {
		m.report(v, "the windows of %s have the sum %v on %s, expected %v",
			v.object.Name, summed, inputs[0].topic, sent)
	}
}

// checkSilence asks for a report of each silence, and for none while messages come.
func (m *model) checkSilence(o *history.Object, inputs []*publication, results []result) {
	const period = plan.SilencePeriod
	m.checkReturns(o, inputs, results)
	for _, p := range inputs {
		if !owes(o, p) || p.until == never || m.mayBeDroppedOnTheWay(p) {
			continue
		}
		v := violation{site: o.Site, object: o, publication: p, since: p.latest}
		isReported := false
		due := m.silenceDue(o, p.latest+period+while/2)
		for _, r := range results {
			if r.State != "silent" {
				continue
			}
			isReported = isReported || p.earliest < r.at && r.at <= due
			isEarly := p.latest+while/2 < r.at && r.at < p.earliest+period-moment
			if isEarly && m.allCalm(p.earliest, r.at) && !m.hasWrongClock(r.at) {
				v.rule, v.at = wrongResult, r.at
				m.report(v, "the flow %s has reported a silence less than %v after %v", o.Name, period, p)
			}
		}
		isLast := !slices.ContainsFunc(inputs, func(other *publication) bool {
			return other != p && p.earliest <= other.until && other.earliest <= due
		})
		if isLast && due < m.Settled && !isReported {
			v.rule, v.at = missedSilence, due
			m.report(v, "the flow %s has not reported the silence after %v in time", o.Name, p)
		}
	}
}

// checkReturns asks that the reports of a key alternate, and that a silent key's next message is
// reported.
func (m *model) checkReturns(o *history.Object, inputs []*publication, results []result) {
	v := violation{rule: wrongResult, at: m.Settled, site: o.Site, object: o}
	v.publication = inputs[0]
	for i, r := range results {
		if r.State != [...]string{"silent", "back"}[i%2] {
			m.report(v, "report %d of the flow %s says that %s is %s", i+1, o.Name, r.Key, r.State)
			return
		}
	}
	certain := m.certainInputs(o, inputs)
	if len(results)%2 == 0 || len(certain) == 0 {
		return
	}
	v.publication = certain[len(certain)-1]
	if results[len(results)-1].at < v.publication.earliest {
		m.report(v, "the flow %s has not reported that its key is back with %v", o.Name, v.publication)
	}
}
