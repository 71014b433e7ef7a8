package store

import "time"

// Op is what a Command does.
type Op uint8

// The commands of a transaction. SetSent, SetReleased, Unrelease and Settle are for deliveries that
// Next has returned, and Unrelease also for those of Peek.
const (
	Enqueue     Op = iota + 1 // put Delivery into the queue, unless the queue has reached Limit
	SetSent                   // all deliveries up to Ordinal have been sent
	SetReleased               // QoS 2: PUBREC has come for Ordinal
	Unrelease                 // QoS 2: the receiver has forgotten that it has got Ordinal
	// the delivery Ordinal is finished; it and all before it count as sent
	Settle
	Receive     // QoS 2: PacketID was received from the client
	Release     // QoS 2: PacketID is free again
	Subscribe   // add or replace Subscription
	Unsubscribe // remove Subscription.Filter
	// Delivery.Message becomes the retained message of its topic; an empty payload clears it
	Retain
	// the connection has ended at At; sets Expiry and WillAt (zero: the will was dropped or
	// published)
	Detach
	ClearWill // the will was published, or will not be
	Remove    // the session ends, and everything that it has is deleted
	// Recovery.Orphaned has received the delivery Ordinal of an ended session, and the broker has
	// finished it
	Forget
	Put    // Value replaces what its table has under its key
	Delete // the table of Value has nothing under its key any more
	// Value.Data waits in the outbox of the shard of Ref. The result is its number, Ordinal
	Send
	Unsend // the parcel Ordinal has left the outbox of the shard of Ref
	// the commands after it for the shard of Ref are void if a transaction with this Source, and
	// with this Ordinal or a higher one, was applied before
	Once
	// the shard of Ref has had no owner since At, and all connections of its sessions have ended.
	// Only stores use it
	Begin
)

// Command is one change. Op says which fields it uses.
type Command struct {
	Op      Op
	Dropped bool // result of Enqueue: the queue was full
	// result of Enqueue: the session does not exist (any more); result of all: Once has said so
	Void         bool
	PacketID     uint16 // Receive, Release
	Expiry       uint32 // Detach, seconds
	Digest       uint64 // Receive
	Source       uint64 // Once: who has numbered the transactions
	Ref          Ref
	Ordinal      uint64 // the delivery's position; a result of Enqueue, 0 if it was dropped
	Delivery     Delivery
	Limit        Limit
	Subscription Subscription
	Value        *Value // Put, Delete, Send
	At, WillAt   time.Time

	// What a store knows of the delivery Ordinal of SetSent, Settle and Forget. It adds this before
	// others must apply the command without reading: here, the last packet id in PacketID, and
	// whether PUBREC has come in Delivery.State.
	Total uint64 // bytes of all messages up to this one since the beginning of the queue
	Body  Ref    // where the message is kept for several queues; 0: nowhere
}

// Shard returns the shard that the command belongs to.
func (c *Command) Shard() byte {
	switch c.Op {
	case Retain:
		return ShardOf(c.Delivery.Message.Topic)
	case Put, Delete:
		return ShardOf(c.Value.Key)
	default:
		return c.Ref.Shard()
	}
}

// Limit limits the deliveries of one session that have not been sent yet. Zero means no limit. If
// no delivery waits, the queue accepts one message that is larger than Bytes.
type Limit struct {
	Messages int
	Bytes    int64
}

// Tx collects commands that are committed together. It may be reused after Done.
type Tx struct {
	Commands []Command
	// Wait says that the commands must be durable before Done is called. The broker sets it if a
	// client waits for an acknowledgement, or if no client would send the messages again. Without
	// Wait the store may call Done earlier, for example for messages at QoS 0.
	Wait bool
	// Patient lets a store sync a transaction without Wait some seconds later than others, so that
	// a trickle of them does not wear out a flash disk.
	Patient bool
	// Urgent has a store sync a transaction without Wait within about a second.
	Urgent bool
	// Deferrable lets a store keep a transaction without Wait until it has other work, but at most
	// for about a second. Done is called that much later. It is for transactions that have only
	// SetSent and Settle.
	Deferrable bool
	// Done is called once for each Commit, without locks held.
	Done func(error)
	// Applied may be nil. A replicated store calls it before Done with the commands of each shard
	// that took effect, in the order of that shard's log. Done waits for the slowest shard, and
	// fails if one does.
	Applied func([]Command)
	// Owners is memory that the store uses during Commit.
	Owners []any
}

// Reset removes the commands and all references in them, and clears Wait, Patient, Urgent,
// Deferrable and Applied.
func (tx *Tx) Reset() {
	clear(tx.Commands)
	tx.Commands, tx.Wait, tx.Applied = tx.Commands[:0], false, nil
	tx.Patient, tx.Urgent, tx.Deferrable = false, false, false
	clear(tx.Owners)
	tx.Owners = tx.Owners[:0]
}

