package auth

import (
	"container/list"
	"context"
	"net/netip"
	"sync"

	"github.com/uniomq/unio/broker"
)

// turns divides a limited capacity among client addresses. A caller that finds no free capacity
// waits. The addresses with waiting callers take turns, so an address with many callers delays
// another address by one turn only. Within an address, which may be a load balancer, the tenants
// take turns in the same way. The callers of one tenant at one address are served in the order in
// which they came. The memory in use grows with the number of waiting callers.
type turns struct {
	mu      sync.Mutex // guards the fields below
	free    int64
	waiting map[netip.Prefix]*list.Element // elements of order
	order   list.List                      // of *line; the next one to be served is in front
}

// line holds the waiting callers of one address.
type line struct {
	at      netip.Prefix
	waiters list.List // of *waiter, ordered by round and then by arrival
	// lanes has the last waiter of each tenant. Each tenant has one waiter in a round.
	lanes map[string]*waiter
}

// party is who waits for a turn.
type party struct {
	at     netip.Prefix
	tenant string
	// known means that a login has proved this tenant before. Otherwise the name may be made up.
	known bool
}

func partyOf(c *broker.Client, known bool) party {
	return party{at: Network(c.IP()), tenant: c.TenantName(), known: known}
}

// maxLanes is the number of lanes in a line from which unknown tenants share overflowLane. So names
// that are made up delay a known tenant by only so many turns.
const (
	maxLanes     = 8
	overflowLane = "*"
)

// add puts a waiter into the first round in which its tenant has none.
func (l *line) add(p party, w *waiter) *list.Element {
	w.lane = p.tenant
	if l.lanes[w.lane] == nil && !p.known && len(l.lanes) >= maxLanes {
		w.lane = overflowLane
	}
	if last := l.lanes[w.lane]; last != nil {
		w.round = last.round + 1
	} else if first := l.waiters.Front(); first != nil {
		w.round = first.Value.(*waiter).round + 1
	}
	l.lanes[w.lane] = w
	for e := l.waiters.Back(); e != nil; e = e.Prev() {
		if e.Value.(*waiter).round <= w.round {
			return l.waiters.InsertAfter(w, e)
		}
	}
	return l.waiters.PushFront(w)
}

// remove takes a waiter out. If it was the last of its lane, the one before it becomes that.
func (l *line) remove(place *list.Element) {
	w := place.Value.(*waiter)
	if l.lanes[w.lane] == w {
		delete(l.lanes, w.lane)
		for e := place.Prev(); e != nil; e = e.Prev() {
			if earlier := e.Value.(*waiter); earlier.lane == w.lane {
				l.lanes[w.lane] = earlier
				break
			}
		}
	}
	l.waiters.Remove(place)
}

// waiter is one waiting caller.
type waiter struct {
	weight   int64
	admitted chan struct{} // closed when the waiter's turn has come
	lane     string
	round    int
}

func newTurns(room int64) *turns {
	return &turns{free: room, waiting: map[netip.Prefix]*list.Element{}}
}

// enter takes weight from the free capacity. The caller gives it back with leave. waited reports
// whether enter had to wait. A weight above the whole capacity never gets its turn. The error is
// that of ctx; after an error nothing is taken.
func (t *turns) enter(ctx context.Context, p party, weight int64) (waited bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	t.mu.Lock()
	if t.order.Len() == 0 && weight <= t.free {
		t.free -= weight
		t.mu.Unlock()
		return false, nil
	}
	mine := &waiter{weight: weight, admitted: make(chan struct{})}
	place := t.lineOf(p.at).add(p, mine)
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
		t.quit(p.at, place)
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
		e = t.order.PushBack(&line{at: at, lanes: map[string]*waiter{}})
		t.waiting[at] = e
	}
	return e.Value.(*line)
}

// quit removes a waiter from the line of its address. The caller holds mu.
func (t *turns) quit(at netip.Prefix, place *list.Element) {
	e := t.waiting[at]
	l := e.Value.(*line)
	l.remove(place)
	if l.waiters.Len() == 0 {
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
