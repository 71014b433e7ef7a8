package simulator

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/check"
)

// report sums up a campaign. A small count shows where the campaign was blind.
type report struct {
	runs, failed   int
	simulated, cpu time.Duration
	counts         map[string]int
	// firstSeen has the job in which each known fault has first matched, and the CPU time until
	// then.
	firstSeen map[string]string
}

func (r *report) add(job Job, o *outcome) {
	if r.runs == 0 {
		r.counts, r.firstSeen = make(map[string]int), make(map[string]string)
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
}

func (r *report) print(w io.Writer) {
	fmt.Fprintf(w, "\n%d simulations, %d failed: %.0f simulated minutes in %.0f s of CPU time\n",
		r.runs, r.failed, r.simulated.Minutes(), r.cpu.Seconds())
	names := slices.AppendSeq(check.CountNames(), maps.Keys(r.counts))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		fmt.Fprintf(w, "%9d %s%s\n", r.counts[name], name, r.firstSeen[name])
	}
}
