package flow

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// maxUnstoredProblems is how many events wait in memory for one action. Further ones are dropped,
// and counted. A tenant's actions get a tenth of that.
const maxUnstoredProblems = 500

// unstoredProblems sends the events about problems that the store cannot take, for lack of room or
// of a quorum. It calls the actions on this node, without their mailboxes, wherever those are.
type unstoredProblems struct {
	s       *environment
	ctx     context.Context
	cancel  context.CancelFunc
	sending sync.WaitGroup

	mu     sync.Mutex
	queues map[string]*problemQueue // by the ids of the runners; each has a goroutine
}

// A problemQueue has the events of one action, the oldest first.
type problemQueue struct {
	jobs  []*job
	owed  []*atomic.Int64 // Each counts the job with its index until that is finished.
	cause string          // why the last attempt has failed; empty if it has not
}

func newUnstoredProblems(s *environment) *unstoredProblems {
	u := &unstoredProblems{s: s, queues: make(map[string]*problemQueue)}
	u.ctx, u.cancel = context.WithCancel(context.Background())
	return u
}

func (u *unstoredProblems) add(r *runner, m *store.Message, owed *atomic.Int64) {
	limit := maxUnstoredProblems
	if r.f.tenant != "" {
		limit /= 10
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	q := u.queues[r.id]
	if q == nil {
		q = new(problemQueue)
		u.queues[r.id] = q
		u.sending.Go(func() { u.drain(r.id, q) })
	}
	r.status.matched.Add(1)
	if len(q.jobs) >= limit {
		r.status.dropped[broker.DropQueueFull].Add(1)
		return
	}
	q.jobs = append(q.jobs, &job{m: m, id: rand.Text()})
	q.owed = append(q.owed, owed)
	owed.Add(1)
}

// drain sends the events of an action until there are none left. It looks the action up for each
// attempt, because an operator may mend it meanwhile.
func (u *unstoredProblems) drain(id string, q *problemQueue) {
	failures := 0
	for j := u.next(id, q); j != nil; j = u.next(id, q) {
		r := u.s.current.Load().runners[id]
		var err error
		if r != nil {
			err = u.attempt(r, j)
		}
		if err == nil {
			failures = 0
			u.finish(q)
			continue
		}
		u.noteFailure(q, r.f.tell(err).Error())
		clock.Sleep(u.ctx, max(retryPause(failures), min(sink.RetryAfter(err), maxPause)))
		failures++
	}
}

// next returns the oldest event of a queue. It removes the queue, and returns nil, if that is empty
// or the broker stops.
func (u *unstoredProblems) next(id string, q *problemQueue) *job {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(q.jobs) > 0 && u.ctx.Err() == nil {
		return q.jobs[0]
	}
	if len(q.jobs) > 0 {
		u.s.o.Log.Warn(fmt.Sprintf("The action %s stops with %d events about problems that were "+
			"only in memory. With persistence, the next start sends them.", id[len(mailboxIDs):], len(q.jobs)))
	}
	delete(u.queues, id)
	return nil
}

func (u *unstoredProblems) finish(q *problemQueue) {
	u.mu.Lock()
	defer u.mu.Unlock()
	q.owed[0].Add(-1)
	q.jobs, q.owed, q.cause = slices.Delete(q.jobs, 0, 1), slices.Delete(q.owed, 0, 1), ""
}

func (u *unstoredProblems) noteFailure(q *problemQueue, cause string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	q.cause = cause
}

var errPaused = errors.New("the flow is paused")

// attempt sends one event. It returns an error if the event must be sent again.
func (u *unstoredProblems) attempt(r *runner, j *job) error {
	if now := u.s.current.Load(); now.managed.Paused[r.f.name] || now.hasCrashed(r) {
		return errPaused
	}
	if err := r.f.checkUser(); err != nil {
		return err
	}
	w := &worker{r: r, ctx: u.ctx, last: u.ctx, crashLabel: crashLabelOf(r.crashKeys[0])}
	defer w.releaseLargeSlot()
	giveUp := func(kind int, cause error) { // There is no room for a dead letter.
		r.note(kind, r.f.tell(cause))
		r.status.dropped[broker.DropStoreFull].Add(1)
	}
	j.records = nil
	err := w.evaluate(j, func() error { return w.apply(j) })
	switch {
	case u.ctx.Err() != nil:
		return u.ctx.Err()
	case err != nil:
		giveUp(byStatement, err)
		return nil
	case len(j.records) == 0:
		r.status.filtered.Add(1)
		return nil
	}
	w.sendUnstored(j)
	switch {
	case j.err == nil:
		r.status.sent.Add(1)
		r.f.countResults([]*job{j})
	case w.retries(j):
		r.status.retries.Add(1)
		return j.err
	default:
		giveUp(byTarget, j.err)
	}
	return nil
}

// sendUnstored sends the records of a job, and sets its error. An action that republishes does so
// at QoS 0 and without retaining, which needs no store.
func (w *worker) sendUnstored(j *job) {
	if _, ok := w.r.a.Action.(*publisher); !ok {
		w.put(w.r.a, []*job{j})
		return
	}
	j.err = nil
	for _, record := range j.records {
		m := record.(*store.Message)
		m.QoS, m.Retain = 0, false
		err := w.charge([]*store.Message{m})
		if err == nil {
			err = w.r.f.s.o.Broker.Publish(m)
		}
		if err != nil {
			j.err = sink.Permanent(err)
		}
	}
}

func (u *unstoredProblems) end() {
	u.cancel()
	u.sending.Wait()
}

// An UnstoredProblem describes an action that fails to send events from memory.
type UnstoredProblem struct {
	Flow, Action string // Flow is a qualified name.
	Events       int
	Cause        string
}

// UnstoredProblems returns the actions that fail to send events from this node's memory.
func (s *Flows) UnstoredProblems() (all []UnstoredProblem) {
	u := s.executor.events.unstored
	u.mu.Lock()
	defer u.mu.Unlock()
	for id, q := range u.queues {
		if q.cause != "" {
			name, action, _ := strings.Cut(id[len(mailboxIDs):], "/")
			all = append(all, UnstoredProblem{name, action, len(q.jobs), q.cause})
		}
	}
	slices.SortFunc(all, func(a, b UnstoredProblem) int {
		return cmp.Or(cmp.Compare(a.Flow, b.Flow), cmp.Compare(a.Action, b.Action))
	})
	return all
}

// isBehind reports whether events wait in memory for one of some actions. A stored event would
// overtake them.
func (u *unstoredProblems) isBehind(runners []*runner) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.ContainsFunc(runners, func(r *runner) bool { return u.queues[r.id] != nil })
}
