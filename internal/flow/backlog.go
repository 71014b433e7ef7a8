package flow

import (
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/pace"
	"github.com/uniomq/unio/store"
)

// What has queued up while a flow stood still is republished at the pace of the subscribers. Later
// messages never wait, so a slow subscriber cannot hold a flow up for good.

// inBacklog reports whether a message is to be republished, and came while the worker stood still.
// So do the results that the clock causes, which may come for all keys of a flow at once, and
// the records of a source, which can wait in Kafka.
func (w *worker) inBacklog(j *job) bool {
	if _, publishes := w.r.a.Action.(*publisher); !publishes {
		return false
	}
	if w.r.f.reader != nil {
		return true
	}
	accepted := w.accepted(j)
	isBurst := j.result != nil && j.result.IsTimed
	return accepted.Before(w.resumed) || isBurst && time.Since(accepted) < pace.BurstPatience
}

// due returns how many messages the next attempt may have.
func (w *worker) due() int {
	if len(w.todo) > pace.MaxBatch && w.inBacklog(w.todo[0]) {
		return pace.MaxBatch
	}
	return len(w.todo)
}

// batchSize returns for how many of some messages the results may be published at once.
func (w *worker) batchSize(all []*job) int {
	size := len(all)
	if !w.inBacklog(all[0]) {
		return size
	}
	if w.pacer == nil {
		w.pacer = broker.NewPacer(w.r.f.s.o.Broker, pace.Patience)
	}
	for _, j := range all {
		for _, r := range j.records {
			size = min(size, pace.Batch(w.pacer, r.(*store.Message), w.r.a.Workers))
		}
	}
	return size
}

// awaitSubscribers waits until they have room for the results of some messages.
func (w *worker) awaitSubscribers(all []*job) {
	if w.pacer == nil || !w.inBacklog(all[0]) {
		return
	}
	w.awaitCommits()
	for _, j := range all {
		for _, r := range j.records {
			for w.inBacklog(j) && w.pacer.MustWait(r.(*store.Message)) {
				if !clock.Sleep(w.ctx, pace.Poll) {
					return
				}
			}
		}
	}
}

// awaitCommits waits for the earlier units, because no stored queue counts their messages until
// then. Other nodes delay them for their subscribers. If that takes too long, the worker does not
// wait for other nodes for a while.
func (w *worker) awaitCommits() {
	began := time.Now()
	for w.committing.Load() > 0 && clock.Sleep(w.ctx, time.Millisecond) {
		if time.Since(began) > pace.Patience {
			w.committing, w.gaveUpOnNodes = new(atomic.Int32), time.Now()
		}
	}
}

// waitsForNodes reports whether the unit with a job is to wait for subscribers on other nodes.
func (w *worker) waitsForNodes(j *job) bool {
	return w.inBacklog(j) && time.Since(w.gaveUpOnNodes) > pace.UnpacedTime
}
