package routing

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// A transfer is a Parcel on its way. It is in the stream of each destination that lacks it, and
// outbound.notify ends the wait for it.

// parcelID names a Parcel in an outbox.
type parcelID struct {
	shard  byte
	number uint64
}

// Relay begins to deliver the Parcel that the outbox of a shard has under a number. An outbox is
// the durable list of the messages that a shard has yet to deliver. The Parcel is removed from it
// when all destinations have it. A second call for the same Parcel has no effect.
func (n *Node) Relay(shard byte, number uint64, p *broker.Parcel) {
	o := n.outbound
	o.locked(func() {
		if t := o.outboxTransfer(shard, number); t.parcel == nil {
			t.parcel, o.lastRelayed[shard] = p, number
			o.enqueue(t)
		}
	})
}

// Relayed calls done when all destinations have a Parcel of a shard's outbox, or after
// Options.Timeout. It may be called before or after Relay hands over that Parcel. done gets an
// error only if the shard has another owner. A timeout is no error, because the Parcel is durable
// and is still retried.
func (n *Node) Relayed(shard byte, number uint64, done func(error)) {
	o := n.outbound
	o.locked(func() {
		switch {
		case !o.view.owns(shard):
			// notify calls done after the lock is released, and the transfer only carries it.
			o.notify(&transfer{done: done}, store.ErrNotOwner)
		// Relay gets the Parcels in the order of their numbers, and a delivered one leaves
		// o.outbox.
		case number <= o.lastRelayed[shard] && o.outbox[parcelID{shard, number}] == nil:
			o.notify(&transfer{done: done}, nil) // It has arrived already.
		default:
			// The transfer is made now if Relay has yet to bring its Parcel.
			o.awaitTransfer(o.outboxTransfer(shard, number), done)
		}
	})
}

// outboxTransfer returns the transfer of a Parcel in an outbox. It makes one if necessary.
func (o *outbound) outboxTransfer(shard byte, number uint64) *transfer {
	id := parcelID{shard, number}
	if o.outbox[id] == nil {
		o.outbox[id] = &transfer{
			source: store.OutboxOf(shard), number: number, inOutbox: true, outboxShard: shard,
		}
	}
	return o.outbox[id]
}

// removeFromOutbox removes a Parcel from the durable outbox of its shard. The same transaction adds
// replacement, unless that is nil. If it fails, the next owner sends the first Parcel again.
func (o *outbound) removeFromOutbox(t *transfer, replacement *broker.Parcel) {
	delete(o.outbox, parcelID{t.outboxShard, t.number})
	// Unsend stages the removal, and Send an addition, which the broker passes to Relay.
	tx := &store.Tx{Done: func(error) {}}
	tx.Unsend(t.outboxShard, t.number)
	if replacement == nil {
		o.afterUnlock(func() { o.view.broker.Store().Commit(tx) })
		return
	}
	// A replacement is for another member of a shared subscription. It is committed under the lock,
	// which is allowed because Commit does not wait. So it cannot follow Node.Lost, after which the
	// next owner may have replaced the Parcel, too.
	tx.Send(t.outboxShard, replacement.Append(nil))
	o.view.broker.Store().Commit(tx)
}

func (t *transfer) isWill() bool { return t.parcel.Message.Origin == store.OriginWill }

// removeWill ends the transfer of a will only when the outbox no longer has it. Until then the next
// owner would send it again, so the next CONNACK of its client must wait. If the transaction fails,
// the loss of the shard or the deadline ends the wait.
func (o *outbound) removeWill(t *transfer) {
	id := parcelID{t.outboxShard, t.number}
	tx := &store.Tx{Done: func(err error) {
		o.locked(func() {
			// The entry is gone, or another one, if the shard was lost meanwhile.
			if err == nil && o.outbox[id] == t {
				delete(o.outbox, id)
				o.notify(t, nil)
			}
		})
	}}
	tx.Unsend(id.shard, id.number)
	o.afterUnlock(func() { o.view.broker.Store().Commit(tx) })
}

// dropOutbox stops sending the Parcels in the outbox of a shard that this node has lost, and fails
// the waits for them. The outbox is stored in the shard, so its next owner continues.
func (o *outbound) dropOutbox(shard byte) {
	// If the shard returns, Relayed must not take its Parcels for delivered by their numbers.
	o.lastRelayed[shard] = 0
	dropped := false
	for id, t := range o.outbox {
		if id.shard == shard {
			dropped = true
			delete(o.outbox, id)
			// A retained message no longer holds up the SUBACKs of new subscriptions.
			o.endRetaining(t)
			o.notify(t, store.ErrNotOwner)
		}
	}
	// removeAll searches all streams, which is needless if the outbox was empty.
	if dropped {
		o.removeAll(func(t *transfer) bool { return t.inOutbox && t.outboxShard == shard })
	}
}

// awaitInheritedWills calls begin for each will that an earlier owner has left in the outbox of a
// shard, and its result when the will has arrived.
func (o *outbound) awaitInheritedWills(shard byte, begin func(clientID string) (done func())) {
	for id, t := range o.outbox {
		if id.shard == shard && t.done == nil && t.isWill() {
			done := begin(t.parcel.Message.ClientID)
			o.awaitTransfer(t, func(error) { done() })
		}
	}
}
