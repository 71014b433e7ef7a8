package routing

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store"
)

// unacked has the retained messages at QoS 0 that are on their way to the owners of their topics.
// No window limits them, so a topic has one transfer, and only the latest message follows it.
type unacked struct {
	next  map[string]*transfer // It has each topic with a transfer, with nil if none follows.
	bytes int64
}

// maxUnacked limits unacked.bytes. Further messages are sent once, like others at QoS 0.
const maxUnacked = 32 << 20

func weight(m *store.Message) int64 { return m.Size() + 512 }

// retainUnacked has the owner of its topic retain a message at QoS 0, and retries as for one at QoS
// 1. It returns false if it does not. done is called only for the last message of a topic.
func (o *outbound) retainUnacked(p *broker.Parcel, done func(error)) bool {
	u, m := &o.unacked, p.Message
	t, follows := u.next[m.Topic]
	if !o.view.supports(clusterlevel.SharedWills) || !follows && u.bytes > maxUnacked {
		return false
	}
	if t == nil {
		t = &transfer{source: o.view.id, sequence: o.nextSequence()}
		o.beginRetaining(t)
	} else {
		u.bytes -= weight(t.parcel.Message)
	}
	u.bytes += weight(m)
	t.parcel, t.stamp, t.done = &broker.Parcel{Message: m, Retain: true, Birth: p.Birth}, 0, done
	if p.Birth == nil {
		t.stamp = o.view.newStamp(m)
	}
	t.parcel.Shards.Add(store.ShardOf(m.Topic))
	if follows {
		u.next[m.Topic] = t
	} else {
		o.dispatchUnacked(t)
	}
	return true
}

func (o *outbound) dispatchUnacked(t *transfer) {
	u, m, done := &o.unacked, t.parcel.Message, t.done
	u.next[m.Topic] = nil
	o.dispatch(t, func(err error) {
		o.do(func() {
			u.bytes -= weight(m)
			if next := u.next[m.Topic]; next != nil {
				o.dispatchUnacked(next)
				return
			}
			delete(u.next, m.Topic)
			if done != nil {
				o.afterUnlock(func() { done(err) })
			}
		})
	})
}

// abandonRetained stops the messages of publishers whose retained message has waited while this
// node had no quorum. Their wills may have been published, or they have gone to another node.
func (o *outbound) abandonRetained() {
	for topic, t := range o.unacked.next {
		if t != nil {
			o.unacked.next[topic] = nil
			o.unacked.bytes -= weight(t.parcel.Message)
			o.endRetaining(t)
		}
	}
	publishers := make(map[string]bool)
	for t := range o.awaited {
		if !t.inOutbox && t.parcel.Retain {
			publishers[t.parcel.Message.ClientID] = true
		}
	}
	o.abandon(func(t *transfer) bool {
		return !t.inOutbox && publishers[t.parcel.Message.ClientID]
	}, errTimeout)
}
