package auth

import (
	"container/list"
	"context"
	"net/netip"
	"sync"
)

// turns divides a limited capacity among client addresses. A caller that finds no free capacity
// waits. The addresses with waiting callers take turns, so an address with many callers delays
// another address by one turn only. Callers of one address are served in the order in which they
// came. The memory in use grows with the number of waiting callers.
type turns struct {
	mu      sync.Mutex // guards the fields below
	free    int64
	waiting map[netip.Prefix]*list.Element // elements of order
	order   list.List                      // of *line; the next one to be served is in front
}

// line holds the waiting callers of one address.
type line struct {
	at      netip.Prefix
	waiters list.List // of *waiter, the longest waiting one in front
}

// waiter is one waiting caller.
type waiter struct {
	weight   int64
	admitted chan struct{} // closed when the waiter's turn has come
}

func newTurns(room int64) *turns {
	return &turns{free: room, waiting: map[netip.Prefix]*list.Element{}}
}

// enter takes weight from the free capacity. The caller gives it back with leave. waited reports
// whether enter had to wait. A weight above the whole capacity never gets its turn. The error is
// that of ctx; after an error nothing is taken.
func (t *turns) enter(ctx context.Context, at netip.Prefix, weight int64) (waited bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	t.mu.Lock()
	if t.order.Len() == 0 && weight <= t.free {
		t.free -= weight
		t.mu.Unlock()
		return false, nil
	}
	mine := &waiter{weight, make(chan struct{})}
	place := t.lineOf(at).waiters.PushBack(mine)
	t.mu.Unlock()
	select {
	case <-mine.admitted:
		return true, nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-mine.admitted: // the turn came at the same time
		t.free += weight
	default:
		t.quit(at, place)
	}
	t.next()
	return true, ctx.Err()
}

// leave gives weight back to the free capacity.
func (t *turns) leave(weight int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free += weight
	t.next()
}

// lineOf returns the line of an address, and makes it if there is none. The caller holds mu.
func (t *turns) lineOf(at netip.Prefix) *line {
	e := t.waiting[at]
	if e == nil {
		e = t.order.PushBack(&line{at: at})
		t.waiting[at] = e
	}
	return e.Value.(*line)
}

// quit removes a waiter from the line of its address. The caller holds mu.
func (t *turns) quit(at netip.Prefix, place *list.Element) {
	e := t.waiting[at]
	l := e.Value.(*line)
	if l.waiters.Remove(place); l.waiters.Len() == 0 {
		t.order.Remove(e)
		delete(t.waiting, at)
	}
}

// next serves the waiters in turn, as long as there is capacity for them. The caller holds mu.
func (t *turns) next() {
	for e := t.order.Front(); e != nil; e = t.order.Front() {
		l := e.Value.(*line)
		first := l.waiters.Front()
		w := first.Value.(*waiter)
		if w.weight > t.free {
			return
		}
		t.free -= w.weight
		t.order.MoveToBack(e)
		t.quit(l.at, first)
		close(w.admitted)
	}
}
