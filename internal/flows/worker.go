package flows

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/clock"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/value"
	"github.com/uniomq/unio/internal/pipe"
	"github.com/uniomq/unio/internal/sink"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// job is a message, and what the target gets for it.
type job struct {
	delivery store.Delivery
	m        *store.Message // the message that the flow is about
	id       string         // the same each time that the message is sent
	size     int64
	records  []sink.Record
	written  int // about how many bytes the records have
}

// worker sends messages, in their order.
type worker struct {
	r      *runner
	c      *broker.Consumer
	room   *semaphore.Weighted
	jobs   pipe.Pipe[*job] // room limits them, so a worker that tries again holds no other
	oldest *atomic.Int64   // see status

	ctx  context.Context // after its end, no attempt begins
	last context.Context // ends the last attempt
	fail context.CancelCauseFunc

	message flow.Message
}

func (w *worker) run() {
	for all := w.jobs.Take(nil); len(all) > 0; all = w.jobs.Take(nil) {
		for len(all) > 0 && w.ctx.Err() == nil {
			if at := w.accepted(all[0]); !at.IsZero() {
				w.oldest.Store(clock.Steady(at).UnixNano())
			}
			if err := w.r.f.checkRights(); err != nil { // somebody may mend the rules
				w.r.fail("waits", err)
				sleep(w.ctx, openRetry)
				continue
			}
			n := w.handle(all)
			clear(all[:n])
			all = all[n:]
		}
		w.oldest.Store(0)
	}
}

// maxBatch is the number of bytes after which a batch takes no further message.
const maxBatch = 1 << 20

// handle makes the results of the first messages, as many as the target takes at once, and puts
// them into the target. It returns the number of these messages.
func (w *worker) handle(all []*job) (n int) {
	var ready []*job
	for records, size := 0, 0; n < len(all) && records < w.r.a.Most() && size < maxBatch; n++ {
		j := all[n]
		switch err := w.evaluate(j, func() error { return w.apply(j) }); {
		case w.ctx.Err() != nil: // the message stays in the mailbox
			return n
		case err != nil:
			w.giveUp(j, byStatement, err)
		case len(j.records) == 0:
			w.r.status.without.Add(1)
			w.settle(j)
		default:
			ready, records = append(ready, j), records+len(j.records)
			size += j.written
		}
	}
	w.send(ready)
	return n
}

// evaluate calls a function that makes the records of a job from w.message.
func (w *worker) evaluate(j *job, work func() error) error {
	err := w.r.f.s.seats.evaluate(w.ctx, &w.message, work)
	if err != nil {
		j.records = nil
	}
	return err
}

var errUnread = errors.New("the user of the flow may not get this message")

// apply applies the statement to the message of a job. The condition and the rights are those of
// now: the message may have come before the flow was changed, or while its mailbox was closed.
func (w *worker) apply(j *job) error {
	f := w.r.f
	if !f.Statement.Takes(j.m.Topic) || isMadeUp(j.m) {
		return nil
	}
	if !f.mayRead(j.m) {
		return errUnread
	}
	f.source.fill(&w.message, j.m, j.id)
	if passes, err := f.Statement.Check(&w.message); !passes {
		return err
	}
	return w.make(j, f.Statement, w.r.a)
}

// maxResults is how many results a message may have.
const maxResults = 10_000

var errResults = errors.New("the message has more than 10,000 results, or more than 16 MiB of them")

// make makes the records of a job from w.message. Each result has an id of its own, because targets
// leave out what has the id of an earlier one.
func (w *worker) make(j *job, s *flow.Statement, a *flowfile.Action) error {
	j.records = nil
	return s.Run(&w.message, func(o flow.Output) error {
		r, err := a.Make(&w.message, o)
		if m, ok := r.(*store.Message); ok && !w.r.f.may(broker.ActionPublish, m) {
			return w.r.f.denied("publish", m.Topic)
		}
		if len(j.records) == maxResults || w.message.Written() > maxBytes {
			return errResults
		}
		j.records, j.written = append(j.records, r), w.message.Written()
		w.message.ID = j.id + "." + strconv.Itoa(len(j.records))
		return err
	})
}

