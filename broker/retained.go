package broker

import (
	"context"

	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/broker/internal/partition"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/store"
)

// retainedMessages has the retained messages of a broker in memory, and keeps the store and the
// ledger in step with them.
type retainedMessages struct {
	*environment

	*retained.Set
	shards *partition.Index
	// owners answers for the shards that this broker lacks. It is nil without a cluster.
	owners *lookup.Client
	// searches has one element for each conn.Room that continues a long search.
	searches chan struct{}
}

// retain makes m the retained message of its topic. An empty payload clears the retained message
// [MQTT-3.3.1-5, -6].
// [MQTT-3.3.1-7]
func (rm *retainedMessages) retain(bt *batch, m *message) {
	kept := bt.kept()
	fresh, old := rm.Put(kept)
	changed := fresh != nil || old != nil
	m.isRetained = true
	if old != nil {
		m.replaced = old.Message
	}
	// A clearing that finds nothing may rest on an earlier one that is not synced yet, so its
	// acknowledgement needs a write, too. $SYS describes the running broker, and is not stored.
	if (changed || m.qos > 0) && !systopic.IsSys(m.topic) {
		bt.retain(kept, fresh)
	}
}

// changed updates the counters, the index by shard and the ledger when the retained message of a
// topic changes. old or fresh is nil if the topic had or has none.
func (rm *retainedMessages) changed(name string, old, fresh *retained.Entry) {
	if old != nil {
		rm.counters.countRetained(old.Message, -1)
	}
	if fresh != nil {
		rm.counters.countRetained(fresh.Message, 1)
	}
	if rm.mode.inCluster() {
		rm.shards.Note(name)
	}
	rm.updateLedger(old)
	rm.updateLedger(fresh)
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
func (rm *retainedMessages) reconcile(all []retaining) {
	for _, change := range all {
		if change.there != nil && !change.there.IsStale() {
			continue
		}
		now := &store.Message{Topic: change.message.Topic}
		there, ok := rm.Get(change.message.Topic)
		if ok {
			now = there.Message
		}
		// The topic is cleared both in the tree and in the store.
		if len(now.Payload)+len(change.message.Payload) == 0 {
			continue
		}
		bt := rm.newBatch()
		bt.retain(now, there)
		bt.finish(nil)
	}
}

// restoreStored is used as store.Recovery.Retained. It changes only the tree, because the message
// comes from the store.
func (rm *retainedMessages) restoreStored(m *store.Message) error {
	rm.Put(m)
	return nil
}

// remove removes the retained message m from the tree and the store. It does nothing, and
// returns false, if m is not the retained message of its topic any more.
func (rm *retainedMessages) remove(bt *batch, m *store.Message) bool {
	ok := rm.Remove(m)
	if ok && !systopic.IsSys([]byte(m.Topic)) {
		bt.retain(&store.Message{Topic: m.Topic}, nil)
	}
	return ok
}

// addIfAbsent makes m the retained message of its topic, in the tree and the store. It does
// nothing, and returns false, if the topic has one.
func (rm *retainedMessages) addIfAbsent(bt *batch, m *store.Message) bool {
	fresh := rm.Add(m)
	if fresh == nil {
		return false
	}
	if !systopic.IsSys([]byte(m.Topic)) {
		bt.retain(m, fresh)
	}
	return true
}

// updateLedger brings the ledger up to date for a message, which may be nil. The first message that
// an account counts wakes the sweeper, which runs more often from then on.
func (rm *retainedMessages) updateLedger(entry *retained.Entry) {
	if isFirst := rm.ledger.Update(entry); isFirst {
		rm.WakeSweeper()
	}
}

// updateLedgerOfShard counts the messages of a shard that has come, or stops counting those of one
// that has gone.
func (rm *retainedMessages) updateLedgerOfShard(shard byte, isOwned bool) {
	rm.ledger.SetOwned(shard, isOwned)
	if rm.ledger.IsUsed() {
		for _, entry := range rm.shards.Entries(shard) {
			rm.updateLedger(entry)
		}
	}
}

// find answers a request for Match or Branches, from all brokers that it needs.
func (rm *retainedMessages) find(ctx context.Context, r lookup.Request) (lookup.Page, error) {
	local := rm.shards.Search(&r)
	if r.Shards.Empty() {
		return local, nil
	}
	return rm.owners.Ask(ctx, r, local)
}
