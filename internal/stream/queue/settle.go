package queue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
)

// loadBytes is the size of messages at which load stops.
const loadBytes = 4 << 20

// load reads the first messages with some sorted ordinals, at least one.
func (d *dispatcher) load(ordinals []uint64) ([]store.Delivery, error) {
	all, bytes := make([]store.Delivery, 0, len(ordinals)), int64(0)
	for len(all) < len(ordinals) && bytes < loadBytes {
		rest, run := ordinals[len(all):], 1
		for run < min(len(rest), readAtOnce()) && rest[run] == rest[0]+uint64(run) {
			run++
		}
		span := store.Span{After: rest[0] - 1, To: rest[run-1]}
		found, err := d.log.Read(span, make([]store.Delivery, 0, run))
		if err != nil {
			return nil, err
		}
		if len(found) == 0 || found[len(found)-1].Ordinal != rest[len(found)-1] {
			return nil, fmt.Errorf("a message from %d to %d is missing", rest[0], span.To)
		}
		for i := range found {
			bytes += found[i].Message.Size()
		}
		all = append(all, found...)
	}
	return all, nil
}

// settle removes the messages that are finished, and waits for the store.
func (d *dispatcher) settle() error {
	slices.Sort(d.finished)
	for len(d.finished) > 0 {
		found, err := d.load(d.finished)
		if err != nil {
			return err
		}
		if err := part.CommitAndWait(d.log, broker.Unit{Settle: found}); err != nil {
			return err
		}
		d.finished = d.forget(d.finished, len(found))
	}
	if d.buryError != nil {
		return nil // The next tick tries again.
	}
	return d.bury()
}

// forget removes the entries of the first n ordinals, which are settled, and returns the others.
func (d *dispatcher) forget(ordinals []uint64, n int) []uint64 {
	for _, ordinal := range ordinals[:n] {
		delete(d.entries, ordinal)
		for _, m := range d.members {
			delete(m.declined, ordinal)
		}
	}
	d.oldest = time.Time{}
	return slices.Delete(ordinals, 0, n)
}

var errNoDeadLog = errors.New("the log of the dead letters is not open")

// bury moves the dying messages to the dead letters. One transaction does both, so a message is in
// exactly one of the logs. If the broker refuses it, the messages stay, and buryError says why.
func (d *dispatcher) bury() error {
	d.buryError = nil
	slices.Sort(d.dying)
	for len(d.dying) > 0 {
		if lookUp(d.queues, d.queues.deadLetters, d.queue.Key()) == nil {
			d.buryError = errNoDeadLog
			return nil
		}
		found, err := d.load(d.dying)
		if err != nil {
			return err
		}
		unit := broker.Unit{Settle: found}
		for _, stored := range found {
			e, m := d.entries[stored.Ordinal], original(stored.Message)
			letter, err := sealLetter(deadTopic(d.queue), m, e.attempts, e.cause, clock.Now())
			if err != nil {
				return err
			}
			unit.Publish = append(unit.Publish, letter)
		}
		done := make(chan error, 1)
		d.buryError = d.log.Commit(unit, func(err error) { done <- err })
		if d.buryError != nil {
			return nil
		}
		if err := <-done; err != nil {
			return err
		}
		d.dying = d.forget(d.dying, len(found))
	}
	return nil
}

// dropOld removes the messages that are older than max_age, unless a member has them. It works for
// at most one tick, and notes the time of the oldest message.
func (d *dispatcher) dropOld(ctx context.Context) error {
	isKnown, maxAge := !d.oldest.IsZero(), d.queue.MaxAge
	if d.log.Size().Messages == 0 || isKnown && (maxAge == 0 || time.Since(d.oldest) <= maxAge) {
		return nil
	}
	began, after, size := time.Now(), uint64(0), 1 // Mostly the first message is young enough.
	for ctx.Err() == nil && time.Since(began) < tick/2 {
		found, err := d.log.Read(wholeLog(after), make([]store.Delivery, 0, size))
		if err != nil || len(found) == 0 {
			return err
		}
		if after == 0 {
			d.oldest = d.acceptedAt(found[0].Message)
		}
		more := d.finishOld(found)
		if err := d.settle(); err != nil || !more {
			return err
		}
		after, size = found[len(found)-1].Ordinal, readAtOnce()
	}
	return nil
}

// finishOld finishes the first messages as long as they are too old, and reports whether all were.
func (d *dispatcher) finishOld(found []store.Delivery) bool {
	for _, stored := range found {
		if !d.isTooOld(stored.Message) {
			return false
		}
		if d.finishUnlessLent(stored.Ordinal) {
			d.counts.expired.Add(1)
		}
	}
	return true
}

// finishUnlessLent finishes a message that waits, and reports whether it has. All earlier messages
// must have been offered, or passed to it.
func (d *dispatcher) finishUnlessLent(ordinal uint64) bool {
	e := d.entries[ordinal]
	if e == nil {
		e = d.newEntry(ordinal)
	}
	if e.holder != nil || e.ending {
		return false
	}
	d.finish(ordinal, e)
	return true
}
