package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/fifo"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A Consumer is a client inside the program that the broker is part of, without a connection and
// without MQTT packets. Messages wait for it as for a client.
//
//	c, err := b.Consume(ctx, broker.MailboxOptions{
//		ID: "$flow/totals", Stored: true,
//		Filters: []store.Subscription{{Filter: "meters/#", Options: 1}},
//	})
//	buffer := make([]store.Delivery, 0, 100)
//	for ds := c.Next(buffer); ; ds = c.Next(buffer) {
//		if len(ds) == 0 {
//			<-c.Ready()
//			continue
//		}
//		c.Commit(broker.Unit{Settle: ds, Publish: ...}, done)
//	}
//
// A delivery is finished when a [Unit] settles it. If the process ends before that, the next
// Consumer with the same ID gets the delivery again. Messages at QoS 0, and all messages if the
// mailbox is not stored, are only in memory. They have no ordinal, and need not be settled.
//
// In a cluster, one broker has a stored mailbox, and another one gets it if that broker ends. So
// open it in [Broker.RunOnOne].
type Consumer struct {
	mailbox   mailbox
	cursor    atomic.Uint64 // ordinal of the newest delivery that Next has returned
	unsettled atomic.Int64  // how many deliveries up to that one no Unit has settled
	spilled   atomic.Int64  // So many are on their way from memory to the store.
	// hasReadMemory says that Next has returned a delivery from memory. mu guards it.
	hasReadMemory bool
	*unstored
}

// unstored has the deliveries of a Consumer that are not in the store.
type unstored struct {
	ready chan struct{}

	mu     sync.Mutex
	memory fifo.Queue[store.Delivery]
	bytes  int64 // of these messages
	// While isSpilling, they wait for Spill. lastSpilled is at least the newest ordinal of that.
	isSpilling  bool
	lastSpilled uint64
}

var _ target = (*Consumer)(nil)

// Consume opens a mailbox, and returns the Consumer that takes the messages out of it. The messages
// of a stored mailbox from an earlier time are still there.
//
// If another broker of a cluster has the stored mailbox, the error wraps mqtt.UseAnotherServer.
func (b *Broker) Consume(ctx context.Context, o MailboxOptions) (*Consumer, error) {
	return b.ConsumeAfter(ctx, nil, o)
}

// ConsumeAfter is Consume for a stored mailbox that an earlier Consumer may still have open. The
// new one takes its place, also for the messages in memory, so none is lost between the two. The
// earlier one may be nil, and must not be in use any more.
func (b *Broker) ConsumeAfter(
	ctx context.Context, earlier *Consumer, o MailboxOptions,
) (*Consumer, error) {
	c := &Consumer{mailbox: mailbox{o: o}, unstored: &unstored{ready: make(chan struct{}, 1)}}
	if earlier != nil {
		c.unstored = earlier.unstored
	}
	c.mailbox.consumer = c
	release, err := b.openMailbox(ctx, &c.mailbox)
	if err != nil {
		return nil, err
	}
	release()
	c.Flush() // there may be messages from before
	return c, nil
}

// Ready returns a channel that gets a value when there is something new for Next.
func (c *Consumer) Ready() <-chan struct{} { return c.ready }

// Next appends the deliveries that the Consumer has not got yet to dst, up to cap(dst), and returns
// the extended slice. It does not wait. Only one goroutine may call it. Messages must not be
// changed, but may be kept.
func (c *Consumer) Next(dst []store.Delivery) []store.Delivery {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := &c.mailbox; m.sub.Ref() != 0 {
		n := len(dst)
		dst = m.b.store.Next(m.sub.Ref(), c.cursor.Load(), dst)
		if len(dst) > n {
			c.unsettled.Add(int64(len(dst) - n))
			c.cursor.Store(dst[len(dst)-1].Ordinal)
		}
	}
	for len(dst) < cap(dst) && c.memory.Len() > 0 && !c.isSpilling {
		dst, c.hasReadMemory = append(dst, c.pop()), true
	}
	return dst
}

// pop removes the oldest delivery in memory. mu is held.
func (u *unstored) pop() store.Delivery {
	d := *u.memory.At(0)
	u.memory.Pop()
	u.bytes -= d.Message.Size()
	return d
}

