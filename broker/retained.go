package broker

import (
	"sync/atomic"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// retainedMessage is the retained message of a topic. The broker finds it in its tree,
// Broker.retained. The store only keeps a copy for the next start.
type retainedMessage struct {
	message *store.Message
	// grows with each retained message, so that a subscription can tell which ones are newer than
	// itself
	serial uint64
	stale  atomic.Bool // the message was replaced or cleared
	booked kinds       // of the accounts that count it; the lock of the ledger guards it
	// charged is the same for the accounts that pay for its memory.
	charged kinds
}

// retainedNames returns Broker.retained. If the field had this type, or if this were a method, Go
// would compile topic.Names again in each package that can reach a Broker (ADR 109).
func retainedNames(b *Broker) *topic.Names[*retainedMessage] {
	return b.retained.(*topic.Names[*retainedMessage])
}

// retain makes m the retained message of its topic. An empty payload clears the retained message
// [MQTT-3.3.1-5, -6].
// [MQTT-3.3.1-7]
func (b *Broker) retain(bt *batch, m *message) {
	kept := bt.kept()
	fresh, changed := b.setRetained(kept)
	if changed && !isSys(m.topic) {
		// $SYS messages describe the running broker, and are not stored for the next start
		bt.retain(kept, fresh)
	}
}

// setRetained is like retain, but changes only the tree. It returns the new retained message, or
// nil if the topic has none now. changed is false if there was nothing to clear.
func (b *Broker) setRetained(m *store.Message) (fresh *retainedMessage, changed bool) {
	var old *retainedMessage
	if len(m.Payload) == 0 {
		old, changed = retainedNames(b).Delete(m.Topic)
		if !changed {
			return nil, false
		}
	} else {
		fresh = &retainedMessage{message: m, serial: b.serial.Add(1)}
		old, _ = retainedNames(b).Set(m.Topic, fresh)
		b.sweep.note(m)
	}
	if old != nil {
		old.stale.Store(true)
		b.counters.countRetained(old.message, -1)
	}
	b.counters.countRetained(m, 1)
	b.mode.retained(b, m.Topic)
	b.book(old)
	b.book(fresh)
	return fresh, true
}

// retaining is a change of a retained message in a transaction.
type retaining struct {
	message *store.Message
	there   *retainedMessage // the same message in the tree; nil: it was cleared
}

// retain adds a change of a retained message to the batch's transaction. there is the message in
// the tree, or nil if it was cleared.
func (bt *batch) retain(m *store.Message, there *retainedMessage) {
	bt.stage().Retain(m)
	bt.commit.retained = append(bt.commit.retained, retaining{m, there})
}

// reconcile is called after the store has committed changes of retained messages. If two clients
// publish to one topic at the same time, the tree and the store may get the messages in different
// order, and keep different ones. Then reconcile stores the message of the tree again. It
// recognizes this by stale: a message is marked stale before the message that replaces it is
// committed.
func (b *Broker) reconcile(all []retaining) {
	for _, a := range all {
		if a.there != nil && !a.there.stale.Load() {
			continue
		}
		now := &store.Message{Topic: a.message.Topic}
		there, ok := retainedNames(b).Get(a.message.Topic)
		if ok {
			now = there.message
		}
		if len(now.Payload)+len(a.message.Payload) == 0 {
			continue
		}
		bt := b.newBatch()
		bt.retain(now, there)
		bt.finish(nil)
	}
}

// feedRetained is used as store.Recovery.Retained. It changes only the tree, because the message
// comes from the store.
func (b *Broker) feedRetained(m *store.Message) error {
	b.setRetained(m)
	return nil
}

// dropRetained removes the retained message m from the tree and the store. It does nothing, and
// returns false, if m is not the retained message of its topic any more.
func (b *Broker) dropRetained(bt *batch, m *store.Message) bool {
	ok := b.forgetRetained(m)
	if ok && !isSys([]byte(m.Topic)) {
		bt.retain(&store.Message{Topic: m.Topic}, nil)
	}
	return ok
}

// forgetRetained is like dropRetained, but changes only the tree.
func (b *Broker) forgetRetained(m *store.Message) bool {
	old, ok := retainedNames(b).DeleteFunc(m.Topic, func(there *retainedMessage) bool {
		return there.message == m
	})
	if !ok {
		return false
	}
	old.stale.Store(true)
	b.counters.countRetained(m, -1)
	b.mode.retained(b, m.Topic)
	b.book(old)
	return true
}

// restoreRetained makes m the retained message of its topic, in the tree and the store. It does
// nothing, and returns false, if the topic has one.
func (b *Broker) restoreRetained(bt *batch, m *store.Message) bool {
	fresh := &retainedMessage{message: m, serial: b.serial.Add(1)}
	if !retainedNames(b).Add(m.Topic, fresh) {
		return false
	}
	b.sweep.note(m)
	b.counters.countRetained(m, 1)
	b.mode.retained(b, m.Topic)
	b.book(fresh)
	if !isSys([]byte(m.Topic)) {
		bt.retain(m, fresh)
	}
	return true
}

// mayStillPublish reports whether the client that published a retained message may still publish it
// now. It returns true for messages that no client has published, and if CheckRetainSource is off.
// reader is the client that would get it.
func (bt *batch) mayStillPublish(m *store.Message, reader *Client) bool {
	if bt.o.Authorizer == nil || !bt.o.CheckRetainSource || m.ClientID == "" {
		return true
	}
	source := bt.publisher.find(bt.b, m, reader)
	bt.scratch = append(bt.scratch[:0], m.Topic...)
	return bt.judged(ActionPublish, bt.o.may(&Access{
		Client: source, Action: ActionPublish, Topic: bt.scratch,
		QoS: m.QoS, Retain: true, Size: len(m.Payload), Source: true,
	}))
}

// source returns the client that has published a message. If that client is not connected, it
// returns a Client with the data that the message has about it.
func (b *Broker) source(m *store.Message) *Client {
	c := b.connOf(b.sessionOf(m))
	listener := publisherOf(m).Listener
	if c != nil && c.client.Username == m.Username && c.client.Listener == listener {
		return c.client
	}
	partial := partialClient(m)
	byBridge := m.Origin == store.OriginBridge || m.Origin == store.OriginReplay
	partial.Trusted = byBridge && m.Username == ""
	return partial
}
