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
// while the target fails, and when the action stops.

// spillEvery is how long such a message stays in memory while the target fails.
const spillEvery = time.Second

// errSpill ends a run whose workers may have messages that are only in memory. The next run stores
// them, ahead of the newer ones.
var errSpill = errors.New("the action begins again, to store the messages that it has in memory")

// maySpill reports whether the action stores messages while its target fails. In a queue with a
// limit they would take the places of messages that were acknowledged.
func (r *runner) maySpill() bool {
	return !r.isStage() && r.a.MaxQueued == 0 && r.a.MaxBytes == 0 && !r.a.Refuse
}

// spillWhileFailing works until ctx ends, or returns errSpill. hasJobs says that the run has begun
// with jobs that are only in memory.
func (r *runner) spillWhileFailing(ctx context.Context, c *broker.Consumer, hasJobs bool) error {
	for {
		if !c.IsSpilling() {
			select {
			case <-r.failed:
			case <-ctx.Done():
			}
		}
		if !clock.Sleep(ctx, spillEvery) {
			return nil
		}
		isFailing := r.status.failing.Load() != 0 && r.maySpill()
		switch {
		case !isFailing && c.EndSpilling():
		case c.IsSpilling():
			c.Spill(nil) // Without room they stay in memory.
		case c.BeginSpilling() || hasJobs:
			return errSpill
		}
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
