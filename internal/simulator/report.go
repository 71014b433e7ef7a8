package simulator

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/check"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// report sums up a campaign. A count of zero shows where the campaign was blind.
type report struct {
	runs, failed   int
	simulated, cpu time.Duration
	counts         map[string]int
	// firstSeen has the job in which each known fault has first matched, and the CPU time until
	// then.
	firstSeen map[string]string
	// pairs counts the plans that have two traits. A trait with itself counts those that have it.
	pairs map[[2]string]int
}

func (r *report) add(job Job, o *outcome) {
	if r.runs == 0 {
		r.counts, r.firstSeen = make(map[string]int), make(map[string]string)
		r.pairs = make(map[[2]string]int)
	}
	r.runs++
	if len(o.Failures) > 0 {
		r.failed++
	}
	r.simulated += o.Simulated
	r.cpu += o.cpu
	for name, n := range o.Counts {
		if r.counts[name] == 0 && strings.HasPrefix(name, check.KnownPrefix) {
			r.firstSeen[name] = fmt.Sprintf(" (first in %s, after %.0f s)", job.Name,
				r.cpu.Seconds())
		}
		r.counts[name] += n
	}
	traits := job.Plan.Traits()
	for _, a := range traits {
		for _, b := range traits {
			r.pairs[[2]string{a, b}]++
		}
	}
}

func (r *report) print(w io.Writer) {
	fmt.Fprintf(w, "\n%d simulations, %d failed: %.0f simulated minutes in %.0f s of CPU time\n",
		r.runs, r.failed, r.simulated.Minutes(), r.cpu.Seconds())
	names := slices.AppendSeq(check.CountNames(), maps.Keys(r.counts))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		fmt.Fprintf(w, "%9d %s%s\n", r.counts[name], name, r.firstSeen[name])
	}
	traits := plan.AllTraits()
	fmt.Fprintf(w, "The plans with each trait, and the number of the %d others that it has met:\n",
		len(traits)-1)
	for _, a := range traits {
		var unmet []string
		for _, b := range traits {
			if a != b && r.pairs[[2]string{a, b}] == 0 {
				unmet = append(unmet, b)
			}
		}
		fmt.Fprintf(w, "%9d %-17s %2d", r.pairs[[2]string{a, a}], a, len(traits)-1-len(unmet))
		const maxListed = 6
		if len(unmet) > 0 && len(unmet) <= maxListed {
			fmt.Fprint(w, ", all but ", strings.Join(unmet, " "))
		}
		fmt.Fprintln(w)
	}
}
