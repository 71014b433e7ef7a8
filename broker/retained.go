package broker

import (
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/store"
)

// retain makes m the retained message of its topic. An empty payload clears the retained message
// [MQTT-3.3.1-5, -6].
// [MQTT-3.3.1-7]
func (b *Broker) retain(bt *batch, m *message) {
	kept := bt.kept()
	fresh, changed := b.retained.Put(kept)
	if changed && !systopic.IsSys(m.topic) {
		// $SYS messages describe the running broker, and are not stored for the next start
		bt.retain(kept, fresh)
	}
}

// retainedChanged is the retained.Observer.
func (b *Broker) retainedChanged(name string, old, fresh *retained.Entry) {
	if old != nil {
		b.counters.countRetained(old.Message, -1)
	}
	if fresh != nil {
		b.counters.countRetained(fresh.Message, 1)
	}
	b.mode.retained(b, name)
	b.book(old)
	b.book(fresh)
}

// retaining is a change of a retained message in a transaction.
type retaining struct {
	message *store.Message
	there   *retained.Entry // the same message in the tree; nil: it was cleared
}

// retain adds a change of a retained message to the batch's transaction. there is the message in
// the tree, or nil if it was cleared.
func (bt *batch) retain(m *store.Message, there *retained.Entry) {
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
		if a.there != nil && !a.there.IsStale() {
			continue
		}
		now := &store.Message{Topic: a.message.Topic}
		there, ok := b.retained.Get(a.message.Topic)
		if ok {
			now = there.Message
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
	b.retained.Put(m)
	return nil
}

// dropRetained removes the retained message m from the tree and the store. It does nothing, and
// returns false, if m is not the retained message of its topic any more.
func (b *Broker) dropRetained(bt *batch, m *store.Message) bool {
	ok := b.retained.Remove(m)
	if ok && !systopic.IsSys([]byte(m.Topic)) {
		bt.retain(&store.Message{Topic: m.Topic}, nil)
	}
	return ok
}

// restoreRetained makes m the retained message of its topic, in the tree and the store. It does
// nothing, and returns false, if the topic has one.
func (b *Broker) restoreRetained(bt *batch, m *store.Message) bool {
	fresh := b.retained.Add(m)
	if fresh == nil {
		return false
	}
	if !systopic.IsSys([]byte(m.Topic)) {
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
