package broker

import (
	"slices"

	"github.com/uniomq/unio/store"
)

// An Arrival is a Parcel as it comes to one of its places.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type Arrival struct {
	Message *store.Message
	Shards  store.ShardSet // of this broker, whose stored sessions may get the message
	Here    bool           // the other sessions may get it; at QoS 0 all sessions
	Group   string         // as in Parcel
	Retain  bool
	// Superseded says that the topic has a newer retained message, which stays.
	Superseded bool
	// Record is stored in the transaction that retains the message. It may be nil. Its key must be
	// in the shard of the topic.
	Record *store.Value
	// Source and Number prevent that a stored session gets the message twice: see [store.Tx.Once].
	// With the Source 0 nothing prevents it.
	Source, Number uint64
	// More follow Message, in the same transaction. Only without Group and Retain.
	// It may be nil; the pointer keeps an Arrival comparable.
	More *[]*store.Message
	// Flusher writes the message to connected clients; nil: Deliver does.
	Flusher *Flusher
	// Except has the shards whose stored sessions do not get a message at QoS 0 in spite of Here.
	Except store.ShardSet
	// IsBacklog says that the message has waited for this broker, and comes in a burst. The queues
	// of connected clients then make room for it beyond their limits, as they do for a will.
	IsBacklog bool
}

func (a *Arrival) more() []*store.Message {
	if a.More == nil {
		return nil
	}
	return *a.More
}

// A Flusher gives each client the messages of several Arrivals in one write. One goroutine uses it.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type Flusher struct{ round round }

// Flush must follow [Broker.Deliver] soon: until then these clients get nothing.
func (f *Flusher) Flush() { f.round.Flush() }

// take moves the targets that bt must flush to f, which also measures their latency.
func (f *Flusher) take(bt *batch) {
	if bt.timed && bt.has(publishSent, 3) {
		f.round.measure(bt)
	}
	f.round.takeDirty(bt)
}

// Deliver gives a message to sessions of this broker. It calls done when everything is durable, or
// with the error of the store. It does not wait, and done may be called before it returns.
//
// missing has the shards that this broker does not own, or not for sure: the caller must deliver
// the message to their owners. taken says that a member of the Group has got the message, or that
// the broker has counted it as dropped. It is always true without a Group.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) Deliver(a *Arrival, done func(error)) (missing store.ShardSet, taken bool) {
	return b.cluster.deliver(a, done)
}

// deliver is Broker.Deliver.
func (m *member) deliver(a *Arrival, done func(error)) (missing store.ShardSet, taken bool) {
	bt := m.newBatch()
	defer bt.finish(nil)
	asked := a.Shards
	owned, version := m.shards.Get()
	a.Shards.All(func(shard byte) bool {
		if !owned.Has(shard) {
			a.Shards.Remove(shard)
			missing.Add(shard)
		}
		return true
	})
	if len(bt.o.Services) > 0 {
		// A request to a Service whose mailbox does not exist yet would be lost. Its shard counts
		// as missing, so that the caller delivers it again.
		m.postponeRequests(bt.o, a, &missing)
	}
	taken = m.router.offerArrival(bt, a)
	bt.stage()
	bt.commit.arrival = done
	if done == nil {
		bt.commit.arrival = func(error) {}
	}
	bt.writesArrival = a.Flusher == nil
	if a.Flusher != nil {
		a.Flusher.take(bt)
	}
	if _, now := m.shards.Get(); now != version {
		// Sessions may have gone while the message was matched.
		missing = asked
	}
	return missing, taken
}

// offerArrival stages all that an Arrival does, and returns taken as Broker.Deliver does.
func (r *messageRouter) offerArrival(bt *batch, a *Arrival) (taken bool) {
	bt.loadStored(a.Message)
	bt.arrival, bt.numbered = a, store.ShardSet{}
	defer func() { bt.arrival = nil }()
	if shard := store.ShardOf(a.Message.Topic); a.Retain && a.Shards.Has(shard) {
		bt.stageArrivalNumber(shard)
		if !a.Superseded { // the number is durable only after the newer one
			bt.stage().Retain(a.Message)
			if v := a.Record; v != nil {
				_ = bt.stage().Put(v.Table, v.Key, v.Data) // Only a bad key fails.
			}
			bt.commit.tx.Applied = bt.commit.retainApplied
		}
	}
	if a.Group != "" {
		return r.offerOnlyToGroup(bt, a.Group)
	}
	r.offerToAll(bt, "")
	for _, msg := range a.more() {
		bt.loadStored(msg)
		r.offerToAll(bt, "")
	}
	return true
}

// stageArrivalNumber stages the number of the Arrival, once for each of its shards that gets
// something. The store ignores the commands for a shard that has had the number before, so a retry
// has no effect. Without an Arrival it does nothing.
func (bt *batch) stageArrivalNumber(shard byte) {
	a := bt.arrival
	if a != nil && a.Source != 0 && a.Shards.Has(shard) && !bt.numbered.Has(shard) {
		bt.numbered.Add(shard)
		bt.stage().Once(shard, a.Source, a.Number)
	}
}

// retainApplied puts what the store retains into the tree, in the order of the store. It does so
// even if the transaction fails in another shard, because the retry is then void.
func (cm *commit) retainApplied(all []store.Command) {
	for i := range all {
		if c := &all[i]; c.Op == store.Retain && !c.Void {
			cm.env.afterCommit.putRetained(c.Delivery.Message)
		}
	}
	cm.applied = true
}

// arrived calls the done function of Broker.Deliver. First it puts the retained message into
// memory, unless the store has had that done while it applied the transaction.
func (cm *commit) arrived() {
	if cm.err == nil && !cm.applied { // a store that is not replicated
		cm.retainApplied(cm.tx.Commands)
	}
	cm.applied = false
	cm.arrival(cm.err)
}

// repeats reports whether the store has found that a command was applied before.
func (cm *commit) repeats(c *store.Command) bool {
	return slices.ContainsFunc(cm.tx.Commands, func(o store.Command) bool {
		return o.Op == store.Once && o.Void && o.Shard() == c.Shard()
	})
}

// Excludes implements router.Work. It reports whether bt.message has come from another broker, and
// is not for a session.
func (bt *batch) Excludes(sub *subscriber) bool {
	a, ref := bt.arrival, sub.Ref()
	switch {
	case a == nil:
		return false
	case ref == 0:
		return !a.Here
	case bt.message.qos > 0:
		return !a.Shards.Has(ref.Shard())
	default:
		return !a.Here || a.Except.Has(ref.Shard())
	}
}
