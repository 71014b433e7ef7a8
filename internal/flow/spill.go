package flow

import (
	"context"
	"errors"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// Without store_qos0, messages at QoS 0 pass an action in memory. They go to its stored queue only
// while the action is held up, whatever the cause, and when it stops.

// spillEvery is how long such a message stays in memory while the action is held up, and
// spillAtStop how long while a node of a cluster stops.
const spillEvery, spillAtStop = time.Second, 20 * time.Millisecond

// heldUpAfter is the lag at which an action is held up. It is more than spillEvery, because that
// much lag comes from spilling itself.
const heldUpAfter = 2 * spillEvery

// errSpill ends a run whose workers may have messages that are only in memory. The next run stores
// them, ahead of the newer ones.
var errSpill = errors.New("the action begins again, to store the messages that it has in memory")

// mustSpill reports whether the action stores its messages now. In a queue with a limit they would
// take the places of messages that were acknowledged, so there they wait for the stop.
func (r *runner) mustSpill() bool {
	hasLimit := r.a.MaxQueued > 0 || r.a.MaxBytes > 0 || r.a.Refuse
	return r.isHeldUp() && !hasLimit && !r.isStage() || r.stopping.Err() != nil
}

// isHeldUp reports whether the target fails, or messages wait behind an old one. An attempt that
// takes long holds up nothing by itself.
func (r *runner) isHeldUp() bool {
	s := &r.status
	waits := int64(waiting(&s.consumer)) + s.unstored.Load() - s.inAttempts.Load()
	return s.failing.Load() != 0 || waits > 0 && s.lag() > heldUpAfter
}

// noteBusy has spillWhileHeldUp look at the action, which has messages.
func (r *runner) noteBusy() {
	select {
	case r.busy <- struct{}{}:
	default:
	}
}

// spillWhileHeldUp works until ctx ends, or returns errSpill. hasJobs says that the run has begun
// with jobs that are only in memory.
func (r *runner) spillWhileHeldUp(ctx context.Context, c *broker.Consumer, hasJobs bool) error {
	for r.awaitSpill(ctx, c) {
		switch {
		case !r.mustSpill() && c.EndSpilling():
		case c.IsSpilling():
			c.Spill(nil) // Without room they stay in memory.
			r.hasSpilledAtStop.Store(r.stopping.Err() != nil)
		case c.BeginSpilling() || hasJobs:
			return errSpill
		}
	}
	return nil
}

// awaitSpill waits until messages may have to be stored. It returns false when ctx has ended.
func (r *runner) awaitSpill(ctx context.Context, c *broker.Consumer) bool {
	var due <-chan time.Time
	busy := r.busy
	if c.IsSpilling() || r.status.lag() > 0 {
		due, busy = time.After(spillEvery), nil
	}
	for {
		select {
		case <-busy:
			due, busy = time.After(spillEvery), nil
		case <-due:
			return true
		case <-r.stopping.Done():
			return clock.Sleep(ctx, spillAtStop)
		case <-ctx.Done():
			return false
		}
	}
}

// BeforeStop stores the messages that wait in memory, if the node is one of a cluster. That hands
// its queues over to other nodes before the flows are closed.
func (s *Flows) BeforeStop(ctx context.Context) {
	if !s.clustered {
		return
	}
	var busy []*runner
	for _, r := range s.current.Load().runners {
		if waiting(&r.status.consumer)+int(r.status.unstored.Load()) > 0 {
			r.beginStop()
			busy = append(busy, r)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, grace+spillEvery)
	defer cancel()
	for _, r := range busy {
		clock.Poll(ctx, spillAtStop, r.hasSpilledAtStop.Load)
	}
}

// spill stores all that is only in memory, if there is room. It may wait.
func (r *remains) spill() {
	if r.c != nil && r.c.Spill(r.deliveries()) {
		r.jobs = nil
	}
}

func (r *remains) deliveries() []store.Delivery {
	all := make([]store.Delivery, len(r.jobs))
	for i, j := range r.jobs {
		all[i] = j.delivery
	}
	return all
}

// keepUnsent stores what an action that has stopped has only in memory.
func (s *mailboxes) keepUnsent(id string) {
	r := s.unsent.take(id)
	r.spill()
	s.unsent.put(id, r)
}

// A message that was in memory keeps the number in its id when it is stored. The number takes the
// place of the delivery's subscription identifier, above those that mailboxes use.
const firstMemoryNumber, lastMemoryNumber = broker.SignsOfLife + 1, 1<<28 - 1

// numberInMemory returns the number for the nth message of a run that is only in memory.
func numberInMemory(n uint64) uint32 {
	return firstMemoryNumber + uint32(n%(lastMemoryNumber-firstMemoryNumber))
}
