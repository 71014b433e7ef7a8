package memory

import (
	"math"
	"time"

	"github.com/uniomq/unio/internal/lib/fifo"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/store"
)

// session is one client's mailbox. Its shard's mutex guards it.
//
// The deliveries in the queue have consecutive ordinals, so the index of a delivery follows from
// its ordinal. A settled delivery stays in the queue without its message until all before it are
// settled.
type session struct {
	key     string
	ref     store.Ref
	owner   any       // nil while no connection has the session
	expires time.Time // zero: never, or attached
	// wakeable is true if the owner has seen all deliveries. A Next that returns less
	// than it could sets it. Waking the owner clears it.
	wakeable bool
	grouped  bool // the queue has had a delivery of a shared subscription

	queue    fifo.Queue[store.Delivery]
	last     uint64        // ordinal of the newest delivery ever
	lastID   uint16        // packet id of the newest delivery at QoS 1 or 2
	sent     uint64        // deliveries up to this ordinal have been sent
	waiting  store.Waiting // the deliveries above sent
	received map[uint16]uint64

	pool  *queueroom.Pool // It counts the queue.
	meter *metering.Meter // of the last owner, which is charged for the queue; may be nil
}

// useMeter moves the charge for the queue to another meter, which may be nil.
func (s *session) useMeter(m *metering.Meter) {
	if m == s.meter {
		return
	}
	for i := range s.queue.Len() {
		s.refundMessage(s.queue.At(i))
	}
	s.chargePlaces(-s.queue.Len())
	s.meter = m
	s.chargePlaces(s.queue.Len())
	for i := range s.queue.Len() {
		s.chargeMessage(s.queue.At(i))
	}
}

// chargePlaces charges for places in the queue, which settled deliveries may still have.
func (s *session) chargePlaces(n int) {
	if s.meter != nil {
		s.meter.Add(metering.Memory, int64(n)*metering.DeliveryCost)
	}
}

func (s *session) chargeMessage(d *store.Delivery) {
	if s.meter != nil && d.Message != nil {
		s.meter.Hold(metering.Memory, d.Message, metering.MessageCost(d.Message))
	}
}

func (s *session) refundMessage(d *store.Delivery) {
	if s.meter != nil && d.Message != nil {
		s.meter.Release(metering.Memory, d.Message)
	}
}

func (s *session) expired(now time.Time) bool {
	return !s.expires.IsZero() && !now.Before(s.expires)
}

// apply executes one command and reports whether the owner must be woken.
func (s *session) apply(c *store.Command) (wake bool) {
	switch c.Op {
	case store.Enqueue:
		return s.enqueue(c)
	case store.SetSent:
		s.setSent(c.Ordinal)
	case store.SetReleased:
		if d := s.at(c.Ordinal); d != nil {
			d.State = store.Released
		}
	case store.Unrelease:
		if d := s.at(c.Ordinal); d != nil && d.State == store.Released {
			d.State = store.Sent
		}
	case store.Settle:
		s.settle(c.Ordinal)
	case store.Receive:
		if s.received == nil {
			s.received = make(map[uint16]uint64)
		}
		s.received[c.PacketID] = c.Digest
	case store.Release:
		delete(s.received, c.PacketID)
	case store.Detach:
		s.owner = nil
		if c.Expiry != store.ExpiryNever {
			s.expires = c.At.Add(time.Duration(c.Expiry) * time.Second)
		}
	case store.Subscribe, store.Unsubscribe, store.ClearWill, store.Retain, store.Remove,
		store.Forget, store.Put, store.Delete, store.Send, store.Unsend, store.Once, store.Begin:
		// The broker needs these only after a restart, which this store does not survive, or in a
		// cluster. The shard handles Remove, Put and Delete.
	}
	return false
}

func (s *session) enqueue(c *store.Command) (wake bool) {
	size := c.Delivery.Message.Size()
	if queueroom.Exceeds(queueroom.With(s.waiting, size), c.Limit) {
		c.Dropped = true
		return false
	}
	d := c.Delivery
	s.last++
	c.Ordinal = s.last
	d.Ordinal, d.PacketID, d.State = s.last, 0, store.Queued
	if d.QoS > 0 {
		s.lastID = s.lastID%math.MaxUint16 + 1
		d.PacketID = s.lastID
	}
	s.queue.Push(d)
	s.chargePlaces(1)
	s.chargeMessage(&d)
	s.grouped = s.grouped || d.Group != ""
	s.setWaiting(queueroom.With(s.waiting, size))
	wake = s.owner != nil && s.wakeable
	if wake {
		s.wakeable = false
	}
	return wake
}

// at returns the unsettled delivery with the ordinal, or nil.
func (s *session) at(ordinal uint64) *store.Delivery {
	i := s.index(ordinal)
	if ordinal > s.last || i < 0 {
		return nil
	}
	d := s.queue.At(i)
	if d.Message == nil {
		return nil
	}
	return d
}

// all returns all deliveries in the queue, and also the settled ones, which have no message.
func (s *session) all() []store.Delivery {
	all := make([]store.Delivery, s.queue.Len())
	for i := range all {
		all[i] = *s.queue.At(i)
	}
	return all
}

// index returns the index of an ordinal in the queue. It is outside of the queue if the ordinal is
// not there.
func (s *session) index(ordinal uint64) int { return s.queue.Len() - 1 - int(s.last-ordinal) }

func (s *session) setSent(ordinal uint64) {
	for o := s.sent + 1; o <= min(ordinal, s.last); o++ {
		if d := s.at(o); d != nil {
			d.State = store.Sent
			s.setWaiting(queueroom.Without(s.waiting, d.Message.Size()))
		}
	}
	s.sent = max(s.sent, min(ordinal, s.last))
}

func (s *session) setWaiting(w store.Waiting) {
	s.pool.Change(s.waiting, w)
	s.waiting = w
}

func (s *session) settle(ordinal uint64) {
	d := s.at(ordinal)
	if d == nil {
		return
	}
	s.setSent(ordinal)
	s.refundMessage(d)
	*d = store.Delivery{Ordinal: ordinal}
	for s.queue.Len() > 0 && s.queue.At(0).Message == nil {
		s.queue.Pop()
		s.chargePlaces(-1)
	}
}

func (s *session) next(after uint64, dst []store.Delivery) []store.Delivery {
	first := s.queue.Len()
	if after < s.last {
		first = max(s.index(after+1), 0)
	}
	for i := first; i < s.queue.Len(); i++ {
		d := s.queue.At(i)
		if d.Message == nil {
			continue
		}
		if len(dst) == cap(dst) {
			s.wakeable = false // the owner calls Next again without being woken
			return dst
		}
		dst = append(dst, *d)
	}
	s.wakeable = true
	return dst
}
