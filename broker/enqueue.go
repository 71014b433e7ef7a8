package broker

import "github.com/uniomq/unio/store"

// enqueue adds a delivery to the transaction, for the queue of a stored session. options are those
// of the subscription, if there is one.
func (bt *batch) enqueue(sub *subscriber, d store.Delivery, options byte) {
	bt.enqueueWithin(sub, d, bt.limitFor(sub, &d, options))
	bt.commit.mailboxes = bt.commit.mailboxes || sub.mailbox.Load() != nil
}

// limitFor returns the limit at which the store drops a new delivery.
func (bt *batch) limitFor(sub *subscriber, d *store.Delivery, options byte) (limit store.Limit) {
	box := sub.mailbox.Load()
	switch {
	case isFromFeed(d): // A feed adds little at a time, and its cursor has passed the message.
	// The mailbox is closed for now, and a client's limit must not drop its messages.
	case box == nil && options&ownLimit != 0:
		limit.Bytes = max(closedLimit.Bytes, bt.env.storeRoom(bt.o).Free)
	case box != nil && box.o.Exempt != nil && box.o.Exempt(d.Message):
	case box != nil && box.o.Refuse && bt.arrival == nil: // capacity.overflows has decided already
	case box != nil && box.o.Refuse: // it may be acknowledged already, so it is too late to refuse
		limit = closedLimit
	default:
		bound := sub.queueBound(bt.o)
		if !bt.o.DropOldest { // Otherwise the operator wants the newest messages at any QoS.
			bound = bound.forQoS(d.QoS)
		}
		limit = bt.withinRoom(sub, bound.floor, d.Message,
			bt.widenStored(sub, d.Message, bound.limit))
	}
	return limit
}

// enqueueWithin adds a delivery to the transaction, which the store drops if the queue has reached
// a limit.
func (bt *batch) enqueueWithin(sub *subscriber, d store.Delivery, limit store.Limit) {
	bt.stageArrivalNumber(sub.Ref().Shard())
	bt.stage().Enqueue(sub.Ref(), d, limit)
	// The ledger counts only the messages of tenants, whose topics begin with $tenant/.
	if d.Message.Topic[0] == TenantRoot[0] {
		bt.commit.changesLedger = true
		bt.env.ledger.Staged(sub, d.Message)
	}
	bt.commit.queued = append(bt.commit.queued, sub)
}
