package broker

import (
	"bytes"

	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// In a cluster with many retained messages, a broker lacks those of some shards, and asks their
// owners: see ADR 96.

// caller is a Cluster that carries requests to [Broker.ServeCall].
type caller interface {
	lookup.Owners
	// RetainedChanged tells the other brokers of a change that no Parcel has made.
	RetainedChanged(topic string, done func())
}

// ServeCall answers a request of another broker about retained messages. It may wait. The answer is
// empty if this broker does not own the shards. It is for a Cluster.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) ServeCall(request []byte, answer func([]byte)) {
	r, err := lookup.DecodeRequest(request)
	if err != nil || !b.cluster.shards.HasAll(&r.Shards) {
		answer(nil)
		return
	}
	if r.Message != nil {
		b.serveChange(&r, answer)
		return
	}
	p, ok := b.retained.shards.Answer(&r)
	if !ok {
		answer(nil)
		return
	}
	answer(p.Append(nil, r.Op))
}

// serveChange deletes or restores a message for an operator. It answers after the other brokers
// were told, with one empty entry for each changed message.
func (b *Broker) serveChange(r *lookup.Request, answer func([]byte)) {
	here, m := b.Retained().Local(), r.Message
	change := here.Restore
	if r.Op == lookup.Delete {
		change = here.Delete
		// Delete compares pointers, and m is a decoded copy. So an equal message here replaces it.
		if now := here.Get(m.Topic); now != nil &&
			bytes.Equal(wire.AppendMessage(nil, now), wire.AppendMessage(nil, m)) {
			m = now
		}
	}
	n, err := change([]*store.Message{m})
	b.cluster.RetainedChanged(m.Topic, func() {
		if err != nil {
			answer(nil)
			return
		}
		answer((&lookup.Page{Entries: make([]lookup.Entry, n)}).Append(nil, r.Op))
	})
}
