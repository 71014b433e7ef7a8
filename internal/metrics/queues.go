package metrics

import (
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/store"
)

// queues adds up what waits for all clients. The engine has no counters for that, because they
// would cost something for each message. So a goroutine walks through all sessions, again and
// again. It works for at most a hundredth of the time. With a few thousand sessions the sums are a
// second old, and with a million some minutes.
type queues struct {
	broker *broker.Broker
	stop   <-chan struct{}
	latest atomic.Pointer[waiting] // nil: the first walk is not over
}

// waiting is what waits for all clients, without that for bridges.
type waiting struct {
	messages, bytes int64
	nearlyFull      int64 // queues
}

const (
	walkInterval = time.Second          // walks begin on this beat
	walkSpell    = 2 * time.Millisecond // of work without a rest
	restFactor   = 99                   // how much longer a rest takes than the work before it
)

// run walks until stop is closed.
func (q *queues) run() {
	for {
		began := time.Now()
		var sum waiting
		for s := range q.broker.Sessions() {
			sum.add(s)
			if worked := time.Since(began); worked > walkSpell {
				if !q.rest(restFactor * worked) {
					return
				}
				began = time.Now()
			}
		}
		q.latest.Store(&sum)
		least := restFactor * time.Since(began)
		if !q.rest(least + clock.UntilBeat(time.Now().Add(least), walkInterval)) {
			return
		}
	}
}

// rest waits, and reports false if stop is closed.
func (q *queues) rest(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-q.stop:
		return false
	}
}

func (w *waiting) add(s broker.Session) {
	if s.Internal() {
		return
	}
	queue, err := s.Queue()
	if err != nil {
		return // the store has failed, or is closed
	}
	w.messages += int64(queue.Messages)
	w.bytes += queue.Bytes
	limit := s.QueueLimit()
	if nearly(int64(queue.Messages), queueroom.SessionFloor) { // Any queue has room for fewer.
		limit = queueroom.Tighter(limit, store.Limit{Messages: s.QueueRoom(queue.Waiting).Capacity})
	}
	if nearly(int64(queue.Messages), int64(limit.Messages)) || nearly(queue.Bytes, limit.Bytes) {
		w.nearlyFull++
	}
}

// nearly reports whether n is at least four fifths of a limit.
func nearly(n, limit int64) bool { return limit > 0 && n >= limit-limit/5 }
