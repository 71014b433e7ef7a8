package broker

import (
	"container/heap"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// timers finds the offline sessions for which something is due: the session expires, or a delayed
// will must be published.
type timers struct {
	mu     sync.Mutex
	heap   timerHeap
	gained []byte        // shards of a cluster whose sessions have no times yet
	kick   chan struct{} // wakes runTimers when the earliest time has changed, or for gained
}

// never is how long a goroutine waits if nothing is due.
const never = 100 * 365 * 24 * time.Hour

// timer is the entry of an offline session in timers. timers.mu guards it.
type timer struct {
	at    time.Time
	index int // in the heap, from 1; 0: not in it
}

func (t *timers) init() { t.kick = make(chan struct{}, 1) }

// set sets the time at which sub is due. A zero time removes sub. set does nothing if the client of
// sub is connected.
func (t *timers) set(sub *subscriber, at time.Time) {
	away := sub.away.Load()
	if away == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := away.index; i > 0 {
		heap.Remove(&t.heap, i-1)
	}
	if at.IsZero() {
		return
	}
	away.at = at
	heap.Push(&t.heap, sub)
	if away.index == 1 {
		t.wake()
	}
}

func (t *timers) wake() { kick(t.kick) }

// kick wakes the goroutine that waits for a channel of one element.
func kick(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// gain sets the times of the sessions of a shard, soon.
func (t *timers) gain(shard byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.gained = append(t.gained, shard)
	t.wake()
}

func (t *timers) takeGained() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.gained
	t.gained = nil
	return all
}

// next removes a session that is due, and returns it. If none is due, it returns how long to wait
// for the next one, but a second at most: a jump of the clock must reach the store soon.
func (t *timers) next(now time.Time) (*subscriber, time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.heap) == 0 {
		return nil, never
	}
	if wait := t.heap[0].away.Load().at.Sub(now); wait > 0 {
		return nil, min(wait, clock.UntilBeat(now, time.Second))
	}
	return heap.Pop(&t.heap).(*subscriber), 0
}

func (b *Broker) runTimers() {
	defer b.wg.Done()
	t := time.NewTimer(time.Hour)
	defer t.Stop()
	for {
		b.watchClock()
		for _, shard := range b.timers.takeGained() {
			b.setTimers(shard)
		}
		sub, wait := b.timers.next(time.Now())
		if sub != nil {
			b.expire(sub)
			continue
		}
		t.Reset(wait)
		select {
		case <-t.C:
		case <-b.timers.kick:
		case <-b.ctx.Done():
			return
		}
	}
}

// watchClock follows the clock if it was set. Only one goroutine at a time calls it.
func (b *Broker) watchClock() {
	if by := b.calendar.TakeJump(); by != 0 {
		b.followClock(by)
	}
}

// setTimers sets the times of the sessions of a shard that this broker has gained.
func (b *Broker) setTimers(shard byte) {
	for _, sub := range b.registry.part(nil, int(shard), registryShards) {
		if sub.ref() == 0 || !b.registry.hold(sub) {
			continue
		}
		// if it has lost the shard, and gains it again, this function is called again
		if away := sub.away.Load(); away != nil && b.cluster.shards.has(shard) {
			b.timers.set(sub, away.next())
		}
		b.registry.release(sub)
	}
}

// timerHeap implements heap.Interface.
type timerHeap []*subscriber

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].away.Load().at.Before(h[j].away.Load().at) }

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].away.Load().index, h[j].away.Load().index = i+1, j+1
}

// Push is for heap.Push only.
func (h *timerHeap) Push(x any) {
	sub := x.(*subscriber)
	*h = append(*h, sub)
	sub.away.Load().index = len(*h)
}

// Pop is for heap.Pop and heap.Remove only.
func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	sub := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	sub.away.Load().index = 0
	return sub
}
