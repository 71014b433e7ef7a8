package broker

import (
	"github.com/uniomq/unio/broker/internal/headroom"
	"github.com/uniomq/unio/store"
)

// Wills, and the messages that have waited for a failover, come in a burst, and have no publisher
// that could be slowed down. They wait in the queue of each subscriber that is there to take them,
// even beyond a limit that the operator has set. So they delay nobody else. See ADR 157.

// A grant is the room that a message of a transaction has got.
type grant struct {
	room *headroom.Room
	size int64
}

// isOfBurst reports whether a message that is being routed may get room.
func (bt *batch) isOfBurst(m *store.Message) bool {
	return m.Origin == store.OriginWill || bt.arrival != nil && bt.arrival.IsBacklog
}

// takesBursts reports whether the client of a session is connected, or may be about to connect
// again to another broker of a cluster. A quota for its queue is never exceeded.
func (s *subscriber) takesBursts(bt *batch) bool {
	if s.queueLimit(bt.o) != bt.o.queueLimit() {
		return false
	}
	return s.conn.Load() != nil ||
		bt.arrival != nil && s.mailbox.Load() == nil && bt.env.expectsReturn(s, bt.now)
}

// makeRoom returns the room of a queue before a message is added. waiting returns what the queue
// has. If the message has got room itself, the caller must end that grant.
func (s *subscriber) makeRoom(
	bt *batch, m *store.Message, waiting func() store.Waiting,
) (room store.Waiting, g grant) {
	room = s.roomOf(waiting)
	if !bt.isOfBurst(m) || !s.takesBursts(bt) {
		return room, g
	}
	if s.burst() == nil {
		s.withLongQueue().burst.CompareAndSwap(nil, new(headroom.Room))
	}
	r := s.burst()
	room, hasGrown := r.Grow(m.Size())
	if hasGrown {
		g = grant{r, m.Size()}
	}
	return room, g
}

func (g grant) end() {
	if g.room != nil {
		g.room.Arrived(g.size)
	}
}

// burst returns the room that bursts have got in the queue of a session, or nil.
func (s *subscriber) burst() *headroom.Room {
	if long := s.long.Load(); long != nil {
		return long.burst.Load()
	}
	return nil
}

// roomOf returns by how much the queue of a session may exceed its limit.
func (s *subscriber) roomOf(waiting func() store.Waiting) store.Waiting {
	if r := s.burst(); r != nil {
		return r.Shrink(waiting)
	}
	return store.Waiting{}
}

// widenStored returns the limit of a stored queue for a message of the transaction.
func (bt *batch) widenStored(sub *subscriber, m *store.Message, limit store.Limit) store.Limit {
	if limit == (store.Limit{}) {
		return limit
	}
	if bt.arrival != nil && sub.burst() == nil && sub.hasJustMoved(bt) {
		sub.inheritRoom(bt.env)
	}
	waiting := func() store.Waiting { return sub.waitingIn(bt.env.store) }
	room, g := sub.makeRoom(bt, m, waiting)
	// Any part of a burst may reach the store before this transaction does. So a message for which
	// there is surely space gets no limit. That is never sure for the rest of a burst, because the
	// queue does not show what is on its way.
	switch {
	case g.room != nil:
		bt.stage()
		bt.commit.grants = append(bt.commit.grants, g)
		return store.Limit{}
	case bt.isOfBurst(m):
	case room.Messages > 0 && !exceeds(sub.beyondRoom(waiting()), limit, 2):
		return store.Limit{}
	}
	return headroom.Widen(limit, room)
}

// hasJustMoved reports whether a session has come from another broker, and its client may follow.
func (s *subscriber) hasJustMoved(bt *batch) bool {
	a := s.away.Load()
	return a != nil && a.since.IsZero() && s.mailbox.Load() == nil &&
		bt.env.expectsReturn(s, bt.now)
}

// waitingIn returns what the queue of a stored session has. A store reports its own failure.
func (s *subscriber) waitingIn(stored store.Store) store.Waiting {
	w, _ := stored.Waiting(s.Ref())
	return w
}

// inheritRoom gives a stored queue the room back that a burst has had in another run or broker.
func (s *subscriber) inheritRoom(e *environment) {
	o := e.options.Load()
	// Messages in flight may count as waiting again.
	limit := headroom.Widen(s.queueLimit(o), store.Waiting{Messages: o.MaxInflight})
	w := s.waitingIn(e.store)
	if limit.Messages > 0 && w.Messages > limit.Messages ||
		limit.Bytes > 0 && w.Messages > 1 && w.Bytes > 2*limit.Bytes {
		s.withLongQueue().burst.CompareAndSwap(nil, headroom.Holding(w))
	}
}

// beyondRoom returns what a queue has apart from a burst.
func (s *subscriber) beyondRoom(w store.Waiting) store.Waiting {
	r := s.burst()
	if r == nil {
		return w
	}
	room := r.Size()
	return store.Waiting{
		Messages: max(w.Messages-room.Messages, 0), Bytes: max(w.Bytes-room.Bytes, 0),
	}
}