// skip keeps Next from returning the stored deliveries up to an ordinal. It returns false if it is
// too late for that one.
func (c *Consumer) skip(ordinal uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ordinal <= c.cursor.Load() {
		return false
	}
	c.cursor.Store(ordinal)
	return true
}

// Waiting returns how many deliveries wait in memory, or are stored and not settled.
func (c *Consumer) Waiting() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	read := max(c.cursor.Load(), c.mailbox.taken.Load())
	unread := max(c.mailbox.newest.Load(), read) - read
	return int(unread) + int(c.unsettled.Load()+c.spilled.Load()) + c.memory.Len()
}

// Close ends the Consumer. If its mailbox is stored, it goes on to get messages, for the next
// Consumer with this ID. If end is true, the mailbox and what waits in it are removed.
func (c *Consumer) Close(end bool) { c.mailbox.close(end) }

// Abandon is Close(false), and counts what is lost by it as dropped: the messages that wait only in
// memory, and those of read, which Next has returned. It returns their number.
func (c *Consumer) Abandon(read []store.Delivery) (n int) {
	c.Close(false)
	c.mu.Lock()
	for ; c.memory.Len() > 0; c.memory.Pop() {
		read = append(read, *c.memory.At(0))
	}
	c.bytes = 0
	c.mu.Unlock()
	cause := DropQueueFull
	if c.mailbox.b.isFull() {
		cause = DropStoreFull
	}
	for i := range read {
		m := read[i].Message
		// A delivery with an ordinal is in the store, and the next Consumer gets it.
		if read[i].Ordinal == 0 {
			c.mailbox.b.loseFrom(c.mailbox.o.ID, cause, m.Topic, m.ClientID)
			n++
		}
	}
	return n
}

// Full reports whether MaxMessages or more wait in the store.
func (c *Consumer) Full() bool { return c.mailbox.isFull(c.mailbox.b.options.Load()) }

// A Unit is work that the broker does as a whole: either all of it survives the end of the process,
// or nothing. So a Consumer that settles a delivery in the same Unit in which it publishes the
// result does both exactly once.
type Unit struct {
	Settle  []store.Delivery // from Next
	Publish []*store.Message // as with [Broker.Publish]
	Put     []store.Value    // replaces what the tables have under these keys
	Delete  []store.Value    // removes these keys from their tables; Data counts for nothing
	// Backlog says that the messages can wait. In a cluster, Commit then calls done only when the
	// other brokers have them, and their subscribers have room for more, or after a timeout.
	// A [Pacer] tells of the subscribers of this broker.
	Backlog bool
	// Sync says that no crash may bring the deliveries of Settle back once done is called, nor
	// those of earlier Units. Otherwise a Unit that only settles does not wait for the disk.
	Sync bool
	// Lazy says that nobody was promised this Unit, like a retained message at QoS 0. Commit may
	// then call done before the Unit is durable, and a crash may lose all of it.
	Lazy bool
}

