package sessiontable

import (
	"container/heap"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// Never is how long to wait if nothing is due.
const Never = 100 * 365 * 24 * time.Hour

// Timers finds the offline sessions for which something is due: the session expires, or a delayed
// will must be published. One goroutine takes them.
type Timers struct {
	changed chan struct{}

	mu     sync.Mutex
	heap   timerHeap
	gained []byte // The sessions of these shards have no times yet.
}

// A Timer is the entry of one session in Timers, whose lock guards it.
type Timer struct {
	session any
	at      time.Time
	index   int // It counts from 1, and is 0 while the Timer is not in the heap.
}

// NewTimers returns Timers in which nothing is due.
func NewTimers() *Timers { return &Timers{changed: make(chan struct{}, 1)} }

// Changed gets a value when the earliest time has changed, and after Gain and Wake.
func (t *Timers) Changed() <-chan struct{} { return t.changed }

// Wake gives Changed a value, unless it has one.
func (t *Timers) Wake() {
	select {
	case t.changed <- struct{}{}:
	default:
	}
}

// Set sets the time at which Next returns a session. A zero time removes its timer.
func (t *Timers) Set(timer *Timer, session any, at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if timer.index > 0 {
		heap.Remove(&t.heap, timer.index-1)
	}
	if at.IsZero() {
		return
	}
	timer.session, timer.at = session, at
	heap.Push(&t.heap, timer)
	// This is now the earliest timer, so the goroutine that waits must plan again.
	if timer.index == 1 {
		t.Wake()
	}
}

// Next removes a session that is due, and returns it. If none is due, it returns how long to wait
// for the next one, but a second at most, because a jump of the clock must reach the store soon.
func (t *Timers) Next(now time.Time) (session any, wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.heap) == 0 {
		return nil, Never
	}
	if wait := t.heap[0].at.Sub(now); wait > 0 {
		return nil, min(wait, clock.UntilBeat(now, time.Second))
	}
	return heap.Pop(&t.heap).(*Timer).session, 0
}

// Gain notes that the sessions of a shard need their timers. It does not wait.
func (t *Timers) Gain(shard byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.gained = append(t.gained, shard)
	t.Wake()
}

// TakeGained returns the shards that Gain has noted since the last call.
func (t *Timers) TakeGained() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.gained
	t.gained = nil
	return all
}

// timerHeap implements heap.Interface.
type timerHeap []*Timer

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].at.Before(h[j].at) }

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i+1, j+1
}

// Push is for heap.Push only.
func (h *timerHeap) Push(x any) {
	timer := x.(*Timer)
	*h = append(*h, timer)
	timer.index = len(*h)
}

// Pop is for heap.Pop and heap.Remove only.
func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	timer := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	timer.index = 0
	return timer
}
