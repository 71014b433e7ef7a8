package broker

import "github.com/uniomq/unio/store"

// enqueue adds a delivery to the transaction, for the queue of a stored session. options are those
// of the subscription, if there is one.
func (bt *batch) enqueue(sub *subscriber, d store.Delivery, options byte) {
	limit, box := sub.queueLimit(bt.o), sub.mailbox.Load()
	switch {
	// The subscription is that of a feed, or of a mailbox that is closed for now. A client's limit
	// must not drop their messages, so they get the far larger closedLimit.
	case box == nil && options&ownLimit != 0:
		limit = closedLimit
	case box == nil:
		limit = bt.widenStored(sub, d.Message, limit)
	case box.o.Exempt != nil && box.o.Exempt(d.Message):
		limit = store.Limit{}
	case box.o.Refuse && bt.arrival == nil: // capacity.overflows has decided already
		limit = store.Limit{}
	case box.o.Refuse: // it may be acknowledged already, so it is too late to refuse it
		limit = closedLimit
	default:
		limit = bt.widenStored(sub, d.Message, box.limit(bt.o))
	}
	bt.enqueueWithin(sub, d, limit)
	bt.commit.mailboxes = bt.commit.mailboxes || box != nil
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
