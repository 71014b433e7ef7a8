package alert

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/clock"
)

// An announcement counts only when its event is stored or delivered. Until then its entry says that
// it is owed. A node that finds such an entry without having sent its event sends that again: after
// a restart, or when it takes over from another node.

// A delivery is the last event of a problem that this node has given to the flows.
type delivery struct {
	changed   time.Time // This is that of its entry.
	isSettled func() bool
}

// deliveries has the events of this node that are owed. It is safe for concurrent use.
type deliveries struct {
	mu   sync.Mutex
	byID map[string]delivery
}

func (all *deliveries) add(e *entry, isSettled func() bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byID == nil {
		all.byID = make(map[string]delivery)
	}
	all.byID[e.ID] = delivery{e.Changed, isSettled}
}

// review confirms the entries whose events have arrived meanwhile. It returns the owed entries
// whose events this node has not sent, and the ids of those that are still under way. Each node
// does this whenever it shows its ledger, because another one may be the next to announce.
func (all *deliveries) review(l *ledger) (unsent []entry, underWay map[string]bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	underWay = make(map[string]bool)
	for _, e := range l.list() {
		d, isSent := all.byID[e.ID]
		switch {
		case e.Owed == 0:
		case !isSent || !d.changed.Equal(e.Changed):
			unsent = append(unsent, e)
		case d.isSettled():
			e.Owed, e.Changed = 0, e.Changed.Add(time.Millisecond)
			l.merge([]entry{e})
		default:
			underWay[e.ID] = true
		}
	}
	maps.DeleteFunc(all.byID, func(id string, _ delivery) bool { return !underWay[id] })
	return unsent, underWay
}

// lastAnswerTime is how long a broker that stops waits for the answers of its notifiers.
const lastAnswerTime = 500 * time.Millisecond

// awaitAnswers keeps the next start from repeating an event that has just been delivered.
func (a *Alerts) awaitAnswers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastAnswerTime)
	defer cancel()
	for {
		_, underWay := a.deliveries.review(a.ledger)
		if len(underWay) == 0 || !clock.Sleep(ctx, lastAnswerTime/20) {
			return
		}
	}
}

// announce gives the flows the events that are due or owed, and merges and returns their entries.
func (a *Alerts) announce(ctx context.Context, due []entry, canStore bool) (changed []entry) {
	repeats, underWay := a.deliveries.review(a.ledger)
	var events []flow.ProblemEvent
	for _, e := range repeats {
		if e.Resolved && e.Owed > 1 {
			raised := e
			raised.Resolved = false
			events = append(events, raised.event())
		}
		events = append(events, e.event())
	}
	for i := range due {
		due[i].Owed = 1
		if underWay[due[i].ID] {
			due[i].Owed = 2
		}
		events = append(events, due[i].event())
	}
	if len(events) == 0 {
		return nil
	}
	isSettled := a.o.Flows.TellProblems(ctx, events, canStore)
	for _, e := range slices.Concat(repeats, due) {
		e.Changed = after(e.Changed, clock.Now().UTC())
		if isSettled() {
			e.Owed = 0
		}
		a.ledger.merge([]entry{e}) // A review forgets a delivery whose entry is not there yet.
		a.deliveries.add(&e, isSettled)
		changed = append(changed, e)
	}
	return changed
}

// lastWordsTime is how long a server that fails waits for its notifiers.
const lastWordsTime = 3 * time.Second

// announceFailure tells from memory why the server ends by itself. No event resolves that, because
// the disk may take no entry any more.
func (a *Alerts) announceFailure(ctx context.Context) {
	failure := a.o.Failure()
	if failure == nil || !a.o.Flows.SelectsProblemsOf("") {
		return
	}
	found := api.Finding{
		Kind: "broker", Severity: api.SeverityError, Count: 1, Since: clock.Now(), Node: a.here(),
		Text: "the broker stops: " + failure.Error(),
	}
	e := entry{problem: newProblem("", found, "failure")}
	ctx, cancel := context.WithTimeout(ctx, lastWordsTime)
	defer cancel()
	isSettled := a.o.Flows.TellProblems(ctx, []flow.ProblemEvent{e.event()}, false)
	for !isSettled() {
		if !clock.Sleep(ctx, lastWordsTime/100) {
			return
		}
	}
}
