package broker

import (
	"maps"
	"math"
	"time"

	"github.com/uniomq/unio/store"
)

// A Pacer tells a program with a backlog when to wait for the subscribers of this broker: while a
// client that would get a message has half of its queue yet to take, and is connected or has left
// only seconds ago. For a queue that is bounded by room, that is half of its floor. A Pacer gives
// up on each subscriber that makes no room, so that such a one neither holds up the program nor
// ends the pacing for others. Only one goroutine may use a Pacer.
type Pacer struct {
	broker    *Broker
	timeout   time.Duration
	congested map[*subscriber]congestion
	lastSweep time.Time
}

// congestion is the time in which a subscriber was found without room at each look.
type congestion struct{ since, last time.Time }

// pacerMemory is how long a Pacer remembers a subscriber that gets no further messages.
const pacerMemory = time.Minute

// NewPacer returns a Pacer. Once a subscriber has had no room for longer than patience, it is not
// waited for until it has room again.
func NewPacer(b *Broker, patience time.Duration) *Pacer {
	return &Pacer{broker: b, timeout: patience}
}

// MustWait reports whether the program should wait before it publishes a message.
func (p *Pacer) MustWait(m *store.Message) (wait bool) {
	now := time.Now()
	if now.Sub(p.lastSweep) > pacerMemory {
		p.lastSweep = now
		maps.DeleteFunc(p.congested,
			func(_ *subscriber, c congestion) bool { return now.Sub(c.last) > pacerMemory })
	}
	eachSubscriber(p.broker, m, func(s *subscriber, isCongested bool) {
		if !isCongested {
			delete(p.congested, s)
		} else if p.note(s, now) <= p.timeout {
			wait = true
		}
	})
	return wait
}

// Capacity returns how many messages of the size of m fit into the smallest queue that m may reach.
// The configured limits always count, because a cluster has subscribers on other brokers, too.
func (p *Pacer) Capacity(m *store.Message) int {
	o := p.broker.options.Load()
	least := messagesThatFit(queueBound{o.queueLimit(), o.queueFloor}.assured(), m)
	eachSubscriber(p.broker, m, func(s *subscriber, _ bool) {
		least = min(least, messagesThatFit(s.clientBound(o).assured(), m))
	})
	return least
}

func messagesThatFit(limit store.Limit, m *store.Message) int {
	messages := math.MaxInt
	if limit.Messages > 0 {
		messages = limit.Messages
	}
	if limit.Bytes > 0 {
		messages = int(min(int64(messages), limit.Bytes/max(m.Size(), 1)))
	}
	return messages
}

// note records that a subscriber has no room, and returns for how long that has been so.
func (p *Pacer) note(s *subscriber, now time.Time) time.Duration {
	if p.congested == nil {
		p.congested = make(map[*subscriber]congestion)
	}
	c, known := p.congested[s]
	if !known {
		c.since = now
	}
	c.last = now
	p.congested[s] = c
	return now.Sub(c.since)
}

// eachSubscriber calls fn for each session of this broker that would get a message, and for each
// member of a shared subscription that would.
func eachSubscriber(b *Broker, m *store.Message, fn func(s *subscriber, isCongested bool)) {
	bt := b.newBatch()
	defer bt.finish(nil)
	bt.loadStored(m)
	b.router.match(bt)
	for _, s := range bt.matches.Subs {
		fn(s.Key, s.Key.isCongested(bt))
	}
	for _, g := range bt.matches.Groups {
		for _, s := range g.Members() {
			fn(s.Key, s.Key.isCongested(bt))
		}
	}
}

// isCongested reports whether the client of a session has half of its queue yet to take, and is
// connected or has left only seconds ago.
func (s *subscriber) isCongested(bt *batch) bool {
	c := s.conn.Load()
	if c == nil {
		return s.mailbox.Load() == nil && s.fillsWhileAway(bt)
	}
	return c.ns.hasClients() &&
		exceeds(s.beyondRoom(c.waiting()), s.clientBound(bt.o).assured(), 2)
}
