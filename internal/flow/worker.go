package flow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/pipe"
	"github.com/uniomq/unio/store"
)

// job is a message, and what the target gets for it.
type job struct {
	delivery store.Delivery
	m        *store.Message // the message that the flow is about
	id       string         // the same each time that the message is sent
	result   *result        // nil: it is not from the stage of the flow
	size     int64
	after    uint64        // of a message in memory: the ordinal of the stored one before it
	records  []sink.Record // nil: they are not made yet
	written  int           // about how many bytes the records have
	taken    []bool        // which records the target has
	err      error         // of the last attempt
	done     bool          // the message is settled

	fromStream bool // The next run reads the message from the stream again.

	doubts int    // attempts with a doubtful error
	seen   uint64 // the successes of the action when the target refused the message
	waited bool   // it has waited, because the target seemed to be at fault
}

// worker sends messages, in their order.
type worker struct {
	r      *runner
	number int
	c      *broker.Consumer
	room   *semaphore.Weighted
	// room limits them, so a worker that retries holds no other. nil only wakes the worker.
	jobs     pipe.Pipe[*job]
	todo     []*job
	refused  refused
	failures int       // attempts in a row
	resumed  time.Time // when it last stood still

	// committing counts the units that are not durable yet, and that the worker would wait for.
	committing    *atomic.Int32
	pacer         *broker.Pacer // It is nil until the first backlog.
	gaveUpOnNodes time.Time     // This is when it last stopped waiting for other nodes.

	hasLargeSlot   bool            // it has a slot of Flows.largeResults
	unawaitedBytes int64           // that it has published since it last waited for a commit
	lastCommit     chan struct{}   // closed when the commit that it must wait for is done; or nil
	crashLabel     context.Context // see withCrashLabel

	ctx  context.Context // after its end, no attempt begins
	last context.Context // ends the last attempt
	fail context.CancelCauseFunc

	message lang.Message
}

func (w *worker) run() {
	w.resumed = time.Now()
	w.crashLabel = crashLabelOf(w.r.crashKeys[0])
	defer w.releaseLargeSlot()
	for w.take(); w.ctx.Err() == nil && w.awaitTenant(); w.take() {
		if now := w.r.f.s.current.Load(); now.managed.Paused[w.r.f.name] || now.hasCrashed(w.r) {
			clock.Sleep(w.ctx, openRetry)
			w.resumed = time.Now()
			continue
		}
		if err := w.r.f.checkRights(); err != nil { // somebody may mend the rules
			w.failing("waits", err)
			clock.Sleep(w.ctx, openRetry)
			w.resumed = time.Now()
			continue
		}
		w.gather()
		if w.refused.waiting {
			w.probe()
		} else if _, err := w.step(w.due()); err != nil {
			w.releaseLargeSlot()
			w.retryLater(err)
		}
		w.review()
		w.releaseLargeSlot()
	}
}

// take waits until there is something to do.
func (w *worker) take() {
	if len(w.todo) == 0 {
		if len(w.refused.jobs) == 0 {
			w.r.status.oldest[w.number].Store(0)
			w.works() // also if the message at which it failed was given up
		} else {
			defer time.AfterFunc(w.refused.due(), func() { w.jobs.Put(nil) }).Stop()
		}
		w.todo = w.arrived()
	}
	for _, all := range [][]*job{w.refused.jobs, w.todo} {
		if len(all) > 0 {
			if at := w.accepted(all[0]); !at.IsZero() {
				w.r.status.oldest[w.number].Store(clock.Steady(at).UnixNano())
			}
			w.r.noteBusy()
			return
		}
	}
}

// gather waits for more messages, if the action makes one of many. A retry has waited already.
func (w *worker) gather() {
	g, gathers := w.r.a.Action.(sink.Gatherer)
	if !gathers || len(w.todo) == 0 {
		return
	}
	if w.failures == 0 {
		clock.Sleep(w.ctx, g.GatherTime())
	}
	w.jobs.Put(nil)
	w.todo = append(w.todo, w.arrived()...)
}

func (w *worker) arrived() []*job {
	return slices.DeleteFunc(w.jobs.Take(nil), func(j *job) bool { return j == nil })
}

// left returns the jobs that a worker has not finished before its end.
func (w *worker) left() []*job {
	return slices.Concat(w.refused.jobs, w.todo, w.arrived())
}

// maxBatch is the number of bytes after which a batch takes no further message.
const maxBatch = 1 << 20

// step makes one attempt with the next messages: as many as the target takes at once, and not more
// than most. It returns their number, and an error if some of them must be sent again.
func (w *worker) step(most int) (n int, _ error) {
	var batch []*job
	most = min(most, len(w.todo))
	batchLimit := maxBatch
	if w.r.f.tenant != "" {
		batchLimit = int(w.r.f.bounds.batch())
	}
	for records, size := 0, 0; n < most && records < w.r.a.Most() && size < batchLimit; n++ {
		if j := w.todo[n]; w.prepare(j) {
			batch, records, size = append(batch, j), records+len(j.records), size+j.written
		}
	}
	w.attempt(batch)
	var again []*job
	for _, j := range w.todo[:n] {
		if !j.done && (w.ctx.Err() != nil || !w.judge(j)) {
			again = append(again, j)
		}
	}
	clear(w.todo[:n])
	w.todo = w.todo[n-len(again):]
	if copy(w.todo, again) == 0 {
		return n, nil
	}
	return n, again[0].err
}

