package broker

import (
	"sync"

	"github.com/uniomq/unio/store"
)

// undelivered are the Parcels in the outboxes of a store that comes from a cluster, for example by
// a backup, to a broker that is alone.
type undelivered struct {
	mu  sync.Mutex
	all []leftParcel
}

// leftParcel is a Parcel with its place in the outboxes.
type leftParcel struct {
	*Parcel
	shard  byte
	number uint64
}

// add is the function Parcel of store.Recovery.
func (u *undelivered) add(shard byte, number uint64, data []byte) error {
	p, err := DecodeParcel(data)
	if err != nil {
		return err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.all = append(u.all, leftParcel{p, shard, number})
	return nil
}

// deliverAll gives the Parcels to the sessions that do not have them yet, and removes them from the
// outboxes.
func (b *Broker) deliverAll(u *undelivered) {
	if len(u.all) == 0 {
		return
	}
	// Deliver serves only shards that the broker owns, and a broker that is alone has all of them.
	for shard := range store.Shards {
		b.cluster.shards.Gain(byte(shard))
	}
	for _, p := range u.all {
		a := &Arrival{
			Message: p.Message, Shards: p.Shards, Group: p.Group, Retain: p.Retain,
			Source: store.OutboxOf(p.shard), Number: p.number,
		}
		b.Deliver(a, func(err error) {
			if err != nil {
				return // the next start tries again
			}
			tx := &store.Tx{Done: func(error) {}}
			tx.Unsend(p.shard, p.number)
			b.store.Commit(tx)
		})
	}
}
