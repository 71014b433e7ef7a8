package alert

import (
	"context"
	"slices"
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

// announce gives the flows the events that are due or owed, and returns the changed entries.
func (a *Alerts) announce(ctx context.Context, due []entry, canStore bool) (changed []entry) {
	changed, repeats := a.reviewOwed(due)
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
		if d, isOwed := a.deliveries[due[i].ID]; isOwed && !d.isSettled() {
			due[i].Owed = 2
		}
		events = append(events, due[i].event())
	}
	if len(events) == 0 {
		return changed
	}
	isSettled := a.o.Flows.TellProblems(ctx, events, canStore)
	for _, e := range slices.Concat(repeats, due) {
		e.Changed = after(e.Changed, clock.Now().UTC())
		if isSettled() {
			e.Owed = 0
			delete(a.deliveries, e.ID)
		} else {
			a.deliveries[e.ID] = delivery{e.Changed, isSettled}
		}
		changed = append(changed, e)
	}
	return changed
}

// reviewOwed returns the owed entries whose events have arrived meanwhile, and those whose events
// this node has not sent. An entry that is due again needs no confirmation.
func (a *Alerts) reviewOwed(due []entry) (confirmed, repeats []entry) {
	underWay := make(map[string]delivery)
	for _, e := range a.ledger.list() {
		if e.Owed == 0 {
			continue
		}
		d, isSent := a.deliveries[e.ID]
		switch {
		case !isSent || !d.changed.Equal(e.Changed):
			repeats = append(repeats, e)
		case !d.isSettled():
			underWay[e.ID] = d
		case !slices.ContainsFunc(due, func(next entry) bool { return next.ID == e.ID }):
			e.Owed, e.Changed = 0, e.Changed.Add(time.Millisecond)
			confirmed = append(confirmed, e)
		}
	}
	a.deliveries = underWay
	return confirmed, repeats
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