// Commit does the work of a Unit. It calls done with nil when all of it is durable, or with the
// error of the store. Before that, subscribers at QoS 0 may already have got the messages. Commit
// does not wait for the store, but for a [Blocking] Interceptor that is concerned.
//
// If Commit returns an error, nothing was done, and done is not called. That is so if a message is
// not valid, if an Interceptor refuses it, or if there is no room for it. The error then wraps a
// mqtt.ReasonCode. After the end of the Consumer the error is [ErrMailboxClosed].
//
// In a cluster, a value belongs to a broker, like a session. So store.ShardOf must be the same for
// the key of each value as for the ID of the mailbox.
func (c *Consumer) Commit(u Unit, done func(error)) error {
	b := c.mailbox.b
	bt := b.newBatch()
	defer bt.finish(nil)
	bt.worksForTenant = c.mailbox.o.Tenant
	defer func() { bt.worksForTenant = "" }()
	accepted := make([]*store.Message, 0, len(u.Publish))
	unrouted := make(unitDemands)
	for _, m := range u.Publish {
		if err := topic.ValidName(m.Topic); err != nil {
			return fmt.Errorf("topic %q: %w", m.Topic, err)
		}
		if m.Hops > store.MaxHops {
			return ErrTooManyHops
		}
		taken, err := bt.accept(programSource(m), *m)
		if err != nil {
			return err
		}
		if !taken {
			if err := b.capacity.refusal(bt); err != nil {
				return err
			}
			if err := b.quotas.limitProgram(bt, unrouted); err != nil {
				// QuotaExceeded means to retry, which would make others wait for this tenant
				return errors.New(err.Error())
			}
			accepted = append(accepted, bt.kept())
		}
	}
	if !c.mailbox.isOpen() { // another Consumer may have done the same work already
		return ErrMailboxClosed
	}
	tx := bt.stage()
	tx.Commands = slices.Grow(tx.Commands, len(accepted)+len(u.Settle)+len(u.Put)+len(u.Delete))
	for _, v := range u.Put {
		if err := tx.Put(v.Table, v.Key, v.Data); err != nil {
			tx.Reset()
			return err
		}
	}
	if u.Backlog && c.mailbox.sub.Ref() != 0 {
		b.cluster.paceOutbox(bt.commit, c.mailbox.sub.Ref().Shard())
	}
	for _, m := range accepted {
		bt.loadStored(m)
		// In a cluster the message goes through the outbox of the mailbox's shard, so that it is in
		// one transaction with what the Unit settles.
		bt.message.outbox = c.mailbox.sub.Ref()
		bt.message.wasDelayed = c.mailbox.o.ID == DelayedLog
		b.router.publish(bt)
	}
	tx = bt.stage()
	for _, v := range u.Delete {
		tx.Delete(v.Table, v.Key)
	}
	if u.Sync {
		// This table never has a value. The store syncs such a deletion, and with it all earlier
		// writes of the shard.
		tx.Delete(format.BarrierTable, c.mailbox.o.ID)
	}
	for i := range u.Settle {
		if ordinal := u.Settle[i].Ordinal; ordinal != 0 {
			tx.Settle(c.mailbox.sub.Ref(), ordinal)
			c.mailbox.left(ordinal)
			c.unsettled.Add(-1)
		}
	}
	bt.commit.then, bt.commit.term = done, c.mailbox.term
	bt.commit.isLazy = u.Lazy && !u.Sync
	return nil
}

// judge implements target. The rights of a Consumer are those of the program.
func (c *Consumer) judge(bt *batch, d *store.Delivery) DropCause {
	if d.Group == "" {
		return delivered
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isFull(bt, d.QoS) || c.mailbox.full.Load() { // another member can get the message
		return DropQueueFull
	}
	return delivered
}

// send implements target. It keeps the message in memory.
func (c *Consumer) send(bt *batch, d *store.Delivery) DropCause {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isFull(bt, d.QoS) {
		return DropQueueFull
	}
	d.Message = bt.kept()
	floor := c.mailbox.bound(bt.o).floor
	if fate := bt.displace(d, floor, c.inMemory, c.dropOldest); fate != delivered {
		return fate
	}
	c.memory.Push(*d)
	c.bytes += d.Message.Size()
	c.fetch(bt)
	return delivered
}

// inMemory returns what waits in memory. mu is held.
func (u *unstored) inMemory() store.Waiting {
	return store.Waiting{Messages: u.memory.Len(), Bytes: u.bytes}
}

// isFull reports whether no more messages at a QoS may wait in memory. mu is held.
func (c *Consumer) isFull(bt *batch, qos byte) bool {
	w := c.inMemory()
	if limit := c.mailbox.o.MaxMemory; limit > 0 && queueroom.Memory.Weight(w) >= limit {
		return true
	}
	return exceeds(w, c.mailbox.bound(bt.o).forQoS(qos).limit, 1)
}

// dropOldest drops the delivery that has waited longest in memory. mu is held.
func (c *Consumer) dropOldest() {
	m := c.pop().Message
	c.mailbox.b.drop(c.mailbox.sub, DropQueueFull, m.Topic, m.ClientID)
}

// fetch implements target. It makes the batch signal Ready when it is flushed.
func (c *Consumer) fetch(bt *batch) {
	if !slices.Contains(bt.dirty, target(c)) {
		bt.dirty = append(bt.dirty, c)
	}
}

// Flush implements target. Use Ready instead.
func (c *Consumer) Flush() {
	select {
	case c.ready <- struct{}{}:
	default:
	}
}
