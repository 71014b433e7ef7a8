package queue

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/mqtt"
)

const (
	// tick is how often a dispatcher that is in use looks at the time.
	tick = 500 * time.Millisecond
	// maxRest bounds the wait for a message to get too old, because the clock may be set meanwhile.
	maxRest = time.Minute
	// pullPatience is how long a pull waits for messages. It is less than fanout.Timeout.
	pullPatience = 2 * time.Second
	// maxLoans is how many messages one member may have, and how many it may have declined.
	maxLoans = 1000
	// declineTime is how long a member is not offered a message that it could not receive.
	declineTime = 30 * time.Second

	// A message is a suspect once suspectAfter members have left with it. It then waits before each
	// further attempt, and is lent alone. Only a message that was alone becomes a dead letter.
	suspectAfter                 = 2
	firstBackoff, longestBackoff = 250 * time.Millisecond, 30 * time.Second
	// While maxSuspects wait, no new message is lent. So a member that always crashes turns few
	// messages into dead letters.
	maxSuspects = 100
)

// dispatcher lends the messages of a queue to its members, and settles them. It runs on the node
// that owns the queue. It keeps no messages in memory, only the ordinals of those that it has lent.
type dispatcher struct {
	queues *Queues
	queue  *catalog.Queue
	log    *broker.Log
	counts *counts
	epoch  uint64

	pulls    chan *waitingPull
	reports  chan report
	purges   chan chan purged
	ended    chan struct{}
	snapshot atomic.Pointer[snapshot]

	// Only the goroutine of run uses the fields below.
	members   map[memberID]*borrower
	reporters map[uint64]time.Time // This has the time of the last sign of life of each.
	waiting   []*waitingPull       // The oldest comes first.
	// Each unsettled message up to the ordinal offered has an entry, and no later one has.
	offered uint64
	entries map[uint64]*entry
	// returned are the sorted ordinals of the entries that wait for another member.
	returned []uint64
	suspects int // This many of them are suspects.
	// finished are the ordinals to settle, and dying those to move to the dead letters.
	finished, dying []uint64
	// buryError says why messages cannot become dead letters now. They stay in dying.
	buryError error
	// oldest is when the oldest message was accepted. It is zero if that must be read again.
	oldest time.Time
}

// entry is the state of a message that has been offered, and is not settled.
type entry struct {
	holder   *borrower // It is nil unless a member has the message.
	attempts int
	// retryAt is when a suspect may be lent again. It is zero for other messages.
	retryAt time.Time
	// expires is when the Message Expiry Interval ends. It is zero without one.
	expires time.Time
	ending  bool   // The entry is in finished or in dying.
	cause   string // This is why it is in dying.
}

func (e *entry) isSuspect() bool { return !e.retryAt.IsZero() }

// borrower is a member as its dispatcher knows it.
type borrower struct {
	client, node string
	loans        map[uint64]bool
	// declined has the messages that the broker could not deliver to the member, since declinedAt.
	declined   map[uint64]bool
	declinedAt time.Time
}

type waitingPull struct {
	pull
	since     time.Time
	abandoned atomic.Bool // Nobody waits for the answer any more.
	answer    chan []lentMessage
}

func newDispatcher(s *Queues, q *catalog.Queue, l *broker.Log, n *counts) *dispatcher {
	d := &dispatcher{
		queues: s, queue: q, log: l, counts: n, epoch: rand.Uint64(),
		pulls: make(chan *waitingPull), reports: make(chan report), ended: make(chan struct{}),
		purges:  make(chan chan purged),
		members: make(map[memberID]*borrower), reporters: make(map[uint64]time.Time),
		entries: make(map[uint64]*entry),
	}
	d.snapshot.Store(new(snapshot))
	return d
}

// pull waits for the loans of a member. Any goroutine may call it.
func (d *dispatcher) pull(ctx context.Context, p pull) (loans, error) {
	w := &waitingPull{pull: p, since: time.Now(), answer: make(chan []lentMessage, 1)}
	if err := submit(ctx, d, d.pulls, w); err != nil {
		return loans{}, err
	}
	select {
	case messages := <-w.answer:
		return loans{Epoch: d.epoch, Messages: messages, Filter: d.queue.Filters[0]}, nil
	case <-d.ended:
		return loans{}, errNotOpen
	case <-ctx.Done():
		w.abandoned.Store(true)
		return loans{}, ctx.Err()
	}
}

