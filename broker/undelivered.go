package broker

import (
	"slices"
	"sync"

	"github.com/uniomq/unio/store"
)

// undelivered are the Parcels in the outboxes of a store that comes from a cluster, for example by
// a backup, to a broker that is alone.
type undelivered struct {
	mu  sync.Mutex
	all []leftParcel
	// retainedAt has the latest store.Message.Accepted of each topic that a Parcel has retained.
	retainedAt map[string]int64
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
// outboxes. It waits for the store, because a retained message is visible only after its commit.
// A Parcel whose transaction fails stays for the next start.
func (b *Broker) deliverAll(u *undelivered) {
	if len(u.all) == 0 {
		return
	}
	u.retainedAt = make(map[string]int64)
	results := make(chan error, len(u.all))
	for _, p := range u.all {
		bt := b.newBatch()
		b.router.offerLeftParcel(bt, p, u.isSuperseded(p.Parcel, &b.retained))
		bt.commit.arrival = func(err error) { results <- err }
		bt.finish(nil)
	}
	for range u.all {
		_ = b.awaitStore(results)
	}
}

// isSuperseded reports whether a Parcel would replace a retained message that was accepted later.
// That may be one of the store, or that of a Parcel for which it was called before.
func (u *undelivered) isSuperseded(p *Parcel, stored *retainedMessages) bool {
	if !p.Retain {
		return false
	}
	m := p.Message
	latest, isKnown := u.retainedAt[m.Topic]
	if entry, isStored := stored.Get(m.Topic); isStored && !isKnown {
		latest = entry.Message.Accepted
	}
	u.retainedAt[m.Topic] = max(latest, m.Accepted)
	return latest > m.Accepted
}

// offerLeftParcel stages all that the cluster would have done with a Parcel, in one transaction
// with its removal from the outbox. A shard that has had the Parcel ignores the commands that
// follow the number of its Arrival, so those that must take effect come first.
func (r *messageRouter) offerLeftParcel(bt *batch, p leftParcel, isSuperseded bool) {
	bt.stage().Unsend(p.shard, p.number)
	if p.Served != nil {
		bt.loadStored(p.Message)
		r.offerToOtherGroups(bt, *p.Served)
	}
	taken := r.offerArrival(bt, &Arrival{
		Message: p.Message, Shards: p.Shards, Group: p.Group, Retain: p.Retain,
		Superseded: isSuperseded, Source: store.OutboxOf(p.shard), Number: p.number,
	})
	// The chosen member of a shared subscription has left. If its session was not stored, it may
	// have the message, which at QoS 2 must then go to no other member [MQTT-4.8.2-5].
	qos := p.Message.QoS
	if !taken && (qos == 1 || qos == 2 && !p.Shards.Empty()) {
		r.offerOnlyToGroup(bt, p.Group)
	}
}

// offerToOtherGroups delivers bt.message to one member of each matching shared subscription that
// is not among the served ones.
func (r *messageRouter) offerToOtherGroups(bt *batch, served []string) {
	bt.resetFrames()
	r.match(bt)
	for _, g := range bt.matches.Groups {
		if !slices.Contains(served, g.Shared()) {
			r.offerToGroup(bt, g)
		}
	}
}
