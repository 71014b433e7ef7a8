package flow

import (
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// What has queued up while a flow stood still is republished at the pace of the subscribers. Later
// messages never wait, so a slow subscriber cannot hold a flow up for good.

const (
	backlogBatch = 50 // the batches of all workers fit into half of a default queue
	backlogPoll  = 5 * time.Millisecond
	// backlogPatience is how long a subscriber may take to make room, before the pacing ends.
	backlogPatience = 5 * time.Second
	// burstPatience is how long the results of windows that close together are paced at most.
	burstPatience = time.Minute
	// sourceUnpacedTime is how long a source does not wait again, after its patience has ended.
	sourceUnpacedTime = time.Minute
)

// inBacklog reports whether a message is to be republished, and came while the worker stood still.
// So do the results that the clock causes, which may come for all keys of a flow at once, and
// the records of a source, which can wait in Kafka.
func (w *worker) inBacklog(j *job) bool {
	if _, publishes := w.r.a.Action.(*publisher); !publishes {
		return false
	}
	if w.r.f.reader != nil {
		return time.Since(w.gaveUpPace) > sourceUnpacedTime
	}
	accepted := w.accepted(j)
	isBurst := j.result != nil && j.result.IsTimed
	return accepted.Before(w.resumed) ||
		isBurst && accepted.After(w.gaveUpPace) && time.Since(accepted) < burstPatience
}

// due returns how many messages the next attempt may have.
func (w *worker) due() int {
	if len(w.todo) > backlogBatch && w.inBacklog(w.todo[0]) {
		return backlogBatch
	}
	return len(w.todo)
}

// awaitSubscribers waits until they have room for the results of some messages.
func (w *worker) awaitSubscribers(all []*job) {
	if len(all) == 0 || !w.inBacklog(all[0]) {
		return
	}
	began := time.Now()
	// Until the commit no stored queue counts them. Other nodes delay it for their subscribers.
	for w.committing.Load() > 0 {
		if !w.pause(time.Millisecond, began) {
			return
		}
	}
	for _, j := range all {
		for _, r := range j.records {
			for w.inBacklog(j) && w.r.f.s.o.Broker.Congested(r.(*store.Message)) {
				if !w.pause(backlogPoll, began) {
					return
				}
			}
		}
	}
}

// pause waits for subscribers. It reports false, and ends the pacing, if they have made no room for
// too long or the action ends.
func (w *worker) pause(d time.Duration, began time.Time) bool {
	if clock.Sleep(w.ctx, d) && time.Since(began) <= backlogPatience {
		return true
	}
	w.resumed, w.gaveUpPace = time.Time{}, time.Now()
	return false
}