// report passes on a report. Any goroutine may call it.
func (d *dispatcher) report(ctx context.Context, r report) error {
	return submit(ctx, d, d.reports, r)
}

func submit[T any](ctx context.Context, d *dispatcher, to chan T, request T) error {
	select {
	case to <- request:
		return nil
	case <-d.ended:
		return errNotOpen
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run dispatches until ctx ends, or the log fails.
func (d *dispatcher) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	defer close(d.ended)
	arrived := make(chan struct{}, 1)
	watching.Go(func() {
		for seen := uint64(0); d.log.Await(ctx, seen) == nil; {
			seen = d.log.Size().Newest
			signal(arrived)
		}
	})
	timer := time.NewTimer(tick)
	defer timer.Stop()
	isResting := false
	for {
		hasTidied := false
		select {
		case w := <-d.pulls:
			d.addPull(w)
		case r := <-d.reports:
			d.apply(r)
		case answer := <-d.purges:
			if err := d.answerPurge(ctx, answer); err != nil {
				return err
			}
		case <-arrived:
		case <-timer.C:
			hasTidied = true
			if err := d.tidy(ctx); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}
		d.takeRequests()
		if err := d.answerPulls(); err != nil {
			return err
		}
		if err := d.settle(); err != nil {
			return err
		}
		if hasTidied {
			rest := d.untilTidy()
			isResting = rest > tick
			timer.Reset(rest)
		} else if isResting {
			isResting = false
			timer.Reset(tick)
		}
	}
}

// untilTidy returns how long tidy has nothing to do, unless a request or a message arrives.
func (d *dispatcher) untilTidy() time.Duration {
	switch {
	case len(d.members) > 0 || len(d.reporters) > 0 || len(d.dying) > 0:
		return tick
	case d.log.Size().Messages == 0:
		return math.MaxInt64
	case d.oldest.IsZero():
		return tick
	case d.queue.MaxAge == 0:
		return math.MaxInt64
	default:
		return min(max(d.queue.MaxAge-time.Since(d.oldest), tick), maxRest)
	}
}

// takeRequests takes the requests that wait, so that their outcomes share one transaction.
func (d *dispatcher) takeRequests() {
	for range maxLoans {
		select {
		case w := <-d.pulls:
			d.addPull(w)
		case r := <-d.reports:
			d.apply(r)
		default:
			return
		}
	}
}

func (d *dispatcher) addPull(w *waitingPull) {
	d.reporters[w.Member.Reporter] = w.since
	if d.members[w.Member] == nil {
		d.members[w.Member] = &borrower{
			client: w.Client, node: w.Node,
			loans: make(map[uint64]bool), declined: make(map[uint64]bool),
		}
	}
	d.waiting = append(d.waiting, w)
}

// apply applies the outcomes of a report, and then removes the members that have left.
func (d *dispatcher) apply(r report) {
	d.reporters[r.Reporter] = time.Now()
	for _, o := range r.Outcomes {
		if e := d.entries[o.Ordinal]; e != nil && !e.ending && o.Epoch == d.epoch {
			d.applyOutcome(o, e, d.members[memberID{r.Reporter, o.Member}])
		}
	}
	for id := range d.members {
		if id.Reporter != r.Reporter || id.Number > r.Newest {
			continue
		}
		if _, stays := slices.BinarySearch(r.Members, id.Number); !stays {
			d.removeMember(id)
		}
	}
}

// applyOutcome applies what a member has answered. An answer also counts if the message was taken
// back meanwhile. from is nil if the member was removed.
func (d *dispatcher) applyOutcome(o outcome, e *entry, from *borrower) {
	switch {
	case o.Undelivered && (from == nil || e.holder != from):
	case o.Undelivered:
		// This is no attempt, or a client without rights could make dead letters of all.
		e.attempts--
		if len(from.declined) == 0 {
			from.declinedAt = time.Now()
		}
		from.declined[o.Ordinal] = true
		d.takeBack(o.Ordinal, e)
	case o.Code != 0:
		d.giveUp(o.Ordinal, e,
			fmt.Sprintf("a member has answered with %v", mqtt.ReasonCode(o.Code)))
	case o.Unconfirmed:
		d.counts.unconfirmed.Add(1)
		d.finish(o.Ordinal, e)
	default:
		d.counts.acknowledged.Add(1)
		d.finish(o.Ordinal, e)
	}
}

// removeMember takes back the loans of a member that has left.
func (d *dispatcher) removeMember(id memberID) {
	loans, most := d.members[id].loans, d.queue.Definition.MaxAttempts
	wasAlone := len(loans) == 1
	for ordinal := range loans {
		e := d.entries[ordinal]
		if e.attempts >= most && wasAlone {
			d.giveUp(ordinal, e, "no member has acknowledged it (max_attempts)")
			continue
		}
		if e.attempts >= min(suspectAfter, most) {
			pause := backoff.Delay(firstBackoff, longestBackoff, e.attempts-suspectAfter)
			e.retryAt = time.Now().Add(pause)
		}
		d.takeBack(ordinal, e)
	}
	delete(d.members, id)
	d.answerEmpty(func(w *waitingPull) bool { return w.Member == id })
}

// answerEmpty ends some pulls without messages.
func (d *dispatcher) answerEmpty(which func(*waitingPull) bool) {
	d.waiting = slices.DeleteFunc(d.waiting, func(w *waitingPull) bool {
		if !which(w) {
			return false
		}
		w.answer <- nil
		return true
	})
}

// detach takes a message from its holder, or out of those that wait for another member.
func (d *dispatcher) detach(ordinal uint64, e *entry) {
	if e.holder != nil {
		delete(e.holder.loans, ordinal)
		e.holder = nil
	} else if i, found := slices.BinarySearch(d.returned, ordinal); found {
		d.returned = slices.Delete(d.returned, i, i+1)
		if e.isSuspect() {
			d.suspects--
		}
	}
}

// takeBack makes a message wait for another member.
func (d *dispatcher) takeBack(ordinal uint64, e *entry) {
	d.detach(ordinal, e)
	i, _ := slices.BinarySearch(d.returned, ordinal)
	d.returned = slices.Insert(d.returned, i, ordinal)
	if e.isSuspect() {
		d.suspects++
	}
}

// finish makes settle remove a message.
func (d *dispatcher) finish(ordinal uint64, e *entry) {
	d.detach(ordinal, e)
	e.ending = true
	d.finished = append(d.finished, ordinal)
}

// giveUp makes settle turn a message into a dead letter.
func (d *dispatcher) giveUp(ordinal uint64, e *entry, cause string) {
	d.detach(ordinal, e)
	e.ending, e.cause = true, cause
	d.dying = append(d.dying, ordinal)
}

// finishExpired removes the expired ones of the messages that a member has declined. It declines
// one that has expired on the way to it, which must not look as if it lacked a right.
func (d *dispatcher) finishExpired(declined map[uint64]bool, now time.Time) {
	for ordinal := range declined {
		e := d.entries[ordinal]
		isWaiting := e != nil && e.holder == nil && !e.ending
		if isWaiting && !e.expires.IsZero() && !now.Before(e.expires) {
			delete(declined, ordinal)
			d.counts.expired.Add(1)
			d.finish(ordinal, e)
		}
	}
}

// tidy does what depends on the time.
func (d *dispatcher) tidy(ctx context.Context) error {
	now := time.Now()
	for id, m := range d.members {
		if now.Sub(d.reporters[id.Reporter]) > reporterLease {
			d.removeMember(id)
		} else if now.Sub(m.declinedAt) > declineTime {
			clear(m.declined)
		} else {
			d.finishExpired(m.declined, now)
		}
	}
	for id, seen := range d.reporters {
		if now.Sub(seen) > reporterLease {
			delete(d.reporters, id)
		}
	}
	d.answerEmpty(func(w *waitingPull) bool { return now.Sub(w.since) >= pullPatience })
	if err := d.bury(); err != nil {
		return err
	}
	if err := d.dropOld(ctx); err != nil {
		return err
	}
	d.takeSnapshot()
	return nil
}
