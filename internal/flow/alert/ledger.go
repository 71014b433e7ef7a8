package alert

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
)

const (
	// A problem is raised when it was found in roundsToRaise rounds in a row, or in one more with
	// gaps. It is resolved when it was absent from roundsToResolve rounds in a row.
	roundsToRaise   = 2
	roundsToResolve = 6
	// Each return within relapseTime doubles the rounds to resolve, at most maxRelapses times. So a
	// problem that keeps coming back soon stays raised.
	relapseTime = time.Hour
	maxRelapses = 6

	// A resolved entry is kept so that a node that was away learns of it.
	keepResolved = 24 * time.Hour
	maxResolved  = 1000

	// These are how many problems of one group are raised at a time. One more counts the rest.
	maxOfOperator = 50
	maxOfOthers   = 10
)

// An entry records the last announcement of a problem.
type entry struct {
	problem
	Resolved bool `json:"resolved,omitempty"`
	// Changed orders the entries of one problem: the later one replaces the earlier one.
	Changed  time.Time `json:"changed"`
	Relapses int       `json:"relapses,omitempty"`
	// Owed is how many of the last two events are neither stored nor delivered yet.
	Owed int `json:"owed,omitempty"`
}

// A streak counts the rounds in which this node has seen or missed a problem.
type streak struct {
	seen      int // in total
	seenInRow int
	absent    int // in a row
}

// An observation is what one round has found.
type observation struct {
	problems  []problem
	missing   []string // the nodes that have not answered
	hasQuorum bool
}

// A ledger has what the nodes have announced. It is safe for concurrent use.
type ledger struct {
	mu       sync.Mutex
	entries  map[string]entry   // by ID
	streaks  map[string]*streak // by ID
	revision int                // counts the changes of entries
}

func newLedger() *ledger {
	return &ledger{entries: make(map[string]entry), streaks: make(map[string]*streak)}
}

// merge takes the entries that are newer than those of the ledger.
func (l *ledger) merge(all []entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range all {
		if known, ok := l.entries[e.ID]; ok && !e.Changed.After(known.Changed) {
			continue
		}
		e.problem = e.withoutPayload()
		if e.Resolved && e.Owed == 0 {
			e.Finding = api.Finding{}
		}
		l.entries[e.ID] = e
		l.revision++
		delete(l.streaks, e.ID)
	}
}

// list returns all entries, the one that has changed last first.
func (l *ledger) list() []entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sorted()
}

func (l *ledger) sorted() []entry {
	return slices.SortedFunc(maps.Values(l.entries), func(a, b entry) int {
		return cmp.Or(b.Changed.Compare(a.Changed), cmp.Compare(a.ID, b.ID))
	})
}

func (l *ledger) currentRevision() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.revision
}

