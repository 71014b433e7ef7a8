package broker

import (
	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/store"
)

// SetRoom sets how many more bytes of memory the broker may use, until the next call, for messages
// that wait for clients or are stored for them. None means no limit, which is the default. When the
// bytes are used up:
//
//   - A message at QoS 0 is dropped for a client if more than 32 KiB wait for its socket.
//   - A message at QoS 1 or 2 is dropped for a client that has as many messages in flight as it may
//     have.
//   - A message that must be stored is refused. At QoS 0 those who are connected still get it.
//   - A client that sends a packet of more than 64 KiB is disconnected with QuotaExceeded. If
//     the last call has given some room, it first waits up to a second for the next call: the
//     bytes of packets that have only passed through are free again by then.
//
// Clients that keep up are not affected, and new clients are accepted. Messages at QoS 0 beyond
// MaxBufferedBytes get only the first half of the room.
func (b *Broker) SetRoom(bytes int64) { b.memory.Set(bytes) }

// isStarved reports whether c holds the beginning of a large packet while no memory is left.
func (c *conn) isStarved() bool { return c.Held() > largePartial && c.b.memory.IsExhausted() }

// awaitMemory stops reading from a starved client until the next call of SetRoom.
func (c *conn) awaitMemory() error {
	if c.Held() > largePartial && !c.b.memory.AwaitRefill() {
		return errNoMemoryForPacket
	}
	return nil
}

// useMemory subtracts the bytes that the batch has added to the waiting messages. c is the
// connection whose packets were read, or nil. If its buffers have a limit of their own, nothing is
// subtracted: most of these bytes are free again soon, and until the next SetRoom others would be
// refused.
func (bt *batch) useMemory(c *conn) {
	limited := c != nil && c.Meter != nil && c.Meter.LimitsBuffers()
	if !limited {
		bt.env.memory.Use(bt.grown)
	}
	bt.grown = 0
}

// SetShort says whether the program is short of memory. While it is, the broker refuses new
// clients, and messages that must be stored.
func (b *Broker) SetShort(on bool) { b.memory.SetShort(on) }

// Stalled returns why the store can write nothing for now, or nil. Meanwhile the broker refuses all
// that would wait for the store, and serves everything else.
func (b *Broker) Stalled() error { return b.stalled() }

// needsStalledStore reports whether the session of c cannot begin before the store writes again: it
// is to be stored, or the store has an earlier one, even one whose removal is pending.
func (c *conn) needsStalledStore() bool {
	if c.b.Stalled() == nil {
		return false
	}
	key := c.sessionKey()
	old := c.b.sessions.Find(key)
	ended := c.b.mode.removals(key).Find(key)
	return c.expiry > 0 || old != nil && old.Ref() != 0 || ended != 0
}

// lacksCapacity reports whether the broker refuses bt.message, which the client of c has published,
// for lack of memory or space, or for a full mailbox. A message at QoS 0 is not refused, but marked
// as unstored: only those who are connected get it.
func (c *conn) lacksCapacity(bt *batch) bool {
	b, m := c.b, &bt.message
	// The last eighth of the memory is for those who have not used it up.
	if !b.HasRoom() && (b.isFull() || c.Meter == nil || !c.Meter.IsLight()) {
		stalled := b.Stalled() != nil
		switch {
		case m.qos == 0:
			m.unstored = stalled || b.capacity.mustStore(bt)
		// Even without subscribers, the store must write a retained message, and the packet id of a
		// stored session's message at QoS 2.
		case stalled && (m.retain || m.qos == 2 && c.sub.Ref() != 0), b.capacity.mustStore(bt):
			return true
		}
	}
	return b.capacity.fullMailboxes.Load() > 0 && b.capacity.overflows(bt)
}

// retains reports whether bt.message becomes the retained message of its topic. It counts a drop if
// there is no room for that.
func (bt *batch) retains() bool {
	m := &bt.message
	if !m.retain || bt.o.RefuseRetained {
		return false
	}
	// $SYS is never stored, and clearing a topic needs no space, only a store that writes.
	if m.unstored && !systopic.IsSys(m.topic) && (len(m.payload) > 0 || bt.env.stalled() != nil) {
		bt.env.lose(bt.env.sessionOf(bt.kept()), DropStoreFull, string(m.topic))
		return false
	}
	return true
}

// maxBuffered returns how many bytes may wait for the socket of a connection before no other
// message is added.
func (bt *batch) maxBuffered() int {
	if bt.env.memory.IsExhausted() {
		return min(bt.o.MaxBufferedBytes, netio.BlockSize)
	}
	return bt.o.MaxBufferedBytes
}

// takesExtra reports whether a message at QoS 0 may wait in the output of c although that is full.
// So a client that pauses has as many of them waiting as its queue would take at QoS 1. The caller
// holds the lock of c. A member of a shared subscription takes one only if no other member can.
func (c *conn) takesExtra(bt *batch, d *store.Delivery) bool {
	o := bt.o
	return c.Extras() < o.extras && bt.env.memory.IsAmple() && (d.Group == "" || bt.lastResort) &&
		(o.MaxQueuedBytes <= 0 || int64(c.ExtraBytes()) < o.MaxQueuedBytes)
}

// countExtra counts the packet that has made the output of c longer than before, if there is one.
// The caller holds the lock of c.
func (c *conn) countExtra(before int) {
	if n := c.Buffered() - before; n > 0 {
		c.Output().Extra(n)
	}
}

// waitingCost is about how many bytes one message needs in a queue, without the data that all
// queues share.
const waitingCost = 64

// SetFullElsewhere says which mailboxes with Refuse are full at other brokers of the cluster, until
// the next call. This broker then refuses the messages that they would get, too.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) SetFullElsewhere(all []MailboxOptions) { b.capacity.setFullElsewhere(all) }

// HasRoom reports whether the broker accepts messages that it must store. Publish does not ask.
func (b *Broker) HasRoom() bool { return b.hasCapacity() }
