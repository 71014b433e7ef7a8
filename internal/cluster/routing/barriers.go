package routing

import (
	"slices"
	"time"
)

// A node sends its new filters to all others, and then a barrier: a frame whose acknowledgement
// says that they are in use. A transfer is a message on its way from this node, and its sequence
// number gives the order in which transfers began.

// pendingBarrier is the barrier with which a node, which may be this one, announces new
// subscriptions. It is acknowledged when the messages that this node has routed before it knew them
// are retained everywhere. So a new subscription gets them as retained messages.
type pendingBarrier struct {
	from, number uint64
	sequence     uint64 // It waits for the transfers up to this one.
}

// pendingRetain stands for a message that is not retained everywhere yet.
type pendingRetain struct {
	sequence    uint64    // It is that of the transfer.
	blocksUntil time.Time // Until then barriers wait for it. It is zero after the end.
}

// Retaining says that a retained message is about to be routed. Until end is called, this node
// acknowledges no new subscriptions, so those that the message misses get it as a retained one.
func (n *Node) Retaining() (end func()) {
	o, t := n.outbound, new(transfer)
	o.locked(func() {
		t.sequence = o.nextSequence()
		o.beginRetaining(t)
	})
	return func() { o.locked(func() { o.endRetaining(t) }) }
}

func (o *outbound) learnSubscribeBarrier(from, number uint64) {
	o.barriers = append(o.barriers, pendingBarrier{from, number, o.lastSequence})
	o.answerBarriers()
}

// answerBarriers acknowledges the barriers of new subscriptions, on which their SUBACKs wait. A
// barrier stays open while a retained message that was routed before it is not retained everywhere.
// All stay open while this node withdraws the record of an ownerless shard, which lacks the new
// filters.
func (o *outbound) answerBarriers() {
	now := time.Now()
	// This also drops the finished entries of o.retaining, so it runs even without barriers.
	oldest := o.oldestRetaining(now)
	// A record has the last known filters of a shard without an owner. Other nodes send that shard
	// only what the records match, so a new filter is not safe while they may still have one.
	if len(o.barriers) == 0 || o.records.isWithdrawing(now) {
		return
	}
	o.barriers = slices.DeleteFunc(o.barriers, func(q pendingBarrier) bool {
		if oldest <= q.sequence {
			return false
		}
		o.view.send(q.from, numberFrame(frameBarrierAck, q.number))
		return true
	})
}

// oldestRetaining returns the sequence number of the oldest retained message that barriers still
// wait for, or that of the next transfer if there is none. It forgets those before it.
func (o *outbound) oldestRetaining(now time.Time) uint64 {
	for o.retaining.Len() > 0 {
		if first := *o.retaining.At(0); now.Before(first.blocksUntil) {
			return first.sequence
		}
		o.retaining.Pop()
	}
	return o.lastSequence + 1
}

// beginRetaining makes later barriers of subscriptions wait for the retained message of the latest
// transfer. They do so only for some time, because a shard without quorum must not hold up all
// SUBACKs.
func (o *outbound) beginRetaining(t *transfer) {
	t.retaining = &pendingRetain{t.sequence, time.Now().Add(o.view.timeouts.ack / 4)}
	o.retaining.Push(t.retaining)
}

// endRetaining notes that the message of a transfer is retained everywhere, or never will be. If it
// was the oldest such message, the barriers that have waited for it are acknowledged.
func (o *outbound) endRetaining(t *transfer) {
	if t.retaining == nil {
		return
	}
	isOldest := o.retaining.Len() > 0 && *o.retaining.At(0) == t.retaining
	t.retaining.blocksUntil, t.retaining = time.Time{}, nil
	if isOldest {
		o.answerBarriers()
	}
}