// keepOwners forgets the problems of those who have no flow for them any more.
func (l *ledger) keepOwners(selects func(tenant string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeIf(func(e *entry) bool { return !selects(e.Owner) })
}

// removeIf removes entries. The caller holds mu, as for the unexported steps of observe.
func (l *ledger) removeIf(obsolete func(*entry) bool) {
	for id, e := range l.entries {
		if obsolete(&e) {
			delete(l.entries, id)
			l.revision++
		}
	}
}

// observe counts a round, and returns the entries that are due to be announced. They stay due until
// they are merged.
func (l *ledger) observe(o observation, now time.Time) (due []entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.trim(now)
	present := make(map[string]bool)
	for _, p := range l.bounded(l.withoutRepeats(o.problems)) {
		present[p.ID] = true
		s := l.streakOf(p.ID)
		s.seen, s.seenInRow, s.absent = s.seen+1, s.seenInRow+1, 0
		isCertain := p.Finding.Cause == api.CauseCrash // The next crash may come within seconds.
		hasLasted := s.seenInRow >= roundsToRaise || s.seen > roundsToRaise
		if !l.isRaised(p.ID) && (isCertain || hasLasted) {
			due = append(due, l.raised(p, now))
		}
	}
	for id, s := range l.streaks {
		if present[id] || l.isRaised(id) {
			continue
		}
		s.seenInRow = 0
		s.absent++
		if s.absent >= roundsToResolve {
			delete(l.streaks, id)
		}
	}
	for _, e := range l.sorted() {
		if e.Resolved || present[e.ID] || !o.wouldShow(&e.Finding) {
			continue
		}
		s := l.streakOf(e.ID)
		s.absent++
		if s.absent >= roundsToResolve<<min(max(e.Relapses, 0), maxRelapses) {
			e.Resolved, e.Changed = true, after(e.Changed, now)
			due = append(due, e)
		}
	}
	return due
}

// wouldShow reports whether the round would have found a problem that still lasts. Without a
// quorum, bridges and flows do not run, so they have no problems.
func (o *observation) wouldShow(f *api.Finding) bool {
	if isBoundToNode(f) {
		return !slices.Contains(o.missing, f.Node)
	}
	return o.hasQuorum || f.Kind == "machine" && f.Name != ""
}

func (l *ledger) streakOf(id string) *streak {
	if l.streaks[id] == nil {
		l.streaks[id] = new(streak)
	}
	return l.streaks[id]
}

func (l *ledger) isRaised(id string) bool {
	e, ok := l.entries[id]
	return ok && !e.Resolved
}

// raised returns the entry for a problem that begins.
func (l *ledger) raised(p problem, now time.Time) entry {
	earlier, ok := l.entries[p.ID]
	e := entry{problem: p.withoutPayload(), Changed: after(earlier.Changed, now)}
	if ok && now.Sub(earlier.Changed) < relapseTime {
		e.Relapses = min(earlier.Relapses+1, maxRelapses)
	}
	if e.Finding.Since.IsZero() {
		e.Finding.Since = now
	}
	return e
}

// after returns now, unless the clock of another node is ahead, or this one was set back.
func after(earlier, now time.Time) time.Time {
	if now.After(earlier) {
		return now
	}
	return earlier.Add(time.Millisecond)
}

// trim removes the resolved entries that are too old or too many.
func (l *ledger) trim(now time.Time) {
	resolved := slices.DeleteFunc(l.sorted(),
		func(e entry) bool { return !e.Resolved || now.Sub(e.Changed) > keepResolved })
	kept := make(map[string]bool)
	ownerOf := func(e *entry) string { return e.Owner }
	for _, e := range fairbuf.First(resolved, maxResolved, ownerOf) {
		kept[e.ID] = true
	}
	l.removeIf(func(e *entry) bool { return e.Resolved && !kept[e.ID] })
}

// withoutRepeats returns each problem once. It leaves out a new warning that is an error, too, or
// whose error is not resolved yet. For the store any error counts: a full disk also fails the
// writing of several files, which are tried again only after a while.
func (l *ledger) withoutRepeats(all []problem) (kept []problem) {
	known, failingStores := make(map[string]bool), make(map[string]bool)
	note := func(p *problem) {
		known[p.ID] = true
		if p.Finding.Kind == "store" && p.Finding.Severity == api.SeverityError {
			failingStores[p.Finding.Node] = true
		}
	}
	for i := range all {
		note(&all[i])
	}
	for _, e := range l.entries {
		if !e.Resolved {
			note(&e.problem)
		}
	}
	isOutranked := func(p *problem) bool {
		f := &p.Finding
		return f.Severity != api.SeverityError &&
			(known[p.AsError] || f.Kind == "store" && failingStores[f.Node])
	}
	taken := make(map[string]bool, len(all))
	for _, p := range all {
		if !taken[p.ID] && (l.isRaised(p.ID) || !isOutranked(&p)) {
			kept = append(kept, p)
		}
		taken[p.ID] = true
	}
	return kept
}

// A group has the problems that share a limit. Clients and tenants can cause any number of
// problems, so theirs never take the place of the operator's own. Nor does one that is not
// important, as those of strangers are, take the place of one that is.
type group struct {
	owner, kind, severity string
	ofOthers, important   bool
}

func groupOf(p *problem) group {
	f := &p.Finding
	tenant, _ := ownerAndName(f)
	isOfClient := f.Client != "" || f.Cause != ""
	ofOthers := p.Owner != "" || tenant != "" || isOfClient
	return group{p.Owner, f.Kind, f.Severity, ofOthers, f.Important}
}

func (g group) limit() int {
	if g.ofOthers {
		return maxOfOthers
	}
	return maxOfOperator
}

// tooMany is the cause of the problem that stands for those beyond the limit of their group.
const tooMany = "too_many"

// bounded returns the problems that are raised or have a place in their group, and one more for the
// rest of each group.
func (l *ledger) bounded(all []problem) (kept []problem) {
	used, rest := make(map[group]int), make(map[group]int)
	for _, e := range l.entries {
		if !e.Resolved && e.Finding.Cause != tooMany {
			used[groupOf(&e.problem)]++
		}
	}
	for _, p := range all {
		switch g := groupOf(&p); {
		case l.isRaised(p.ID):
			kept = append(kept, p)
		case used[g] < g.limit():
			used[g]++
			kept = append(kept, p)
		default:
			rest[g]++
		}
	}
	for g, n := range rest {
		kept = append(kept, newProblem(g.owner, api.Finding{
			Kind: g.kind, Severity: g.severity, Cause: tooMany, Count: n, Important: g.important,
			Text: fmt.Sprintf("there are too many problems of this kind to announce each: %d more", n),
		}, fmt.Sprint(g.ofOthers, g.important)))
	}
	return kept
}
