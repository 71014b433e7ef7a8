package broker

import (
	"math"
	"sort"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/headroom"
	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// A queueBound says how much may wait in a queue. See ADR 167.
type queueBound struct {
	// limit is what the operator has set. Only a burst exceeds it.
	limit store.Limit
	// floor is what the queue keeps even if no room is left. Above it, the room bounds the queue.
	// It is zero if only limit does.
	floor store.Limit
}

// isByRoom reports whether the room bounds the queue.
func (b queueBound) isByRoom() bool { return b.floor != store.Limit{} }

// assured returns what the queue holds however little room there is.
func (b queueBound) assured() store.Limit { return queueroom.Tighter(b.limit, b.floor) }

// forQoS returns the bound for a new message. One at QoS 0 was promised to nobody. So it takes no
// room above the floor, and displaces no other message.
func (b queueBound) forQoS(qos byte) queueBound {
	if qos == 0 {
		return queueBound{limit: b.assured()}
	}
	return b
}

// clientBound returns the bound of the session's queue if it is that of a client.
func (s *subscriber) clientBound(o *Options) queueBound {
	return queueBound{s.queueLimit(o), o.queueFloor}
}

// queueBound returns the bound of the session's queue.
func (s *subscriber) queueBound(o *Options) queueBound {
	if box := s.mailbox.Load(); box != nil {
		return box.bound(o)
	}
	return s.clientBound(o)
}

// bound returns the bound of the mailbox's queue. An option that is zero leaves that of clients,
// and None becomes 0, which is no limit for the store.
func (m *mailbox) bound(o *Options) queueBound {
	b := queueBound{o.queueLimit(), m.o.Floor}
	b.floor.Messages = sizes.QueueFloor(b.floor.Messages)
	if n := m.o.MaxMessages; n != 0 {
		b.limit.Messages = max(n, 0)
	} else if !b.isByRoom() {
		b.floor = o.queueFloor
	}
	if n := m.o.MaxBytes; n != 0 {
		b.limit.Bytes = max(n, 0)
	}
	if m.o.Refuse { // It loses nothing at its limit, so it need not grow.
		b = queueBound{limit: b.assured()}
	}
	if b.limit.Messages > 0 {
		b.limit.Messages += int(m.roomForCopies.Load())
	}
	return b
}

// longQueue is what only a session with a long queue needs, or that of a Link.
type longQueue struct {
	linkRecord atomic.Pointer[link.Record]
	// burst is nil until the queue gets a message of a burst.
	burst atomic.Pointer[headroom.Room]
	// backstop is the limit for the store while the queue is bounded by room and has reached its
	// floor. Otherwise it is nil.
	backstop atomic.Pointer[store.Limit]

	// kept is the weight that the queue keeps even without room. Only the trimmer changes it.
	kept atomic.Int64
	// Only the trimmer uses these. trimmedTo is the ordinal of the last delivery that it has
	// passed. spared counts those that it has kept because they may have left before a crash.
	trimmedTo uint64
	spared    int
}

// withLongQueue returns s.long, and makes it if there is none.
func (s *subscriber) withLongQueue() *longQueue {
	if s.long.Load() == nil {
		s.long.CompareAndSwap(nil, new(longQueue))
	}
	return s.long.Load()
}

// backstop returns that of s.long, or nil.
func (s *subscriber) backstop() *store.Limit {
	if long := s.long.Load(); long != nil {
		return long.backstop.Load()
	}
	return nil
}

// A volumeStore is a store on a volume, such as disk.Store.
type volumeStore interface {
	// QueueRoom returns how many more bytes it can take, and how many of them it may need for what
	// is deleted. ok is false if that is not known.
	QueueRoom() (free, margin int64, ok bool)
}

// freeMemory returns how many more bytes the queues in memory may take.
func (e *environment) freeMemory(o *Options) int64 {
	free := sizes.QueueMemory(o.QueueMemory) - e.unstoredQueues.Weight()
	if s, ok := e.store.(*memory.Store); ok {
		free -= s.LongQueues()
	}
	return free
}

// unstoredRoom returns the room of a queue that is not in the store.
func (e *environment) unstoredRoom(o *Options, floor store.Limit) queueroom.Room {
	return queueroom.Room{
		Medium: queueroom.Memory, Floor: floor, Free: e.freeMemory(o), Most: queueroom.MaxUnstored,
	}
}

// storeRoom returns the room of the store. A store that does not tell gets that of the memory.
func (e *environment) storeRoom(o *Options) queueroom.Room {
	if s, ok := e.store.(volumeStore); ok {
		if free, margin, ok := s.QueueRoom(); ok {
			return queueroom.Room{Medium: queueroom.Disk, Free: free, Claimed: margin, Claims: 1}
		}
	}
	return queueroom.Room{Medium: queueroom.Memory, Free: e.freeMemory(o)}
}

// roomOf returns the room of a session's queue, which has w. That of a tenant's session is also
// what the tenant's quota has left, so that the tenant's publishers are not refused for it.
func (e *environment) roomOf(
	sub *subscriber, o *Options, floor store.Limit, w store.Waiting,
) queueroom.Room {
	if sub.Ref() == 0 {
		return e.unstoredRoom(o, floor)
	}
	room := e.storeRoom(o)
	room.Floor = floor
	if room.Medium == queueroom.Disk {
		room.Claimed += e.longQueues.weight.Load()
		room.Claims += e.longQueues.count.Load()
		if long := sub.long.Load(); long != nil && long.kept.Load() > 0 {
			room.Claimed, room.Claims = room.Claimed-long.kept.Load(), max(room.Claims-1, 1)
		}
	}
	if q := o.quotaOf(sub); q != nil && w.Bytes > 0 {
		// A quota counts only the sizes of messages, and tells only whether so many bytes fit.
		const unit = 1 << 10
		units := sort.Search(int(min(max(room.Free, 0)/unit, math.MaxInt32)),
			func(n int) bool { return !q.Fits(Demand{Queued: int64(n+1) * unit}) })
		weightPerByte := float64(room.Medium.Weight(w)) / float64(w.Bytes)
		ofQuota := queueroom.Room{Medium: room.Medium, Floor: floor, IsOfQuota: true}
		ofQuota.Free = int64(float64(units) * unit * weightPerByte)
		if ofQuota.Ceiling(w) < room.Ceiling(w) {
			return ofQuota
		}
	}
	return room
}

// withinRoom returns the limit for a new delivery of a stored queue. limit is what the operator has
// set.
func (bt *batch) withinRoom(
	sub *subscriber, floor store.Limit, m *store.Message, limit store.Limit,
) store.Limit {
	if floor == (store.Limit{}) {
		return limit
	}
	if bt.isAbandoned(sub) {
		return queueroom.Tighter(limit, floor)
	}
	if backstop := sub.backstop(); backstop != nil {
		limit = queueroom.Tighter(limit,
			headroom.Widen(*backstop, store.Waiting{Bytes: m.Size()}))
	}
	return limit
}

// unlimitedAbsence returns for how long the client of a session has been away, if the session has
// no expiry of its own. Otherwise it returns 0.
func (e *environment) unlimitedAbsence(sub *subscriber, o *Options, now time.Time) time.Duration {
	a := sub.away.Load()
	switch {
	case a == nil || isReservedID(sub.key):
		return 0
	// An expiry that MaxSessionExpiry has set is not the session's own, but may end it in time.
	case !a.due.IsZero() && (o.MaxSessionExpiry <= queueroom.AbandonedAfter ||
		a.due.Sub(a.since) < o.MaxSessionExpiry):
		return 0
	case !a.since.IsZero():
		return now.Sub(a.since)
	}
	return e.dates().AgeOf(a.leftAt.Load())
}

// isAbandoned reports whether a client has been away for so long that its queue stops growing.
func (bt *batch) isAbandoned(sub *subscriber) bool {
	return bt.env.unlimitedAbsence(sub, bt.o, bt.now) >= queueroom.AbandonedAfter
}

// takesNoMore reports whether the queue of an abandoned session is known to be full. Then the store
// need not write anything to find that out.
func (bt *batch) takesNoMore(sub *subscriber) bool {
	return sub.backstop() != nil && bt.o.queueFloor.Messages > 0 && bt.isAbandoned(sub) &&
		sub.waitingIn(bt.env.store).Messages >= bt.o.queueFloor.Messages
}

// QueueRoom says how far a queue can grow that is bounded by room: see [Limits.MaxQueuedMessages].
type QueueRoom struct {
	// Capacity is how many messages the queue holds before it drops any, if those to come are as
	// large as those that it has. It is 0 if the room does not bound the queue.
	Capacity int
	// FillsDisk says that the disk, or the quota of a tenant, is full before the queue has reached
	// its floor. The broker then refuses messages, and Capacity is how many fit until then.
	FillsDisk bool
	// Absence is for how long the client has been away, if the session has no expiry of its own.
	// After 30 days the queue stops growing.
	Absence time.Duration
}

// QueueRoom returns the room of the session's queue. w is what [Session.Queue] has returned.
func (s Session) QueueRoom(w store.Waiting) QueueRoom {
	o := s.b.options.Load()
	bound := s.sub.queueBound(o)
	if !bound.isByRoom() || s.b.router.isClosedMailbox(s.sub) {
		return QueueRoom{}
	}
	room := QueueRoom{Absence: s.b.unlimitedAbsence(s.sub, o, time.Now())}
	if room.Absence >= queueroom.AbandonedAfter {
		room.Capacity = max(w.Messages, bound.floor.Messages)
	} else {
		room.Capacity, room.FillsDisk = s.b.roomOf(s.sub, o, bound.floor, w).Capacity(w)
	}
	return room
}
