package crash

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

const (
	countEvery = 10 * time.Second
	// askedAtOnce is how many clients one question to the other nodes names.
	askedAtOnce = 1000
)

// absentees are the clients that were connected at a crash, and have not connected since.
type absentees struct {
	question *fanout.Request[[]roster.Key, []roster.Key]

	mu      sync.Mutex
	missing map[roster.Key]struct{}
	all     int
	read    uint64 // The timeline was read up to this Seq.
}

func (a *absentees) expect(clients []roster.Key, seq uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.missing, a.read = make(map[roster.Key]struct{}, len(clients)), seq
	for _, c := range clients {
		a.missing[c] = struct{}{}
	}
	a.all = len(a.missing)
}

// add expects more clients.
func (a *absentees) add(clients []roster.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := len(a.missing)
	for _, c := range clients {
		a.missing[c] = struct{}{}
	}
	a.all += len(a.missing) - before
}

func (a *absentees) count() (missing, all int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.missing), a.all
}

// some returns missing clients. The order of a map makes them other ones each time.
func (a *absentees) some(limit int) (clients []roster.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for c := range a.missing {
		if len(clients) == limit {
			break
		}
		clients = append(clients, c)
	}
	return clients
}

func (a *absentees) remove(returned []roster.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range returned {
		delete(a.missing, c)
	}
}

// noteReturnedHere finds the clients that have connected to this node, also if they have left
// again.
func (w *Watch) noteReturnedHere() {
	a := &w.absent
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.missing) == 0 {
		return
	}
	seq := w.o.Timeline.Seq()
	since := timeline.Filter{
		Events: []reason.Event{reason.Connected}, After: a.read, Before: seq + 1,
	}
	for page := range w.o.Timeline.Pages(since) {
		for i := range page {
			delete(a.missing, roster.KeyOf(w.cfg.Load(), &page[i]))
		}
	}
	a.read = seq
}

// countReturned looks for the missing clients on all nodes. The timeline forgets events when many
// clients return at once, so it also looks at the sessions.
func (w *Watch) countReturned() {
	if !w.isShown() {
		return
	}
	w.expectProxied()
	w.noteReturnedHere()
	missing, _ := w.absent.count()
	isStillAway := func(c roster.Key) bool { return !w.o.EventLog.Roster.IsSucceeded(c) }
	w.absent.remove(slices.DeleteFunc(w.absent.some(missing), isStillAway))
	for wanted := range slices.Chunk(w.absent.some(missing), askedAtOnce) {
		if !w.findConnected(wanted) {
			return
		}
	}
}

// findConnected removes those of some clients that are connected. It returns false if a node has
// not responded, and the others should wait for the next count.
func (w *Watch) findConnected(wanted []roster.Key) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	found, err := w.absent.question.Send(ctx, wanted, "")
	if err != nil {
		return false
	}
	for _, node := range found.All {
		w.absent.remove(node.Value)
	}
	return len(found.Missing) == 0
}

func (w *Watch) connectedHere(
	_ context.Context, wanted []roster.Key,
) (found []roster.Key, _ error) {
	for _, c := range wanted {
		if s, ok := w.o.Broker.Session(c.ID, c.MountPoint); ok && s.Client() != nil {
			found = append(found, c)
		}
	}
	return found, nil
}
