package routing

import (
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// parcelID names a Parcel in an outbox.
type parcelID struct {
	shard  byte
	number uint64
}

// outboxFlight returns the flight of a Parcel in an outbox. It makes one if necessary.
func (n *Node) outboxFlight(shard byte, number uint64) *flight {
	f := n.outbox[parcelID{shard, number}]
	if f == nil {
		f = &flight{source: store.OutboxOf(shard), number: number, relayed: true, shard: shard}
		n.outbox[parcelID{shard, number}] = f
	}
	return f
}

// Relay implements broker.Cluster.
func (n *Node) Relay(shard byte, number uint64, p *broker.Parcel) {
	n.do(func() {
		if f := n.outboxFlight(shard, number); f.parcel == nil {
			f.parcel, n.shards[shard].relayed = p, number
			n.launch(f)
		}
	})
}

// Relayed calls done when all places have a Parcel of an outbox, or after Options.Timeout. Relay
// may come before it, or after it. It implements an optional method of broker.Cluster.
func (n *Node) Relayed(shard byte, number uint64, done func(error)) {
	n.do(func() {
		switch v := &n.shards[shard]; {
		case v.owner != n.id:
			n.release(&flight{done: done}, store.ErrNotOwner)
		case number <= v.relayed && n.outbox[parcelID{shard, number}] == nil:
			n.release(&flight{done: done}, nil)
		default:
			f := n.outboxFlight(shard, number)
			f.done, f.until = done, time.Now().Add(n.o.Timeout)
			n.waiting[f] = struct{}{}
		}
	})
}

// drop forgets what the outbox of a shard has. Its next owner continues.
func (n *Node) drop(shard byte) {
	n.shards[shard].relayed = 0
	had := false
	for id, f := range n.outbox {
		if id.shard == shard {
			had = true
			delete(n.outbox, id)
			n.retained(f)
			n.release(f, store.ErrNotOwner)
		}
	}
	if had {
		n.removeAll(func(f *flight) bool { return f.relayed && f.shard == shard })
	}
}
