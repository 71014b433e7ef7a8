package routing

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/uniomq/unio/store"
)

// This file has what a keeper does with the shards of a willSet: see keepers.go. Keepers have
// different shards, so they compare their copies of a lost node's wills shard by shard.
//
// A willSet has the wills of the clean sessions of one node, its origin, which numbers them. A
// keeper has a copy of some of its shards, and wills.sets has these copies by origin. A position
// counts the changes of a set, so the higher one is of the more recent copy. That copy is published
// first, because an older one has wills that were discarded since. timeouts.lostNode is how long a
// node must be silent until the others publish its wills.

// shardVersion says how recent the copy of one shard of a willSet is.
type shardVersion struct {
	position uint64 // It is shardWills.changedAt, so equal copies need not wait for each other.
	highest  uint64 // The copy has all wills up to this number that have not ended.
}

// versionOf returns how recent this copy of a set is for one shard. It is zero if the copy does not
// have the shard.
func (s *willSet) versionOf(shard byte) shardVersion {
	switch passedOn := s.shards[shard].passedOn; {
	case !s.presentShards.Has(shard):
		return shardVersion{}
	case passedOn.position != 0: // A third node has sent the shard, with its own version.
		return passedOn
	}
	return shardVersion{s.shards[shard].changedAt, s.highest}
}

// isPending reports whether the set has a shard with changes that the ledger may lack.
func (s *willSet) isPending(shard byte) bool {
	return s.versionOf(shard).position != 0 && (!s.lost || s.needsRequest.Has(shard))
}

// hasHadWills reports whether the origin has had any will, as far as this copy knows.
func (s *willSet) hasHadWills() bool {
	for shard := range s.presentShards.All {
		if s.versionOf(shard).highest != 0 {
			return true
		}
	}
	return false
}

// submitShard submits all wills of a shard of a lost origin. Also a shard without wills gets a
// request, because other copies may be older.
func (s *willSet) submitShard(shard byte) {
	p := &s.shards[shard]
	p.due = slices.SortedFunc(maps.Values(p.wills), byNumber)
	s.needsRequest.Add(shard)
}

// copyFedBy returns the copy of a node's wills that its present link keeps up to date. A copy from
// an earlier link or from a third node may be out of date, so it is replaced by an empty one.
func (ws *wills) copyFedBy(origin uint64) *willSet {
	s := ws.sets[origin]
	// source is the node that sends the copy. The end of the origin's link clears it.
	if s != nil && s.source == origin {
		return s
	}
	if s != nil {
		ws.removeSet(s)
	}
	s = &willSet{origin: origin, source: origin, lastHeard: time.Now()}
	ws.sets[origin] = s
	return s
}

// learnShardPart collects the frames with the wills that an origin has in one shard. With the last
// one, they replace this node's copy of that shard. They come from the origin, or from another node
// that has lost the origin.
func (ws *wills) learnShardPart(from uint64, p *shardPart) {
	// ws.replicas has the state of each link to another node.
	r := ws.replicas[from]
	r.incoming = append(r.incoming, p.wills...)
	if !p.last {
		return
	}
	p.wills, r.incoming = r.incoming, nil
	if from != p.origin {
		ws.learnOrphans(p)
		return
	}
	s := ws.copyFedBy(from)
	// p.position is that of the shard's last change, so another shard may have had a later one.
	s.position, s.highest = max(s.position, p.position), p.highest
	s.shards[p.shard].changedAt = p.position
	ws.replaceShard(s, p)
}

// learnOrphans takes the wills of one shard that a third node passes on for a lost origin. It
// ignores them if the origin is linked here, or the copy here is at least as recent. If this node
// is publishing that origin's wills already, these are due, too.
func (ws *wills) learnOrphans(p *shardPart) {
	s, now := ws.sets[p.origin], time.Now()
	if ws.view.links[p.origin] || s != nil && s.versionOf(p.shard).position >= p.position {
		return
	}
	if s == nil {
		s = &willSet{origin: p.origin, lastHeard: now}
		ws.sets[p.origin] = s
	}
	ws.replaceShard(s, p)
	// The shard keeps the sender's version. The sender has as recent a copy, so lastHeard puts off
	// this node's requests to publish it for timeouts.lostNode.
	s.shards[p.shard].passedOn, s.shards[p.shard].lastHeard = p.shardVersion, now
	if s.lost {
		s.submitShard(p.shard)
	}
}

func (ws *wills) replaceShard(s *willSet, p *shardPart) {
	ws.dropShard(s, p.shard)
	s.presentShards.Add(p.shard)
	for _, w := range p.wills {
		ws.add(s, w)
	}
}

func (ws *wills) dropShard(s *willSet, shard byte) {
	for _, w := range s.shards[shard].wills {
		ws.remove(w)
	}
	s.shards[shard].wills = nil // An empty map keeps its memory.
	s.presentShards.Remove(shard)
}

// learnKeep handles the end of a batch of wills from their origin, which lists the shards that this
// node must keep. It drops its copies of the others, and confirms the batch.
func (ws *wills) learnKeep(from uint64, shards store.ShardSet) {
	s := ws.copyFedBy(from)
	for shard := range s.presentShards.All {
		if !shards.Has(shard) {
			ws.dropShard(s, shard)
		}
	}
	ws.view.send(from, []byte{frameKept})
}

// positionsOf returns how recent the copy of a set is in each shard whose wills may be unpublished.
func positionsOf(s *willSet) *shardPositions {
	all := &shardPositions{origin: s.origin}
	for shard := range s.presentShards.All {
		if s.isPending(shard) {
			all.positions[shard] = s.versionOf(shard).position
		}
	}
	return all
}

// learnPositions handles a node's report of how recent its copy of a lost origin's wills is, shard
// by shard. Where that copy is more recent, this node puts off publishing its own. If the origin is
// linked here, it is not lost, and the highest possible position makes the other node wait.
func (ws *wills) learnPositions(from uint64, other *shardPositions) {
	if ws.view.links[other.origin] {
		ws.view.send(from, positionFrame(other.origin, math.MaxUint64))
		return
	}
	s, now := ws.sets[other.origin], time.Now()
	// This node has no copy to compare.
	if s == nil {
		return
	}
	for shard := range s.presentShards.All {
		if other.positions[shard] > s.versionOf(shard).position {
			// requestDueInShard waits for timeouts.lostNode after this.
			s.shards[shard].lastHeard = now
		}
	}
}

// keepsAll reports whether each linked node has given this one its wills of a shard.
func (ws *wills) keepsAll(shard byte) bool {
	for origin := range ws.replicas {
		if s := ws.sets[origin]; s == nil || s.source != origin || !s.presentShards.Has(shard) {
			return false
		}
	}
	return true
}
