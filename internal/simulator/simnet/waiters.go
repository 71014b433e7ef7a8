package simnet

import (
	"sync"
	"time"

	"github.com/uniomq/unio/internal/simulator/process"
)

// waiters are the goroutines that wait in one method of a socket.
type waiters struct {
	count    int
	timer    *time.Timer // One of them goes on when it fires.
	deadline time.Duration
}

// wait releases mu until a time, or until an earlier one that wakeAt has set.
func (w *waiters) wait(mu *sync.Mutex, until time.Duration) {
	w.count++
	w.wakeAt(until)
	mu.Unlock()
	<-w.timer.C
	mu.Lock()
	w.count--
	w.wakeAt(0)
}

func (w *waiters) wakeAt(t time.Duration) {
	t = min(t, w.deadline)
	switch {
	case w.count == 0:
	case t == never:
		w.timer.Stop()
	default:
		w.timer.Reset(t - process.Now())
	}
}

func newWaiters() waiters {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	return waiters{timer: timer, deadline: never}
}

// setDeadline takes t by the wall clock of the caller's process.
func (w *waiters) setDeadline(t time.Time) {
	w.deadline = never
	if !t.IsZero() {
		w.deadline = process.Now() + max(time.Until(t), 0)
	}
}
