package flow

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// This file decides whether a message or the target is at fault when the target refuses it: see
// ADR 78.

const (
	alike    = 20          // so many like refusals in a row are the fault of the target
	linger   = time.Second // how long a refused message waits to see whether more follow
	patience = 9           // attempts after which a doubtful error counts as a refusal
	recheck  = 3           // further ones, after the target has taken a later message
	probes   = 100         // later messages that a worker tries between two pauses
)

// streak has the refusals of an action since its last success.
type streak struct {
	successes atomic.Uint64
	blamed    atomic.Bool // the target is at fault

	mu     sync.Mutex
	counts map[string]int
}

// particulars are the parts of an error that differ from one message to the next.
var particulars = lazyregexp.New(`"[^"]*"|'[^']*'|\[[^]]*]|\S*\d\S*`)

// code finds the first status or error number.
var code = lazyregexp.New(`\b\d{3,5}\b`)

func (s *streak) refused(err error) {
	text := fmt.Sprintf("%.500s", err)
	kind := fmt.Sprintf("%s %.60s", code.FindString(text), particulars.ReplaceAllString(text, ""))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts == nil || len(s.counts) > 1000 {
		s.counts = make(map[string]int)
	}
	if s.counts[kind]++; s.counts[kind] >= alike {
		s.blamed.Store(true)
	}
}

func (s *streak) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.successes.Add(1)
	s.blamed.Store(false)
	clear(s.counts)
}

// refused are the messages of a worker that the target has refused, in their order. They are not
// given up yet.
type refused struct {
	jobs    []*job
	last    time.Time // when the last one was refused
	waiting bool      // the target seems to be at fault
	// The target has taken a later message, so those that have waited get a last attempt.
	final bool
}

// due returns how long the worker may wait for new messages.
func (r *refused) due() time.Duration {
	if r.waiting {
		return 0
	}
	return linger - time.Since(r.last)
}

// refuses reports whether an error means that a message is not simply sent again.
func (w *worker) refuses(j *job, err error) bool {
	return sink.IsPermanent(err) ||
		sink.IsDoubtful(err) && (w.refused.waiting || j.doubts >= patience)
}

// retries reports whether a message that has failed is simply sent again, and counts the attempt.
func (w *worker) retries(j *job) bool {
	if w.refuses(j, j.err) {
		return false
	}
	if sink.IsDoubtful(j.err) {
		j.doubts++
	}
	return true
}

// judge looks at a message that has failed. It returns false if the message must be sent again.
func (w *worker) judge(j *job) bool {
	_, published := w.r.a.Action.(*publisher)
	switch {
	case w.retries(j):
		w.traced("retried", j.err, j)
		return w.expire(j)
	case published, j.waited && w.refused.final:
		w.giveUp(j, byTarget, j.err)
		return j.done
	}
	j.records, j.seen = nil, w.r.streak.successes.Load() // records are not counted in room
	w.r.streak.refused(j.err)
	w.refused.jobs, w.refused.last = append(w.refused.jobs, j), time.Now()
	return true
}

// passed notes that the target has taken some messages.
func (w *worker) passed(sent []*job) {
	w.failures = 0
	w.r.streak.end()
	if slices.ContainsFunc(sent, func(j *job) bool { return j.waited }) {
		w.refused.final = false // the target was at fault
	}
}

// review decides about the refused messages, as far as that is possible.
func (w *worker) review() {
	r, successes := &w.refused, w.r.streak.successes.Load()
	for len(r.jobs) > 0 && w.ctx.Err() == nil {
		j := r.jobs[0]
		passed := j.seen != successes
		switch {
		case passed && (r.waiting || sink.IsDoubtful(j.err)):
			w.requeue(true)
		case r.waiting, w.r.streak.blamed.Load(), sink.IsDoubtful(j.err):
			r.waiting = true
			return
		case !passed && r.due() > 0:
			return
		default:
			if w.giveUp(j, byTarget, j.err); j.done {
				r.jobs[0], r.jobs = nil, r.jobs[1:]
			}
		}
	}
	r.waiting = false
}

// requeue puts the refused messages before all others again.
func (w *worker) requeue(final bool) {
	for _, j := range w.refused.jobs {
		j.waited, j.doubts = true, 0
		if final {
			j.doubts = patience - recheck
		}
	}
	w.todo, w.failures = append(w.refused.jobs, w.todo...), 0
	w.refused = refused{final: final}
}

// probe tries the oldest message that waits. If the target still refuses it, probe tries later
// messages: if the target takes one of them, it is not at fault.
func (w *worker) probe() {
	r, j := &w.refused, w.refused.jobs[0]
	if w.expire(j) || !w.prepare(j) {
		if j.done {
			r.jobs[0], r.jobs = nil, r.jobs[1:]
		}
		return
	}
	if w.attempt([]*job{j}); j.done {
		r.jobs = r.jobs[1:]
		w.requeue(false)
		return
	}
	j.records = nil
	left := probes
	switch {
	case !w.refuses(j, j.err):
		left = 0
	case sink.IsDoubtful(j.err): // a target that is ill gets few, so hardly one overtakes
		left = max(alike-len(r.jobs), 1)
	}
	passed := func() bool { return j.seen != w.r.streak.successes.Load() }
	for left > 0 && len(w.todo) > 0 && !passed() {
		n, err := w.step(left)
		if left -= n; err != nil {
			break
		}
	}
	if !passed() {
		w.retryLater(fmt.Errorf("messages are queued, because the target accepts none: %w", j.err))
	}
}
