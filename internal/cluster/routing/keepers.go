package routing

import (
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/lib/rendezvous"
	"github.com/uniomq/unio/store"
)

// Only the keepers of a shard get its wills (ADR 150). Each node says of which shards it is a
// replica, and the origin of a willSet chooses: the replicas and the owner, and further nodes if
// these are too few. It gives a keeper one whole shard at a time, and then each change. It takes a
// shard away only when all of its new keepers have confirmed it.
//
// This file has the side of the origin, and willshards.go that of a keeper.
//
// A willSet has the wills of the clean sessions of one node, its origin, which numbers them. A
// keeper holds a copy of some of its shards in memory, to have these wills published if the origin
// is lost. Copies of a lost origin's wills are orphans. wills.replicas has a willReplica for each
// other linked node, whether or not that is a replica of any shard, and this includes its
// keeperState.

// keeperState is what the origin knows of the shards that a linked node keeps.
type keeperState struct {
	// replicaOf has the shards of which the node is a replica. It is nil until the node reports it.
	replicaOf       *store.ShardSet
	assigned        store.ShardSet // It should keep these.
	sent            store.ShardSet // It gets each change of these.
	confirmedShards store.ShardSet // It has confirmed that it has these.

	// unconfirmed is the batch of shards that is on its way, or nil.
	unconfirmed *keptShards
	// isCurrent says that the node has dropped what it had from an earlier link.
	isCurrent bool
	// orphans has the shards of lost origins that the node has not got from this one.
	orphans map[uint64]*store.ShardSet
	// sentReplicaOf is what this node has last reported of its own replicas, or nil.
	sentReplicaOf *store.ShardSet
}

// keptShards says that a node has all wills of some shards up to a number.
type keptShards struct {
	shards  store.ShardSet
	highest uint64
}

// placement says of which shards this node is a replica, and how many replicas a shard has.
type placement struct {
	shards   store.ShardSet
	replicas int
}

const (
	// minKeepers is how many other nodes keep a will if a shard has fewer replicas.
	minKeepers = 2
	// batchSize is how many bytes of shards may be on their way to a keeper, and one shard more.
	batchSize = 1 << 20
)

// orphanedShards returns the shards that this node keeps of each lost origin.
func (ws *wills) orphanedShards() map[uint64]*store.ShardSet {
	orphans := make(map[uint64]*store.ShardSet)
	for origin, s := range ws.sets {
		if !ws.view.links[origin] && s != ws.own {
			orphans[origin] = new(s.presentShards)
		}
	}
	return orphans
}

// copiesNeeded returns how many other nodes must have a will before its client gets CONNACK. With
// this node, they are a majority of the shard's replicas.
func (ws *wills) copiesNeeded(shard byte) int {
	majority := ws.placement.replicas/2 + 1
	if ws.placement.shards.Has(shard) {
		majority--
	}
	return min(ws.view.members/2, len(ws.replicas), max(majority, 1))
}

// updateKeepers makes the right nodes keep copies of this node's wills. It chooses these keepers
// anew if links, owners or replicas have changed, and sends each linked node the next wills that it
// lacks. It also tells them of which shards this node is a replica, from which they choose keepers
// for their own wills.
func (ws *wills) updateKeepers() {
	// Without Options.Replicas, each member is a replica of all shards.
	now := placement{store.AllShards, ws.view.members}
	if ws.replicasHere != nil {
		now.shards, now.replicas = ws.replicasHere()
	}
	if now != ws.placement || ws.mustChooseKeepers {
		ws.placement, ws.mustChooseKeepers = now, false
		ws.chooseKeepers()
	}
	for to, r := range ws.replicas {
		if r.sentReplicaOf == nil || *r.sentReplicaOf != now.shards {
			r.sentReplicaOf = new(now.shards)
			ws.view.send(to, shardsFrame(frameReplicaOf, r.sentReplicaOf))
		}
		ws.sendBatch(to, r)
	}
}

func (ws *wills) learnReplicaOf(from uint64, shards store.ShardSet) {
	ws.replicas[from].replicaOf, ws.mustChooseKeepers = &shards, true
	ws.updateKeepers()
}

// chooseKeepers assigns to each linked node the shards for which it should keep copies of this
// node's wills: those of which it is a replica or the owner. A shard with too few keepers gets
// further ones. A node that has not reported its replicas yet gets nothing.
func (ws *wills) chooseKeepers() {
	// ws.replicas has the other linked nodes. sendBatch sends them what is assigned here.
	for _, r := range ws.replicas {
		if r.replicaOf != nil {
			r.assigned = *r.replicaOf
		}
	}
	for shard := range store.AllShards.All {
		if owner := ws.replicas[ws.view.owner(shard)]; owner != nil && owner.replicaOf != nil {
			owner.assigned.Add(shard)
		}
		lacking := max(minKeepers, ws.copiesNeeded(shard))
		for _, r := range ws.replicas {
			if r.assigned.Has(shard) {
				lacking--
			}
		}
		for range lacking {
			ws.addSpareKeeper(shard)
		}
	}
}

