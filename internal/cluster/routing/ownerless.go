package routing

import (
	"cmp"
	"time"

	"github.com/uniomq/unio/store"
)

// A shard that a node does not know matches everything, so one that moves or has no quorum would
// hold up all messages. So each voter records a shard as soon as it loses its feed, and sends the
// others the filters that it had. If a quorum has done so, only what these filters match waits.
//
// A quorum knows a filter before a stored session gets its SUBACK, so one of the records has it. A
// node that hears of an owner withdraws its record, and acknowledges no new subscriptions until the
// others know that. See ADR 114.
//
// A node stores the records of shards whose elections fail. Otherwise most records would be gone
// after the restart of a few nodes, and these shards would hold up all messages again.
//
// The feed of a shard is its filters and retained messages, which its owner sends to all nodes.
// view.withFeed has the shards whose owner is this node, or is linked and has sent it. A voter is a
// node with data, and a quorum is more than half of them. The routes map filters to shards, and
// keep those of a shard whose feed is lost. timeouts.grace is the time within which a node notices
// that a link has ended.

// Records are the last known filters of the shards that a node has recorded as ownerless.
type Records map[byte][]string

// ownerlessRecords has the Records of this node and of all linked ones. The lock of the view guards
// it.
type ownerlessRecords struct {
	view    *view
	routes  *routes
	persist func(Records) error // This is Options.Keep.
	kept    Records             // These are of an earlier run, until the node links with itself.

	byNode map[uint64]Records // This node's own have no filters, which are in the routes.
	// openWithdrawals counts the withdrawn records that a linked node may still have, and
	// withdrawingUntil is until when one without a link may have any.
	openWithdrawals  int
	withdrawingUntil time.Time

	durable store.ShardSet // The records of these shards belong on disk.
	// These count the changes of durable: all, those on disk, and those up to the last removal.
	version, savedVersion, withdrawnVersion uint64
	saving                                  bool
}

func newRecords(v *view, r *routes, o Options) *ownerlessRecords {
	return &ownerlessRecords{
		view: v, routes: r, persist: o.Keep, kept: o.Kept, byNode: map[uint64]Records{},
	}
}

// Ownerless reports whether a quorum has recorded that a shard has no owner, and its elections have
// failed.
func (n *Node) Ownerless(shard byte) bool {
	n.view.mu.RLock()
	defer n.view.mu.RUnlock()
	return n.view.ownerless.Has(shard) && n.view.electionsHaveFailed(shard)
}

// Blocking returns how many shards have had no owner for some time, and hold up all messages at QoS
// 1 and 2 because too few nodes know their filters. The cluster's health reports it to operators.
func (n *Node) Blocking() (shards int) {
	v := n.view
	v.mu.RLock()
	defer v.mu.RUnlock()
	// These have neither a feed nor the records of a quorum.
	unknown := v.unknownShards()
	for shard := range unknown.All {
		// This is twice the time after which elections count as failed, and by which the voters
		// have sent their records. So a shard in an ordinary failover is not counted.
		if v.timeWithoutFeed(shard) > 4*v.timeouts.grace {
			shards++
		}
	}
	return shards
}

// timeWithoutFeed returns for how long this node has known no linked owner of a shard. If it never
// had the feed, the time begins with the records of the others, because a start can take long.
func (v *view) timeWithoutFeed(shard byte) time.Duration {
	state := &v.shards[shard]
	return time.Since(cmp.Or(state.feedLostAt, state.recordedAt, v.started))
}

// electionsHaveFailed reports whether a shard without a feed should have had an owner by now.
func (v *view) electionsHaveFailed(shard byte) bool {
	return v.timeWithoutFeed(shard) >= 2*v.timeouts.grace
}

// own returns the records of this node. They are nil until it has linked with itself.
func (r *ownerlessRecords) own() Records { return r.byNode[r.view.id] }

func (r *ownerlessRecords) hasOwn(shard byte) bool {
	_, ok := r.own()[shard]
	return ok
}

// linkUp sends a newly linked node the last filters of each shard that this one has recorded as
// ownerless. The link of this node to itself marks its start, at which it restores the records of
// its last run.
func (r *ownerlessRecords) linkUp(to uint64) {
	// The other node sends its records anew on each link.
	r.byNode[to] = make(Records)
	if to == r.view.id {
		r.restore()
		return
	}
	var shards store.ShardSet
	for shard := range r.own() {
		shards.Add(shard)
	}
	for shard, filters := range r.routes.recordsOf(shards) {
		r.view.send(to, ownerlessFrame(shard, filters))
	}
}

func (r *ownerlessRecords) linkDown(to uint64) { delete(r.byNode, to) }

