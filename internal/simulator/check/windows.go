package check

import (
	"cmp"
	"encoding/json"
	"slices"
)

// checkWindows asks that all windows together have counted each message once.
func (k *flowKey) checkWindows() {
	counted, least, most := 0, len(k.certainInputs()), len(k.inputs)
	for _, r := range k.results {
		counted += r.Count
	}
	v := k.violation()
	v.publication = slices.MinFunc(k.inputs,
		func(a, b *publication) int { return cmp.Compare(a.earliest, b.earliest) })
	for _, p := range k.inputs {
		if p.repeatable {
			most = max(most, counted)
		}
	}
	if counted < least || counted > most {
		k.report(v, "the windows of %s have counted %d messages on %s, expected from %d to %d",
			k.flow.Name, counted, k.topic, least, most)
	}
	k.checkStatistics(v)
	if least == most && counted == least {
		k.checkSum(v)
	}
}

// statistics are those of the field v in a window.
type statistics struct{ Min, Max, Avg, Sum, First, Last float64 }

func (r *result) statistics() (s statistics) {
	_ = json.Unmarshal(r.V, &s) // A window of empty messages has none.
	return s
}

// checkStatistics asks that each window comes once, and that its figures agree with each other. A
// clock that is set back ends the open windows, and may come to them again.
func (k *flowKey) checkStatistics(v violation) {
	starts := make(map[int64]bool)
	for _, r := range k.results {
		s := r.statistics()
		isWithin := s.Min <= min(s.First, s.Last, s.Avg) && max(s.First, s.Last, s.Avg) <= s.Max
		if !isWithin || starts[r.Start] && !k.mayShowDateTwice(r.at) {
			k.report(v, "the flow %s has sent a wrong or second window for %s: %s",
				k.flow.Name, r.Key, r.V)
		}
		starts[r.Start] = true
	}
}

// checkSum is for a key whose messages have each been counted once.
func (k *flowKey) checkSum(v violation) {
	var sent, summed float64
	for _, p := range k.inputs {
		sent += float64(p.message.Value)
	}
	for _, r := range k.results {
		summed += r.statistics().Sum
	}
	if summed != sent {
		k.report(v, "the windows of %s have the sum %v on %s, expected %v",
			k.flow.Name, summed, k.topic, sent)
	}
}
