package broker

import (
	"github.com/uniomq/unio/broker/internal/headroom"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/store"
)

// queueInMemory adds a delivery to the queue in memory, for which it may drop the oldest ones, and
// returns its fate. The caller holds the lock of c.
func (c *conn) queueInMemory(bt *batch, d *store.Delivery) DropCause {
	bound := c.memoryBound(bt.o).forQoS(d.QoS)
	size := d.Message.Size()
	grown := func() store.Waiting { return queueroom.With(c.waitingInMemory(), size) }
	if bound.limit != (store.Limit{}) {
		burst, g := c.sub.makeRoom(bt, d.Message, c.waitingInMemory)
		defer g.end()
		for limit := headroom.Widen(bound.limit, burst); queueroom.Exceeds(grown(), limit); {
			// Another member of a shared subscription may have room.
			if !bt.o.DropOldest || d.Group != "" || !c.ns.hasClients() {
				return DropQueueFull
			}
			c.dropOldestInMemory(bt)
		}
	}
	fate := bt.displace(d, bound.floor, c.waitingInMemory, func() { c.dropOldestInMemory(bt) })
	if fate == delivered {
		c.sess.Push(d, &c.b.unstoredQueues)
	}
	return fate
}

// displace makes room for a delivery in a queue that is not stored, and returns its fate. waiting
// returns what the queue has.
func (bt *batch) displace(
	d *store.Delivery, floor store.Limit, waiting func() store.Waiting, dropOldest func(),
) DropCause {
	w, size := waiting(), d.Message.Size()
	if !queueroom.Exceeds(queueroom.With(w, size), floor) {
		return delivered
	}
	if d.Group != "" && !bt.lastResort {
		return DropBufferFull // The router comes back if no member has a shorter queue.
	}
	room := bt.env.unstoredRoom(bt.o, floor)
	weight := max(room.Ceiling(w), room.Medium.Weight(w))
	for room.Overflows(queueroom.With(waiting(), size), weight) {
		if bt.o.DropNewest {
			return DropQueueFull
		}
		dropOldest()
	}
	return delivered
}

// memoryBound returns the bound of the queue in memory. That of a stored Link has only messages at
// QoS 0, as many as a client may have.
func (c *conn) memoryBound(o *Options) queueBound {
	if c.sub.Ref() != 0 {
		return c.sub.clientBound(o)
	}
	return c.sub.queueBound(o)
}

// dropOldestInMemory drops the message that has waited longest. The caller holds the lock of c.
func (c *conn) dropOldestInMemory(bt *batch) {
	d := *c.sess.Front()
	c.sess.Pop()
	bt.noteDroppedChange(c.sub, d)
	c.b.drop(c.sub, DropQueueFull, d.Message.Topic, d.Message.ClientID)
}

// waitingInMemory returns the queue of a session that is not stored. The caller holds the lock of
// c.
func (c *conn) waitingInMemory() store.Waiting {
	return store.Waiting{Messages: c.sess.Waiting(), Bytes: c.sess.WaitingBytes()}
}
