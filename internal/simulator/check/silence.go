package check

import (
	"slices"

	"github.com/uniomq/unio/internal/simulator/plan"
)

// checkSilence asks for a report of each silence, and for none while messages come.
func (k *flowKey) checkSilence() {
	const period = plan.SilencePeriod
	k.checkReturns()
	for _, p := range k.inputs {
		if !owes(k.flow, p) || p.until == never || k.mayBeDroppedOnTheWay(p) {
			continue
		}
		v := violation{site: k.flow.Site, object: k.flow, publication: p, since: p.latest}
		isReported := false
		due := k.silenceDue(k.flow, p.latest+period+while/2)
		for _, r := range k.results {
			if r.State != "silent" {
				continue
			}
			isReported = isReported || p.earliest < r.at && r.at <= due
			isEarly := p.latest+while/2 < r.at && r.at < p.earliest+period-moment
			if isEarly && k.allCalm(p.earliest, r.at) && !k.hasUncertainDate(r.at) {
				v.rule, v.at = wrongResult, r.at
				k.report(v, "the flow %s has reported a silence less than %v after %v",
					k.flow.Name, period, p)
			}
		}
		isLast := !slices.ContainsFunc(k.inputs, func(other *publication) bool {
			return other != p && p.earliest <= other.until && other.earliest <= due
		})
		if isLast && due < k.Settled && !isReported {
			v.rule, v.at = missedSilence, due
			k.report(v, "the flow %s has not reported the silence after %v in time", k.flow.Name, p)
		}
	}
}

// checkReturns asks that the reports of a key alternate, and that a silent key's next message is
// reported.
func (k *flowKey) checkReturns() {
	v := k.violation()
	for i, r := range k.results {
		if r.State != [...]string{"silent", "back"}[i%2] {
			k.report(v, "report %d of the flow %s says that %s is %s",
				i+1, k.flow.Name, r.Key, r.State)
			return
		}
	}
	certain := k.certainInputs()
	if len(k.results)%2 == 0 || len(certain) == 0 {
		return
	}
	v.publication = certain[len(certain)-1]
	if k.results[len(k.results)-1].at < v.publication.earliest {
		k.report(v, "the flow %s has not reported that its key is back with %v",
			k.flow.Name, v.publication)
	}
}