// addSpareKeeper assigns a shard's wills to one more linked node, if there is any. It prefers one
// that has them already, so that nothing must be copied. Otherwise rendezvous hashing decides,
// which spreads the shards and gives the same result each time.
func (ws *wills) addSpareKeeper(shard byte) {
	var best *willReplica
	var bestRank uint64
	for node, r := range ws.replicas {
		if r.replicaOf == nil || r.assigned.Has(shard) {
			continue
		}
		rank := rendezvous.Rank(uint64(shard), node) >> 1
		if r.sent.Has(shard) {
			rank |= 1 << 63 // The top bit outranks every hash.
		}
		if best == nil || rank > bestRank {
			best, bestRank = r, rank
		}
	}
	if best != nil {
		best.assigned.Add(shard)
	}
}

// sendBatch brings the copies of wills at one linked node closer to the shards that are assigned to
// it. It sends the wills of shards that the node lacks, about batchSize bytes, and takes away the
// shards that it need not keep, once their keepers have them. A frameKeep ends the batch, and the
// next one waits until the node has confirmed that.
func (ws *wills) sendBatch(to uint64, r *willReplica) {
	isReady := r.replicaOf != nil && r.unconfirmed == nil
	hasAll := r.isCurrent && r.sent == r.assigned && len(r.orphans) == 0
	if !isReady || hasAll {
		return
	}
	before, size := r.sent, 0
	for shard := range store.AllShards.All {
		switch isSent, isAssigned := r.sent.Has(shard), r.assigned.Has(shard); {
		case isAssigned && !isSent && size < batchSize:
			size += ws.sendShard(to, ws.own, shard)
			r.sent.Add(shard)
		case isSent && !isAssigned && ws.isWithAllKeepers(shard):
			r.sent.Remove(shard)
			r.confirmedShards.Remove(shard)
		}
	}
	// The wills that this node keeps for lost nodes get the rest of the batch.
	size += ws.sendOrphans(to, r, batchSize-size)
	// Nothing has changed. A new link gets a frameKeep even so.
	if r.isCurrent && r.sent == before && size == 0 {
		return
	}
	// frameKeep lists the shards to keep, and the node drops all others, also those from an earlier
	// link. learnKept handles its confirmation. own.highest is the number of this node's latest
	// will.
	r.isCurrent, r.unconfirmed = true, &keptShards{r.sent, ws.own.highest}
	ws.view.send(to, shardsFrame(frameKeep, &r.sent))
}

// isWithAllKeepers reports whether all nodes that should keep a shard have confirmed its wills.
func (ws *wills) isWithAllKeepers(shard byte) bool {
	lastAdded := ws.own.shards[shard].lastAdded
	for _, r := range ws.replicas {
		hasAll := r.confirmedShards.Has(shard) && r.confirmedUpTo >= lastAdded
		if r.replicaOf == nil || r.assigned.Has(shard) && !hasAll {
			return false
		}
	}
	return true
}

// sendOrphans passes on to a newly linked node the wills that this one keeps for lost nodes, and
// that may be unpublished. So these wills outlast the restarts of all their keepers, one after the
// other. It stops after about limit bytes, and returns how many it has sent. r.orphans has the
// shards that are left.
func (ws *wills) sendOrphans(to uint64, r *willReplica, limit int) (size int) {
	for origin, left := range r.orphans {
		s := ws.sets[origin]
		for shard := range left.All {
			if size >= limit {
				return size
			}
			left.Remove(shard)
			// The set may be gone by now, its origin may be back, or the shard may be published.
			if s != nil && !ws.view.links[origin] && s.isPending(shard) {
				size += ws.sendShard(to, s, shard)
			}
		}
		delete(r.orphans, origin)
	}
	return size
}

// sendShard sends a node all wills that a set has in one shard, in as many frames as they need, and
// at least one. It returns the bytes of these frames.
func (ws *wills) sendShard(to uint64, s *willSet, shard byte) (size int) {
	// The version says how recent this copy is, so that the node can keep the better one.
	p := &shardPart{origin: s.origin, shard: shard, shardVersion: s.versionOf(shard)}
	left := slices.Collect(maps.Values(s.shards[shard].wills))
	for !p.last {
		p.wills, left = takeFrameOfWills(left)
		p.last = len(left) == 0
		frame := p.frame()
		size += len(frame)
		ws.view.send(to, frame)
	}
	return size
}

// learnKept handles a node's confirmation of the last batch of wills that this one has sent it.
// Clients whose CONNACK waits for copies of their wills are woken, and the next batch follows.
func (ws *wills) learnKept(from uint64) {
	r := ws.replicas[from]
	if r.unconfirmed == nil {
		return
	}
	// By these two fields, awaitCopies counts the node as having a will.
	r.confirmedShards = r.unconfirmed.shards
	r.confirmedUpTo = max(r.confirmedUpTo, r.unconfirmed.highest)
	r.unconfirmed = nil
	ws.wakeAwaitingCopies()
	ws.sendBatch(from, r)
}
