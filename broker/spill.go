package broker

import (
	"slices"

	"github.com/uniomq/unio/store"
)

// A Consumer that cannot get rid of its messages moves those in memory to its stored queue. There
// they outlast the process, and take no room above the queue's floor.

// One transaction of Spill has at most so many deliveries, and about so many bytes.
const spillMessages, spillBytes = 1000, 1 << 20

// BeginSpilling keeps Next from returning deliveries from memory, which would overtake those that
// Spill has stored. It reports whether Next has ever returned one.
func (c *Consumer) BeginSpilling() (hasReadMemory bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isSpilling = true
	return c.hasReadMemory
}

// IsSpilling reports whether BeginSpilling is in force. That also holds after ConsumeAfter.
func (c *Consumer) IsSpilling() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isSpilling
}

// EndSpilling undoes BeginSpilling if Next has returned all stored deliveries, and reports whether
// it has.
func (c *Consumer) EndSpilling() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isSpilling && max(c.cursor.Load(), c.mailbox.taken.Load()) >= c.lastSpilled {
		c.isSpilling = false
		c.Flush()
	}
	return !c.isSpilling
}

// Spill adds deliveries without an ordinal to the stored queue: first read, which Next has
// returned, and then those that wait in memory. It waits for the store. It returns false, and does
// nothing, if the store has no room or the mailbox is closed.
func (c *Consumer) Spill(read []store.Delivery) bool {
	m := &c.mailbox
	if m.sub.Ref() == 0 || !m.isOpen() || m.b.isFull() || m.b.Stalled() != nil {
		return false
	}
	c.mu.Lock()
	all := slices.Grow(slices.Clip(read), c.memory.Len())
	for c.memory.Len() > 0 {
		all = append(all, c.pop())
	}
	c.mu.Unlock()
	c.spilled.Add(int64(len(all)))
	for len(all) > 0 {
		n := c.spillSome(all)
		c.spilled.Add(int64(-n))
		all = all[n:]
	}
	return true
}

// spillSome stores the first of some deliveries in one transaction, and returns their number.
func (c *Consumer) spillSome(all []store.Delivery) (n int) {
	m := &c.mailbox
	bt, done := m.b.newBatch(), make(chan error, 1)
	for size := int64(0); n < min(len(all), spillMessages) && size < spillBytes; n++ {
		d := all[n]
		d.QoS = 0 // It must not displace a message that was acknowledged.
		limit := bt.limitFor(m.sub, &d, ownLimit)
		d.QoS = 1 // The store keeps only what must be settled.
		bt.enqueueWithin(m.sub, d, limit)
		size += d.Message.Size()
	}
	bt.commit.mailboxes = true
	bt.commit.term, bt.commit.isLazy = m.term, !m.b.mode.inCluster()
	bt.commit.then = func(err error) { done <- err }
	bt.finish(nil)
	if err := m.b.awaitStore(done); err != nil {
		for _, d := range all[:n] {
			m.b.loseFrom(m.o.ID, DropStoreFull, d.Message.Topic, d.Message.ClientID)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastSpilled = m.newest.Load()
	return n
}