// prepare makes the records of a job. It returns false if there is nothing to send.
func (w *worker) prepare(j *job) bool {
	if j.records != nil {
		return true
	}
	switch err := w.evaluate(j, func() error { return w.apply(j) }); {
	case w.ctx.Err() != nil: // the message stays in the mailbox
	case errors.Is(err, errTooOld):
		w.giveUp(j, byAge, err)
	case errors.Is(err, errTombstone):
		w.r.f.tombstones.Add(1)
		w.settle(j)
	case err != nil:
		w.giveUp(j, byStatement, err)
	case len(j.records) == 0:
		w.r.status.without.Add(1)
		w.settle(j)
	default:
		return true
	}
	return false
}

// retryLater notes that an attempt has failed, and waits for the next one.
func (w *worker) retryLater(err error) {
	if w.ctx.Err() != nil {
		return
	}
	w.r.status.retries.Add(1)
	w.failing("is retrying", err)
	clock.Sleep(w.ctx, retryPause(w.failures))
	w.failures++
}

// evaluate calls a function that makes the records of a job from w.message.
func (w *worker) evaluate(j *job, work func() error) error {
	readShadow := func(id shadowID) (string, error) { return w.awaitShadow(j, id) }
	labeled := func() error { return withCrashLabel(w.crashLabel, work) }
	for {
		if err := w.r.f.evaluate(w.ctx, &w.message, labeled, readShadow); err != nil {
			j.records = nil
			return err
		}
		if !w.needsLargeSlot(j) {
			return nil
		}
		j.records = nil // Nobody waits while it has large results.
		if err := w.r.f.s.largeResults.Acquire(w.ctx, w.r.f.tenant); err != nil {
			return err
		}
		w.hasLargeSlot = true
	}
}

var errUnread = errors.New("the user of the flow may not get this message")

// apply makes the records of a job.
func (w *worker) apply(j *job) error {
	j.records = nil
	switch {
	case w.r.isStage(): // It needs the store, so an event from memory goes straight to the actions.
		return nil
	case j.result != nil:
		return w.applyResult(j)
	}
	if passes, err := w.check(j); !passes {
		return err
	}
	if err := w.r.f.checkShape(mode.Selected); err != nil {
		return err
	}
	if err := w.make(j, w.r.f.Statement, w.r.a); err != nil || len(j.records) > 0 {
		return err
	}
	return w.r.excluded(j.m)
}

// check fills w.message, and reports whether the statement is about the message of a job. The
// condition and the rights are those of now: the message may have come before the flow was changed,
// or while its mailbox was closed.
func (w *worker) check(j *job) (passes bool, _ error) {
	f := w.r.f
	if strings.HasPrefix(j.m.Topic, lang.RecordTopics) {
		err := f.fillRecord(&w.message, j)
		return err == nil, err
	}
	if isMadeUp(j.m) || f.isOwnProblem(j.m) || isResultTopic(j.m.Topic) {
		return false, nil
	}
	if !f.takes(j.m.Topic) {
		return false, w.r.excluded(j.m)
	}
	if !f.mayRead(j.m) {
		return false, errUnread
	}
	f.fill(&w.message, j.m, j.id)
	w.r.births.use(&w.message)
	passes, err := f.Statement.Check(&w.message)
	if passes || err != nil {
		return passes, err
	}
	return false, w.r.excluded(j.m)
}

// maxResults is how many results a message may have.
const maxResults = 10_000

var errResults = errors.New("the message has more than 10,000 results, or more than 16 MiB of them")

// make makes the records of a job from w.message. Each result has an id of its own, because targets
// leave out what has the id of an earlier one.
func (w *worker) make(j *job, s *lang.Statement, a *flowfile.Action) error {
	j.records = nil
	return s.Run(&w.message, func(o lang.Output) error { return w.addRecord(j, a, o) })
}

func (w *worker) addRecord(j *job, a *flowfile.Action, o lang.Output) error {
	r, err := a.Make(&w.message, o)
	if m, ok := r.(*store.Message); ok {
		name := m.Topic
		m.Topic = w.r.f.mount + name
		if !w.r.f.may(broker.ActionPublish, m) {
			return w.r.f.denied("publish to", name)
		}
		if err := w.r.f.checkRecordSize(m); err != nil {
			return err
		}
	}
	if len(j.records) == maxResults || w.message.Written() > maxBytes {
		return errResults
	}
	j.records, j.written = append(j.records, r), w.message.Written()
	if w.r.f.bounded() && j.recordBytes() > w.r.f.bounds.results() {
		return fmt.Errorf("the results of the message take more than the %d KiB that "+
			"memory_limit leaves a tenant", w.r.f.bounds.results()>>10)
	}
	w.message.ID = j.id + "." + strconv.Itoa(len(j.records))
	return err
}

var errTooOld = errors.New("max_age has passed")

// expire gives up a message that has failed, if it has waited for longer than max_age.
func (w *worker) expire(j *job) bool {
	if w.tooOld(j) {
		w.giveUp(j, byAge, fmt.Errorf("%w: %w", errTooOld, j.err))
	}
	return j.done
}

// tooOld reports whether a job has waited for longer than max_age.
func (w *worker) tooOld(j *job) bool {
	return w.r.a.MaxAge > 0 && w.r.f.s.o.Broker.AgeOf(j.delivery.Message.Accepted) > w.r.a.MaxAge
}

// accepted returns the instant at which the broker has accepted the message of a job, or zero.
func (w *worker) accepted(j *job) time.Time {
	return w.r.f.s.o.Broker.AcceptedAt(j.delivery.Message)
}