// send puts the results of some messages into the target. If the target will never take one of
// them, send finds out which one it is.
func (w *worker) send(all []*job) {
	if len(all) == 0 || w.ctx.Err() != nil {
		return
	}
	err := w.insist(w.r.a, all)
	switch {
	case err == nil:
		w.r.status.sent.Add(int64(len(all)))
		w.traced("sent", nil, all...)
	case !sink.IsPermanent(err): // the action ends, and others will send the messages
	case errors.Is(err, errTooOld):
		for ; len(all) > 0 && w.tooOld(all[0]); all = all[1:] {
			w.giveUp(all[0], byAge, err)
		}
		w.send(all)
	case len(all) == 1:
		w.giveUp(all[0], byTarget, err)
	default:
		half := len(all) / 2
		w.send(all[:half])
		w.send(all[half:])
	}
}

var errTooOld = errors.New("max_age has passed")

// tooOld reports whether a job has waited for longer than max_age.
func (w *worker) tooOld(j *job) bool {
	return w.r.a.MaxAge > 0 && time.Since(w.accepted(j)) > w.r.a.MaxAge
}

// accepted returns the instant at which the broker has accepted the message of a job, or zero.
func (w *worker) accepted(j *job) time.Time {
	return w.r.f.s.o.Broker.AcceptedAt(j.delivery.Message)
}

// insist tries until the target has the results, or refuses them for ever.
func (w *worker) insist(a *flowfile.Action, all []*job) error {
	for failures := 0; ; failures++ {
		began := time.Now()
		err := w.try(a, all)
		if err == nil || sink.IsPermanent(err) {
			w.r.works(time.Since(began))
			return err
		}
		if w.ctx.Err() != nil {
			return err
		}
		w.r.status.retries.Add(1)
		w.r.fail("tries again", err)
		w.traced("retried", err, all[0])
		if w.tooOld(all[0]) {
			return sink.Permanent(fmt.Errorf("%w: %w", errTooOld, err))
		}
		if !sleep(w.ctx, backoff(failures)) {
			return err
		}
	}
}

// try puts the results of some messages into the target once, and settles the messages.
func (w *worker) try(a *flowfile.Action, all []*job) error {
	var records []sink.Record
	for _, j := range all {
		records = append(records, j.records...)
	}
	if _, ok := a.Action.(*publisher); ok {
		messages := make([]*store.Message, len(records))
		for i, r := range records {
			messages[i] = r.(*store.Message)
		}
		return w.commit(all, messages)
	}
	for some := range slices.Chunk(records, a.Most()) {
		ctx, cancel := context.WithTimeout(w.last, a.Timeout)
		err := sendTo(ctx, a, some)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) {
			return fmt.Errorf("the target has not answered in time (timeout is %v)", a.Timeout)
		} else if err != nil {
			return err
		}
	}
	return w.commit(all, nil)
}

// sendTo sends records. Those at which the action panics are refused, or they would do so for ever.
func sendTo(ctx context.Context, a sink.Action, records []sink.Record) (err error) {
	var fault error
	defer func() {
		if fault != nil {
			err = sink.Permanent(fault)
		}
	}()
	defer value.Contain(&fault)
	return a.Send(ctx, records)
}

// settle finishes a message, and publishes others with that.
func (w *worker) settle(j *job, messages ...*store.Message) {
	if err := w.commit([]*job{j}, messages); err != nil && w.ctx.Err() == nil {
		w.fail(err)
	}
}

// commit settles some messages, and publishes others in the same unit.
func (w *worker) commit(all []*job, publish []*store.Message) error {
	u := broker.Unit{Settle: make([]store.Delivery, len(all)), Publish: publish}
	var size int64
	for i, j := range all {
		u.Settle[i] = j.delivery
		size += j.size
	}
	err := w.c.Commit(u, func(err error) {
		w.room.Release(size)
		if err != nil {
			w.fail(err)
		}
	})
	switch {
	case errors.Is(err, broker.ErrMailboxClosed):
		w.fail(err)
		return err
	case errors.Is(err, mqtt.QuotaExceeded):
		return err // a mailbox is full, perhaps for a moment
	case err != nil:
		return sink.Permanent(err)
	}
	return nil
}