// restore takes over the records that the last run has stored: their filters become routes, and the
// linked nodes get them.
func (r *ownerlessRecords) restore() {
	for shard, filters := range r.kept {
		// A new version makes the next tick save the records.
		r.version++
		if r.view.withFeed.Has(shard) {
			// The shard has an owner by now, so the next save must remove its record from the disk.
			r.withdrawnVersion = r.version
			continue
		}
		r.routes.replace(destination{shard: shard}, filters)
		// The time without a feed counts from now. The own record needs no filters, which are
		// routes.
		r.view.shards[shard].feedLostAt = time.Now()
		r.own()[shard] = nil
		r.durable.Add(shard)
		r.view.broadcast(ownerlessFrame(shard, filters))
	}
	r.kept = nil
}

// recordShardsWithoutFeed records as ownerless each shard whose owner this node has lost, and sends
// the other nodes the filters that it had. Once the shard's elections have failed, the record is
// also marked for the disk. Only a voter records anything.
func (r *ownerlessRecords) recordShardsWithoutFeed() {
	v := r.view
	// The own records are nil until the node has started.
	if r.own() == nil || !v.isVoter(v.id) {
		return
	}
	var added store.ShardSet
	for i := range v.shards {
		shard := byte(i)
		// The shard has an owner, or this node has never had its filters.
		if v.shards[shard].feedLostAt.IsZero() {
			continue
		}
		if !r.hasOwn(shard) {
			r.own()[shard] = nil
			added.Add(shard)
		}
		if v.electionsHaveFailed(shard) && !r.durable.Has(shard) {
			// The new version makes the next tick save the record.
			r.durable.Add(shard)
			r.version++
		}
	}
	for shard, filters := range r.routes.recordsOf(added) {
		v.broadcast(ownerlessFrame(shard, filters))
	}
}

// learn takes the record of another node. Its filters count also if a quorum has recorded the shard
// already, because it may later take the place of a record that is withdrawn.
func (r *ownerlessRecords) learn(from uint64, shard byte, filters []string) {
	r.byNode[from][shard] = filters
	if r.view.ownerless.Has(shard) {
		r.routes.merge(shard, filters)
	}
}

// withdraw takes back this node's record of a shard that has an owner again, at the other nodes and
// on the disk. If there was one, it returns true, and the caller must call endWithdrawal when all
// linked nodes have handled that.
func (r *ownerlessRecords) withdraw(shard byte) bool {
	r.view.ownerless.Remove(shard)
	if !r.hasOwn(shard) {
		return false
	}
	delete(r.own(), shard)
	r.view.broadcast([]byte{frameOwned, shard})
	// No new subscription is acknowledged while a withdrawal is open, or not saved yet: see
	// isWithdrawing.
	r.openWithdrawals++
	if r.durable.Has(shard) {
		r.durable.Remove(shard)
		r.version++
		r.withdrawnVersion = r.version
	}
	return true
}

// endWithdrawal notes that all linked nodes have dropped a withdrawn record. A node without a link
// has it until it notices that the link has ended.
func (r *ownerlessRecords) endWithdrawal() {
	r.openWithdrawals--
	if r.view.lacksLinks() {
		r.withdrawingUntil = r.view.linksNoticed
	}
}

// isWithdrawing reports whether another node or the disk may still have a record that this node has
// withdrawn.
func (r *ownerlessRecords) isWithdrawing(now time.Time) bool {
	return r.openWithdrawals > 0 || now.Before(r.withdrawingUntil) ||
		r.savedVersion < r.withdrawnVersion
}

// countVotes sets view.ownerless to the shards without a feed that a quorum of the voters has
// recorded, and returns those that are new in it. The filters of all their records become routes,
// because one of these has each filter that was acknowledged. After a pause no record counts until
// the node has caught up, because its link may have ended.
func (r *ownerlessRecords) countVotes() (added []byte) {
	v := r.view
	var votes [store.Shards]int
	caughtUp := v.isCaughtUp(time.Now())
	for node, all := range r.byNode {
		if caughtUp && len(all) > 0 && v.isVoter(node) {
			for shard := range all {
				votes[shard]++
			}
		}
	}
	for i, count := range votes {
		switch shard := byte(i); {
		case !v.isQuorum(count) || v.withFeed.Has(shard):
			v.ownerless.Remove(shard)
		case !v.ownerless.Has(shard):
			v.ownerless.Add(shard)
			v.shards[shard].recordedAt = time.Now()
			for _, all := range r.byNode {
				r.routes.merge(shard, all[shard])
			}
			added = append(added, shard)
		}
	}
	return added
}

// save begins to write the durable records to the disk in a goroutine, if they have changed and no
// write is running. Each tick calls it, so a write that fails is retried.
func (r *ownerlessRecords) save() {
	// Without a disk, all counts as saved, so that no withdrawal waits for it.
	if r.persist == nil {
		r.savedVersion = r.version
	}
	if r.saving || r.savedVersion == r.version || r.own() == nil {
		return
	}
	all, version := r.routes.recordsOf(r.durable), r.version
	r.saving = true
	// Node.Close waits for the workers. The write runs without the lock.
	r.view.workers.Go(func() {
		err := r.persist(all)
		r.view.mu.Lock()
		defer r.view.mu.Unlock()
		r.saving = false
		if err == nil {
			r.savedVersion = version
		}
	})
}
