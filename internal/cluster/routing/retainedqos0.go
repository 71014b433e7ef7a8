package routing

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// A transfer is a message that outbound retries until its destinations have it, or until its
// deadline. The stamp in its Birth keeps a retry from replacing a newer value.

// retainedQoS0 has the retained messages at QoS 0 that are on their way to the owners of their
// topics. No window limits them, so a topic has one transfer, and only the latest message follows
// it.
type retainedQoS0 struct {
	next  map[string]*transfer // It has each topic with a transfer, with nil if none follows.
	bytes int64
}

// maxRetainedQoS0 limits retainedQoS0.bytes. Further messages are sent once, like others at QoS 0.
const maxRetainedQoS0 = 32 << 20

// queuedSize estimates the memory of a message together with its transfer and Parcel.
func queuedSize(m *store.Message) int64 { return m.Size() + 512 }

// retainQoS0 sends a retained message at QoS 0 to the owner of its topic, and retries as for one at
// QoS 1. A topic has one such transfer on its way, and one that waits for it, whose message a newer
// one replaces. So done is called only for the last message of a topic. It returns false, and does
// nothing, if too many bytes are queued.
func (o *outbound) retainQoS0(p *broker.Parcel, done func(error)) bool {
	u, m := &o.retainedQoS0, p.Message
	// follows says that a transfer of the topic is on its way, and t is the one that waits for it.
	t, follows := u.next[m.Topic]
	if !follows && u.bytes > maxRetainedQoS0 {
		return false
	}
	if t == nil {
		t = &transfer{source: o.view.id, sequence: o.nextSequence()}
		// The SUBACKs of new subscriptions wait from now on until the message is retained.
		o.beginRetaining(t)
	} else {
		u.bytes -= queuedSize(t.parcel.Message)
	}
	u.bytes += queuedSize(m)
	t.parcel, t.done = &broker.Parcel{Message: m, Retain: true, Birth: p.Birth}, done
	t.parcel.Shards.Add(store.ShardOf(m.Topic))
	if follows {
		u.next[m.Topic] = t
	} else {
		o.dispatchRetainedQoS0(t)
	}
	return true
}

// dispatchRetainedQoS0 sends the transfer of a retained message at QoS 0. When that has ended, it
// sends the next one of the same topic if one waits, and otherwise calls the transfer's done.
func (o *outbound) dispatchRetainedQoS0(t *transfer) {
	u, m, done := &o.retainedQoS0, t.parcel.Message, t.done
	// The entry marks the topic as having a transfer on its way, and none that waits.
	u.next[m.Topic] = nil
	o.dispatch(t, func(err error) {
		o.locked(func() {
			u.bytes -= queuedSize(m)
			if next := u.next[m.Topic]; next != nil {
				o.dispatchRetainedQoS0(next)
				return
			}
			delete(u.next, m.Topic)
			if done != nil {
				o.afterUnlock(func() { done(err) })
			}
		})
	})
}

// abandonRetained gives up the retained messages that have waited while this node had no quorum,
// because they could replace newer ones: their publishers may have gone to another node, or had
// their wills published. All other waiting messages of these publishers fail too, so that their
// retries keep the order. What is in an outbox stays.
func (o *outbound) abandonRetained() {
	// First drop those at QoS 0 that wait behind another one. They no longer hold up SUBACKs.
	for topic, t := range o.retainedQoS0.next {
		if t != nil {
			o.retainedQoS0.next[topic] = nil
			o.retainedQoS0.bytes -= queuedSize(t.parcel.Message)
			o.endRetaining(t)
		}
	}
	publishers := make(map[string]bool)
	// awaited has the transfers whose publishers wait. One in an outbox is durable already.
	for t := range o.awaited {
		if !t.inOutbox && t.parcel.Retain {
			publishers[t.parcel.Message.ClientID] = true
		}
	}
	// This removes the transfers from all streams, and gives their publishers the error.
	o.abandon(func(t *transfer) bool {
		return !t.inOutbox && publishers[t.parcel.Message.ClientID]
	}, errTimeout)
}
