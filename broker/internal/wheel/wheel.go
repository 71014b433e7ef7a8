// Package wheel finds timeouts that are extended far more often than they run out, such as the keep
// alive of a connection.
//
// A Wheel has one slot for each second. An entry is in the slot of the second in which its time
// could run out first. When that second comes, the Wheel asks the owner how much time is left, and
// moves the entry to a later slot. So to extend a timeout, the owner only updates a time stamp.
package wheel

import (
	"context"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

const slotCount = 128

// An Owner has a timeout.
type Owner interface {
	// TimeLeft is called under the lock of the Wheel, so it must not wait.
	TimeLeft(now time.Time) time.Duration
	// TimedOut is called without the lock when no time is left. The entry has left the Wheel.
	TimedOut()
}

// An Entry is the place of an Owner in a Wheel. It is a field of the Owner, so that adding it
// allocates nothing. The lock of the Wheel guards it.
type Entry struct {
	prev, next *Entry // They are nil while the Entry is not in a Wheel.
	owner      Owner
}

// A Wheel may be used by any goroutine.
type Wheel struct {
	mu    sync.Mutex
	slots [slotCount]Entry // Each is the head of a circular list, and has no owner.
	now   int              // the slot of this second
	count int
	wake  chan struct{} // It gets a value when the Wheel is no longer empty.
}

// New returns an empty Wheel. It stands still until Run is called.
func New() *Wheel {
	w := &Wheel{wake: make(chan struct{}, 1)}
	for i := range w.slots {
		head := &w.slots[i]
		head.prev, head.next = head, head
	}
	return w
}

// Add makes the Wheel ask an owner after d, rounded up to seconds. e must not be in the Wheel.
func (w *Wheel) Add(e *Entry, owner Owner, d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e.owner = owner
	w.link(e, d)
	if w.count == 1 {
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
}

// Remove does nothing if e is not in the Wheel.
func (w *Wheel) Remove(e *Entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.next != nil {
		w.unlink(e)
	}
}

// link puts e into the slot that is d ahead, rounded up to at least one second. If d is longer than
// a turn, it uses the last slot, where tick moves e on. mu is held.
func (w *Wheel) link(e *Entry, d time.Duration) {
	ticks := min(max(int((d+time.Second-1)/time.Second), 1), slotCount-1)
	head := &w.slots[(w.now+ticks)%slotCount]
	e.prev, e.next = head, head.next
	head.next.prev = e
	head.next = e
	w.count++
}

func (w *Wheel) unlink(e *Entry) {
	e.prev.next, e.next.prev = e.next, e.prev
	e.prev, e.next = nil, nil
	w.count--
}

func (w *Wheel) isEmpty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count == 0
}

// tick moves the Wheel on by one second, and appends the owners that have no time left to late.
func (w *Wheel) tick(now time.Time, late []Owner) []Owner {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.now = (w.now + 1) % slotCount
	for head := &w.slots[w.now]; head.next != head; {
		e := head.next
		w.unlink(e)
		if left := e.owner.TimeLeft(now); left > 0 {
			w.link(e, left)
		} else {
			late = append(late, e.owner)
		}
	}
	return late
}

// Run turns the Wheel until ctx ends. While that is empty, Run needs no processor time.
func (w *Wheel) Run(ctx context.Context) {
	t := time.NewTimer(clock.UntilSecond())
	defer t.Stop()
	var late []Owner
	for {
		if w.isEmpty() {
			select {
			case <-w.wake:
				t.Reset(clock.UntilSecond())
			case <-ctx.Done():
				return
			}
		}
		select {
		case now := <-t.C:
			t.Reset(clock.UntilSecond())
			late = w.tick(now, late[:0])
			for _, owner := range late {
				owner.TimedOut()
			}
			clear(late)
		case <-ctx.Done():
			return
		}
	}
}
