package flow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// attempt is try for the action of the worker, with its counters.
func (w *worker) attempt(all []*job) {
	if len(all) == 0 || !clock.Sleep(w.ctx, w.r.status.pause()) {
		return
	}
	began := time.Now()
	w.r.status.inAttempts.Add(int64(len(all)))
	sent := w.try(w.r.a, all)
	w.r.status.inAttempts.Add(-int64(len(all)))
	if len(sent) > 0 {
		w.r.status.sent.Add(int64(len(sent)))
		w.r.status.answered(time.Since(began))
		w.traced("sent", nil, sent...)
		w.passed(sent)
	}
	if len(sent) == len(all) {
		w.works()
	}
	for _, j := range all {
		w.r.status.throttle(sink.RetryAfter(j.err))
	}
}

// try puts the results of some messages into a target once. It settles and returns the messages of
// which the target has all results. The others get their error.
func (w *worker) try(a *flowfile.Action, all []*job) (sent []*job) {
	if !w.awaitTenant() {
		return nil
	}
	defer func() { w.r.f.countResults(sent) }()
	if _, ok := a.Action.(*publisher); ok {
		for i, err := range inParts(all, w.batchSize(all), sink.IsPermanent, w.publishBatch) {
			all[i].err = err
		}
		return slices.DeleteFunc(slices.Clone(all), func(j *job) bool { return !j.done })
	}
	w.put(a, all)
	sent = slices.DeleteFunc(slices.Clone(all), func(j *job) bool { return j.err != nil })
	if len(sent) > 0 && w.commit(sent, nil) != nil {
		return nil
	}
	return sent
}

// publishBatch is publish, once the subscribers have room. It returns the result for each message.
func (w *worker) publishBatch(batch []*job) error {
	w.awaitSubscribers(batch)
	most := len(batch)
	if w.r.f.tenant != "" { // No message waits for the rate of those after it.
		most = 1
	}
	return sink.Results(inParts(batch, most, sink.IsPermanent, w.publish))
}

// publish publishes the results of some messages, and settles these in the same unit.
func (w *worker) publish(all []*job) error {
	var messages []*store.Message
	for _, j := range all {
		for _, r := range j.records {
			messages = append(messages, r.(*store.Message))
		}
	}
	if err := w.charge(messages); err != nil {
		return err
	}
	return w.commitInSlot(all, messages)
}

// commitInSlot is commit for new messages. Routing them is work of the flow's tenant, and they take
// its memory until the store has them.
func (w *worker) commitInSlot(all []*job, publish []*store.Message) error {
	tenant, slots := w.r.f.tenant, &w.r.f.s.slots.ofTenants
	if tenant == "" {
		return w.commit(all, publish)
	}
	if err := slots.Acquire(w.ctx, tenant); err != nil {
		return err
	}
	if w.mustAwaitCommit(publish) {
		w.lastCommit = make(chan struct{})
		defer func() { w.lastCommit = nil }()
	}
	err := w.commit(all, publish)
	slots.Release(tenant)
	if err == nil && w.lastCommit != nil {
		select {
		case <-w.lastCommit:
		case <-w.ctx.Done():
		}
	}
	return err
}

// put sends the records that the target does not have yet.
func (w *worker) put(a *flowfile.Action, all []*job) {
	var records []sink.Record
	for _, j := range all {
		if len(j.taken) != len(j.records) {
			j.taken = make([]bool, len(j.records))
		}
		for i, r := range j.records {
			if !j.taken[i] {
				records = append(records, r)
			}
		}
	}
	results := inParts(records, a.Most(), func(err error) bool { return w.refuses(all[0], err) },
		func(some []sink.Record) error {
			return withCrashLabel(w.crashLabel, func() error { return sendTo(w.last, a, some) })
		})
	for _, j := range all {
		j.err = nil
		for i := range j.taken {
			if j.taken[i] {
				continue
			}
			err := results[0]
			results, j.taken[i] = results[1:], err == nil
			// A message is refused only when none of its records is left to be sent again.
			if j.err == nil || err != nil && w.refuses(j, j.err) && !w.refuses(j, err) {
				j.err = err
			}
		}
	}
}

// inParts sends items, at most so many at once, and returns the result of each. It halves a part
// that is refused as a whole, to find the items at fault. Any other error also counts for the items
// after it, which are not sent.
func inParts[T any](items []T, most int, refuses func(error) bool, send func([]T) error) []error {
	var results []error
	stops := func(err error) bool { return err != nil && !refuses(err) }
	for some := range slices.Chunk(items, most) {
		from, err := len(results), send(some)
		if p, ok := errors.AsType[*sink.Partial](err); ok {
			results, some, err = append(results, p.First...), some[len(p.First):], p.Rest
		}
		each, ok := errors.AsType[sink.Results](err)
		switch {
		case ok && len(each) == len(some):
		case len(some) > 1 && err != nil && refuses(err):
			each = inParts(some, (len(some)+1)/2, refuses, send)
		default:
			each = slices.Repeat([]error{err}, len(some))
		}
		results = append(results, each...)
		each = results[from:]
		if i := slices.IndexFunc(each, stops); i >= 0 {
			return append(results, slices.Repeat(each[i:i+1], len(items)-len(results))...)
		}
	}
	return results
}

// sendTo sends records. Those at which the action panics are refused, or they would do so for ever.
func sendTo(ctx context.Context, a *flowfile.Action, records []sink.Record) (err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	var fault error
	defer func() {
		if fault != nil {
			err = sink.Permanent(fault)
		}
	}()
	defer value.Contain(&fault)
	explain := func(err error) error {
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
			return fmt.Errorf("the target did not respond in time (timeout is %v)", a.Timeout)
		}
		return err
	}
	err = a.Send(ctx, records)
	if p, ok := errors.AsType[*sink.Partial](err); ok {
		return p.First.Then(explain(p.Rest))
	}
	if each, ok := errors.AsType[sink.Results](err); ok {
		for i := range each {
			each[i] = explain(each[i])
		}
	}
	return explain(err)
}

// settle finishes a message that has no result.
func (w *worker) settle(j *job) {
	if err := w.commit([]*job{j}, nil); err != nil {
		w.fail(err)
	}
}

// commit settles some messages, and publishes others in the same unit.
func (w *worker) commit(all []*job, publish []*store.Message) error {
	u := broker.Unit{Settle: make([]store.Delivery, len(all)), Publish: publish}
	u.Backlog = len(publish) > 0 && w.waitsForNodes(all[0])
	var size int64
	for i, j := range all {
		u.Settle[i] = j.delivery
		size += j.size
	}
	committing := w.committing
	committing.Add(1)
	awaited := w.lastCommit
	err := w.c.Commit(u, func(err error) {
		committing.Add(-1)
		w.room.Release(size)
		if awaited != nil {
			close(awaited)
		}
		if err != nil {
			w.fail(err)
		}
	})
	if err != nil {
		committing.Add(-1)
	}
	switch {
	case errors.Is(err, broker.ErrMailboxClosed):
		w.fail(err)
		return err
	case errors.Is(err, mqtt.QuotaExceeded):
		return err // a mailbox is full, perhaps for a moment
	case err != nil:
		return sink.Permanent(err)
	}
	for _, j := range all {
		j.done = true
		w.r.status.count(j, -1)
	}
	return nil
}
