package broker

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/ledger"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/store"
)

// A queue keeps its length when its ceiling sinks, and each later queue gets its floor. Together
// they would fill a disk or a quota, and publishers would be refused. So the trimmer weighs the
// stored queues while room is short, and has the longest ones give way. See ADR 167.

const (
	// A disk has room while tightMargins times its margin are free. The queues are weighed from
	// watchedMargins on, so that their weight is known from a time with room.
	tightMargins, watchedMargins = 2, 16
	// A quota has room while this part of the weight of its longest queue is free.
	tightPartOfLongest = 2
	// While queues grow, they are weighed after each weighingPause, and pausePerSession more for
	// each session. With enough room, the next look at it follows after idlePause.
	weighingPause, pausePerSession = 50 * time.Millisecond, 20 * time.Microsecond
	idlePause                      = time.Second
)

// pressures is what the trimmer remembers between two weighings.
type pressures struct {
	// hasGrown says that a stored queue has grown since the last one, and grown then has a value.
	hasGrown atomic.Bool
	grown    chan struct{}

	// Only the trimmer's goroutine uses these.
	ofDisk queueroom.Pressure
	// ofTenants has the tenants with a long queue whose room is that of their quota.
	ofTenants map[string]*queueroom.Pressure
}

// noteGrowth asks for a weighing. Any goroutine may call it.
func (p *pressures) noteGrowth() {
	if !p.hasGrown.Load() && p.hasGrown.CompareAndSwap(false, true) {
		p.grown <- struct{}{} // It has room, because the flag is cleared after a receive.
	}
}

// watchTenant has the queues of a tenant weighed from now on.
func (p *pressures) watchTenant(name string) {
	if p.ofTenants == nil {
		p.ofTenants = make(map[string]*queueroom.Pressure)
	}
	if p.ofTenants[name] == nil {
		p.ofTenants[name] = new(queueroom.Pressure)
	}
}

type weighedQueue struct {
	sub     *subscriber
	waiting store.Waiting
	room    queueroom.Room
}

func (q weighedQueue) weight() int64 { return q.room.Medium.Weight(q.waiting) }

// relievePressure weighs the queues where room is short, and cuts back those that must give way. It
// returns the pause until the next call.
func (t *trimmer) relievePressure() time.Duration {
	p, disk := &t.pressures, t.storeRoom(t.options.Load())
	p.hasGrown.Store(false)
	margin := disk.Claimed
	weighsAll := disk.Medium == queueroom.Disk && disk.Free < watchedMargins*margin
	if !weighsAll {
		p.ofDisk = queueroom.Pressure{}
	}
	if !weighsAll && len(p.ofTenants) == 0 {
		return idlePause
	}

	total, long := t.weigh(disk.Medium, weighsAll)
	if weighsAll {
		t.giveWay(long, p.ofDisk.Excess(total, tightMargins*margin-disk.Free))
	}
	byTenant := make(map[string][]weighedQueue)
	for _, q := range long {
		byTenant[q.sub.Tenant()] = append(byTenant[q.sub.Tenant()], q)
	}
	for _, name := range slices.Sorted(maps.Keys(p.ofTenants)) {
		if len(byTenant[name]) == 0 {
			delete(p.ofTenants, name)
			continue
		}
		longest := slices.MaxFunc(byTenant[name], byWeight)
		lack := longest.weight()/tightPartOfLongest - longest.room.Free
		// All that a tenant stores is its own doing, so its retained messages count too.
		stored := t.ledger.StoredBy(ledger.Account{Kind: ledger.ByTenant, Tenant: name}).Bytes
		weightPerByte := float64(longest.weight()) / float64(longest.waiting.Bytes)
		excess := p.ofTenants[name].Excess(int64(float64(stored)*weightPerByte), lack)
		t.giveWay(byTenant[name], excess)
	}
	return weighingPause + time.Duration(t.counters.sessions.Load())*pausePerSession
}

func byWeight(a, b weighedQueue) int {
	return cmp.Or(cmp.Compare(a.weight(), b.weight()), cmp.Compare(a.sub.key, b.sub.key))
}

// weigh weighs the stored queues of the watched tenants, and with weighsAll the others too. It
// returns their sum, and those that are above their floors.
func (t *trimmer) weigh(
	medium queueroom.Medium, weighsAll bool,
) (total int64, long []weighedQueue) {
	o := t.options.Load()
	for _, sub := range t.sessions.Part(nil, 0, 1) {
		if sub.Ref() == 0 || !weighsAll && t.pressures.ofTenants[sub.Tenant()] == nil {
			continue
		}
		w, floor := sub.waitingIn(t.store), sub.queueBound(o).floor
		total += medium.Weight(w)
		if queueroom.Exceeds(w, floor) && !t.sessions.router.isClosedMailbox(sub) {
			long = append(long, weighedQueue{sub, w, t.roomOf(sub, o, floor, w)})
		}
	}
	return total, long
}

// giveWay takes so many bytes from the longest queues. None falls below its ceiling or its floor.
func (t *trimmer) giveWay(long []weighedQueue, excess int64) {
	slices.SortFunc(long, byWeight)
	for _, q := range slices.Backward(long) {
		if excess <= 0 {
			return
		}
		if q.weight() > q.room.Ceiling(q.waiting) {
			var committed sync.WaitGroup
			left := t.check(q.sub, q.weight()-excess, &committed)
			excess -= q.weight() - q.room.Medium.Weight(left)
			committed.Wait() // The next look at the queue must not count the same messages.
			if left != q.waiting {
				t.pressures.noteGrowth() // Its ceiling has sunk, so it may have more to give.
			}
		}
	}
}
