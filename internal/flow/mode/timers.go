package mode

import (
	"container/heap"
	"math"
)

// Never is the due time of a Table in which nothing waits for the clock.
const Never = math.MaxInt64

// timers is a heap of the entries that wait for the clock. Those with the same time are in the
// order of their keys, so that the order of results does not depend on restarts.
type timers []*entry

func (h timers) Len() int { return len(h) }

func (h timers) Less(i, j int) bool {
	return h[i].due < h[j].due || h[i].due == h[j].due && h[i].key < h[j].key
}

func (h timers) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].timer, h[j].timer = int32(i+1), int32(j+1)
}

func (h *timers) Push(x any) {
	e := x.(*entry)
	*h = append(*h, e)
	e.timer = int32(len(*h))
}

func (h *timers) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	e.timer = 0
	return e
}

// dueOf returns when something happens to an entry, unless a message comes before.
func (t *Table) dueOf(e *entry) int64 {
	s := &t.settings
	switch {
	case s.Window > 0:
		windows := scanner{rest: e.state}
		return windows.time() + (s.Window + Grace).Milliseconds()
	case e.isSilent:
		return e.since + s.Forget.Milliseconds()
	case s.Silence > 0:
		return max(e.since, t.resumed) + s.Silence.Milliseconds()
	case e.isThrottled:
		return e.since + s.Throttle.Milliseconds()
	default:
		return Never
	}
}

// schedule makes sure that the timer of an entry is not too late.
func (t *Table) schedule(e *entry) {
	switch due := t.dueOf(e); {
	case e.timer == 0 && due != Never:
		e.due = due
		heap.Push(&t.timers, e)
	case e.timer != 0 && due < e.due:
		e.due = due
		heap.Fix(&t.timers, int(e.timer-1))
	}
}

// Due returns a time before which Advance has nothing to do, or Never.
func (t *Table) Due() int64 {
	if len(t.timers) == 0 {
		return Never
	}
	return t.timers[0].due
}

// Advance tells the Table that it has all messages up to a time. It closes windows, and ends
// intervals and periods. If Pending reaches limit before that is done, it stops and returns false.
func (t *Table) Advance(now int64, limit int) (isDone bool) {
	t.clock = max(t.clock, now)
	for t.Due() <= t.clock {
		if t.Pending() >= limit {
			return false
		}
		e := heap.Pop(&t.timers).(*entry)
		if e.due == t.dueOf(e) {
			t.expire(e)
		}
		if !e.isRemoved {
			t.schedule(e)
		}
	}
	return true
}

func (t *Table) expire(e *entry) {
	before := e.size()
	switch {
	case t.settings.Window > 0:
		t.closeWindow(e)
	case t.settings.Silence > 0:
		t.endPeriod(e, e.due)
	default:
		t.endInterval(e, e.due)
	}
	t.bytes += e.size() - before
	t.journal.touch(e)
	if e.isRemoved {
		t.remove(e)
	}
}