// add appends a command for ref and returns it. The caller fills in the other fields.
func (tx *Tx) add(op Op, ref Ref) *Command {
	tx.Commands = append(tx.Commands, Command{Op: op, Ref: ref})
	return &tx.Commands[len(tx.Commands)-1]
}

// Enqueue stages d for the session. If the queue has reached limit, the store drops d and sets
// Dropped in the command before it calls Done.
func (tx *Tx) Enqueue(ref Ref, d Delivery, limit Limit) {
	c := tx.add(Enqueue, ref)
	c.Delivery, c.Limit = d, limit
}

// SetSent stages that all deliveries up to ordinal were sent.
func (tx *Tx) SetSent(ref Ref, ordinal uint64) { tx.add(SetSent, ref).Ordinal = ordinal }

// SetReleased stages that the client has answered a QoS 2 delivery with PUBREC.
func (tx *Tx) SetReleased(ref Ref, ordinal uint64) { tx.add(SetReleased, ref).Ordinal = ordinal }

// Unrelease stages that a delivery in the state Released is in the state Sent again.
func (tx *Tx) Unrelease(ref Ref, ordinal uint64) { tx.add(Unrelease, ref).Ordinal = ordinal }

// Settle stages that a delivery is finished. Next does not return it again.
func (tx *Tx) Settle(ref Ref, ordinal uint64) { tx.add(Settle, ref).Ordinal = ordinal }

// Receive stages that the client has sent a QoS 2 message with the packet id. It replaces an
// earlier message with the same id. digest distinguishes the message from others; the store does
// not interpret it.
func (tx *Tx) Receive(ref Ref, id uint16, digest uint64) {
	c := tx.add(Receive, ref)
	c.PacketID, c.Digest = id, digest
}

// Release stages that the client has released the packet id.
func (tx *Tx) Release(ref Ref, id uint16) { tx.add(Release, ref).PacketID = id }

// Subscribe stages a subscription. It replaces one with the same filter.
func (tx *Tx) Subscribe(ref Ref, s Subscription) { tx.add(Subscribe, ref).Subscription = s }

// Unsubscribe stages the end of the subscription to filter.
func (tx *Tx) Unsubscribe(ref Ref, filter string) {
	tx.add(Unsubscribe, ref).Subscription.Filter = filter
}

// Retain stages m as the retained message of its topic. An empty payload clears the retained
// message.
func (tx *Tx) Retain(m *Message) {
	if m.Attributes() != "" {
		m = new(*m)
		m.SetAttributes("")
	}
	tx.add(Retain, 0).Delivery.Message = m
}

// Detach stages that the connection has ended at the time at. The session expires
// expiry seconds later. If its will is still pending, the will is due at willAt.
func (tx *Tx) Detach(ref Ref, at time.Time, expiry uint32, willAt time.Time) {
	c := tx.add(Detach, ref)
	c.At, c.Expiry, c.WillAt = at, expiry, willAt
}

// ClearWill stages that the will is no longer pending.
func (tx *Tx) ClearWill(ref Ref) { tx.add(ClearWill, ref) }

// Remove stages the end of the session.
func (tx *Tx) Remove(ref Ref) { tx.add(Remove, ref) }

// Forget stages that the broker has given a delivery of an ended session to another session, or has
// dropped it.
func (tx *Tx) Forget(ref Ref, ordinal uint64) { tx.add(Forget, ref).Ordinal = ordinal }

// Put stages a value for a key of a table. It replaces an earlier value. The caller must not change
// data any more. The error wraps ErrNoKey or ErrTooLong. Then nothing is staged.
func (tx *Tx) Put(table, key string, data []byte) error {
	v := &Value{Table: table, Key: key, Data: data}
	if err := v.check(); err != nil {
		return err
	}
	tx.add(Put, 0).Value = v
	return nil
}

// Delete stages that a table has nothing under the key any more.
func (tx *Tx) Delete(table, key string) {
	v := &Value{Table: table, Key: key}
	if v.check() == nil { // otherwise there is no such key
		tx.add(Delete, 0).Value = v
	}
}

// Send stages a parcel for the outbox of a shard. The store sets the parcel's number in the Ordinal
// of the command. Later parcels have higher numbers.
func (tx *Tx) Send(shard byte, parcel []byte) {
	tx.add(Send, RefOf(shard, 0)).Value = &Value{Data: parcel}
}

// Unsend stages that a parcel has left the outbox of a shard.
func (tx *Tx) Unsend(shard byte, number uint64) {
	tx.add(Unsend, RefOf(shard, 0)).Ordinal = number
}

// Once makes the commands for a shard that are staged after it void if the transaction is repeated.
// The source gives its transactions for a shard increasing numbers, and commits them in order.
func (tx *Tx) Once(shard byte, source, number uint64) {
	c := tx.add(Once, RefOf(shard, 0))
	c.Source, c.Ordinal = source, number
}
