package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// report holds the results of a run.
type report struct {
	mu       sync.Mutex
	seed     uint64
	rounds   int
	acked    int // acknowledged publishes
	received int // received messages, without repeated ones
	again    int // repeated messages, where MQTT allows them
	checks   int // checks of retained messages, subscriptions and sessions
	faults   []string

	accounts        bool // the broker has limits: see miss
	missed, dropped int
	misses          []string
	wills, visits   int // that the heir has got; messages that visitors have got

	troubles []trouble     // that a cluster had
	longest  time.Duration // that a publisher has waited since the last trouble began
}

// trouble is what has happened to a cluster.
type trouble struct {
	name  string
	pause time.Duration // the longest time for which a publisher got no acknowledgement
}

func newReport(seed uint64) *report { return &report{seed: seed} }

func (r *report) count(n *int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*n++
}

func (r *report) deliveries() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.received
}

// pause notes that a publisher has waited for an acknowledgement.
func (r *report) pause(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.longest = max(r.longest, d)
}

// begin forgets the earlier pauses.
func (r *report) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.longest = 0
}

// over notes a trouble that has begun with begin.
func (r *report) over(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.troubles = append(r.troubles, trouble{name, r.longest})
}

// fault adds a fault to the report. It prints the first 20 faults.
func (r *report) fault(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := fmt.Sprintf("round %d: "+format, append([]any{r.rounds + 1}, args...)...)
	if len(r.faults) < 20 {
		fmt.Println(time.Now().Format(time.TimeOnly), f)
	}
	r.faults = append(r.faults, f)
}

// has reports whether a fault matches a pattern.
func (r *report) has(fault *regexp.Regexp) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.faults, fault.MatchString)
}

// String returns the results in one line, with the number of faults of each kind. Before that, a
// cluster has a line for each kind of trouble.
func (r *report) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := map[string]int{}
	for _, f := range r.faults {
		for _, k := range []string{lost, duplicated, reordered, stale, twoOwners} {
			if strings.Contains(f, k) {
				counts[k]++
			}
		}
	}
	var b strings.Builder
	r.listTroubles(&b)
	fmt.Fprintf(&b, "seed %d, %d rounds: %d publishes acknowledged, %d deliveries, %d sent again, "+
		"%d checks of state: %d lost, %d duplicated, %d reordered, %d stale, ", r.seed, r.rounds,
		r.acked, r.received, r.again, r.checks, counts[lost], counts[duplicated], counts[reordered],
		counts[stale])
	if len(r.troubles) > 0 {
		fmt.Fprintf(&b, "%d sessions with %s, ", counts[twoOwners], twoOwners)
	}
	if r.accounts {
		fmt.Fprintf(&b, "%d deliveries to clean sessions, %d wills, %d messages missing and %d "+
			"counted as dropped, ", r.visits, r.wills, r.missed, r.dropped)
	}
	fmt.Fprintf(&b, "%d faults in all", len(r.faults))
	return b.String()
}

// listTroubles writes a line for each kind of trouble, and one for all.
func (r *report) listTroubles(b *strings.Builder) {
	if len(r.troubles) == 0 {
		return
	}
	pauses := map[string][]time.Duration{}
	for _, t := range r.troubles {
		pauses[t.name] = append(pauses[t.name], t.pause)
		pauses[""] = append(pauses[""], t.pause)
	}
	fmt.Fprintf(b, "%-34s %6s %14s %12s\n", "", "rounds", "median pause", "worst pause")
	line := func(name string, all []time.Duration) {
		slices.Sort(all)
		fmt.Fprintf(b, "%-34s %6d %13.2fs %11.2fs\n", name, len(all), all[len(all)/2].Seconds(),
			all[len(all)-1].Seconds())
	}
	for _, t := range slices.Concat(operations, kinds, outages) {
		if all := pauses[t.name]; len(all) > 0 {
			line(t.name, all)
		}
	}
	line("all", pauses[""])
}

// The kinds of faults.
const (
	lost       = "lost"
	duplicated = "duplicated"
	reordered  = "reordered"
	stale      = "stale"
	twoOwners  = "two owners"
)
