package routing

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// view is what this node knows of the cluster: its members, the links to them, and the owners of
// shards. Its methods need mu, at least for reading.
type view struct {
	id          uint64
	broker      *broker.Broker
	mesh        Mesh
	sendSoon    func(to uint64, frame []byte) // This is Options.SendSoon, or nil.
	timeouts    timeouts
	clock       *clock
	started     time.Time
	lastBarrier atomic.Uint64 // This is the number of the last barrier of either kind.
	stop        chan struct{}
	workers     sync.WaitGroup

	mu      sync.RWMutex
	members int
	voters  voters
	links   map[uint64]bool  // A node also has a link to itself.
	peers   map[uint64]*peer // These are the nodes that have a link, or had one until lately.
	shards  [store.Shards]shardState
	// withFeed has the shards that this node owns, or whose owner has sent its feed and is still
	// linked.
	withFeed store.ShardSet
	// ownerless has the shards without a feed whose last filters a quorum has recorded.
	ownerless store.ShardSet
	// linksNoticed is when all nodes without a link know that they have none, and graceEnds is when
	// they also know that the earlier owners of this node's shards have lost them.
	linksNoticed, graceEnds time.Time
	pause                   pause
	healthy                 bool // This is the result of Options.Serves at the last tick.
}

// voters are the nodes with data.
type voters struct {
	count int
	has   func(node uint64) bool // If it is nil, all members are voters.
}

// peer is what this node knows of one node.
type peer struct {
	hasSentFilters bool      // Its current link has brought the filters of its clean sessions.
	downSince      time.Time // It is zero while there is a link.
	listeners      []broker.Door
	// needsGapReport says that the node may not have got the report that messages have left it out.
	needsGapReport bool
	leavesOut      []uint64 // Its messages may be missing these nodes, which it has lost.
}

// shardState is what this node knows of the owner of a shard.
type shardState struct {
	owner uint64 // It is 0 if no owner is known.
	epoch uint64
	// feedLostAt is zero while this node has the shard's feed, and if it never had.
	feedLostAt time.Time
	// recordedAt is when this node last learned that a quorum has recorded the shard as ownerless.
	recordedAt time.Time
}

// A destination is where messages go: to a shard, or to the clean sessions of a node.
type destination struct {
	node   uint64
	isNode bool
	shard  byte
}

func nodeDestination(id uint64) destination { return destination{node: id, isNode: true} }

func (d destination) isShard() bool { return !d.isNode }

// timeouts are the times for which a node waits for others.
type timeouts struct {
	grace time.Duration // This is Options.Grace.
	ack   time.Duration // This is Options.Timeout.
	// pause is how long a node must stand still to count as paused. Its links may have ended then.
	pause time.Duration
	// resume is how long a node must stand still until others may own its shards. It then distrusts
	// its view for the same time, within which they send their feeds.
	resume time.Duration
	// claim is how long a client waits for the owner of its shard on a node that does not serve,
	// and servingClaim is how long it waits on one that does.
	claim, servingClaim time.Duration
	// earlierWill is how long a claim waits for the node with an earlier will to have it published.
	earlierWill time.Duration
	// lostNode is how long a node is silent until its wills are published. A broken link is mended
	// or relayed sooner.
	lostNode time.Duration
}

// newTimeouts derives all times from the failure timeout, which is two thirds of Grace. A pause
// below a second never counts, because a busy host causes such pauses.
func newTimeouts(o Options) timeouts {
	failure := max(time.Second, o.Grace*2/3)
	return timeouts{
		grace: o.Grace, ack: o.Timeout, lostNode: 3 * o.Grace,
		pause: failure, resume: failure / 2,
		earlierWill: 2 * failure, claim: 3 * failure, servingClaim: 8 * failure,
	}
}

func newView(id uint64, b *broker.Broker, o Options) *view {
	now := time.Now()
	return &view{
		id: id, broker: b, mesh: o.Mesh, sendSoon: o.SendSoon,
		timeouts: newTimeouts(o), healthy: true,
		clock: newClock(), started: now, stop: make(chan struct{}),
		links: make(map[uint64]bool), peers: map[uint64]*peer{id: {}},
		linksNoticed: now.Add(o.Grace), graceEnds: now.Add(o.Grace), pause: pause{lastTick: now},
	}
}

// read calls fn with the read lock. The caller holds no lock.
func (v *view) read(fn func()) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	fn()
}

// send sends a frame to a node, if there is a link to it.
func (v *view) send(to uint64, frame []byte) {
	if v.links[to] {
		v.mesh.Send(to, frame)
	}
}

// broadcast sends a frame to all other nodes with a link.
func (v *view) broadcast(frame []byte) {
	for to := range v.links {
		if to != v.id {
			v.mesh.Send(to, frame)
		}
	}
}

// broadcastBeforeRound sends a frame to all other linked nodes, but lets it wait some milliseconds
// for the barrier that mostly follows. A node then wakes once for all frames of the round.
func (v *view) broadcastBeforeRound(frame []byte) {
	if v.sendSoon == nil {
		v.broadcast(frame)
		return
	}
	for to := range v.links {
		if to != v.id {
			v.sendSoon(to, frame)
		}
	}
}

func (v *view) owner(shard byte) uint64 { return v.shards[shard].owner }

func (v *view) owns(shard byte) bool { return v.owner(shard) == v.id }

// nodeOf returns the node that has a destination, or 0.
func (v *view) nodeOf(to destination) uint64 {
	if to.isShard() {
		return v.owner(to.shard)
	}
	return to.node
}

// lacksLinks reports whether some member has no link to this node.
func (v *view) lacksLinks() bool { return len(v.links) < v.members }

func (v *view) isVoter(node uint64) bool { return v.voters.has == nil || v.voters.has(node) }

func (v *view) voterCount() int {
	if v.voters.has == nil {
		return v.members
	}
	return v.voters.count
}

// isQuorum reports whether a number of voters is a majority. Exactly half of them is none.
func (v *view) isQuorum(voters int) bool { return 2*voters > v.voterCount() }

// hasQuorum reports whether this node has links to a majority of the voters, itself included.
func (v *view) hasQuorum() bool {
	linked := 0
	for node := range v.links {
		if v.isVoter(node) {
			linked++
		}
	}
	return v.isQuorum(linked)
}

// serves reports whether this node can expect that shards get owners, and that it learns of them.
func (v *view) serves() bool { return v.hasQuorum() && v.healthy }

// knowsFilters reports whether this node has the filters of a shard: from its owner, or from the
// records of a quorum if it has none.
func (v *view) knowsFilters(shard byte) bool {
	return v.withFeed.Has(shard) || v.ownerless.Has(shard)
}

func (v *view) knowsAllFilters() bool {
	for shard := range store.Shards {
		if !v.knowsFilters(byte(shard)) {
			return false
		}
	}
	return true
}

// usesLastFilters reports whether a shard has no owner, but its last known filters are complete.
func (v *view) usesLastFilters(shard byte) bool {
	return v.ownerless.Has(shard) && !v.justResumed(time.Now())
}

// unknownShards returns the shards that may have subscriptions of which this node has not heard.
func (v *view) unknownShards() (unknown store.ShardSet) {
	for i := range unknown {
		unknown[i] = ^(v.withFeed[i] | v.ownerless[i])
	}
	return unknown
}

// missesFeeds reports whether this node has a quorum, and has lost the feed of a shard that no
// quorum has recorded as ownerless. That shard's owner may be acknowledging retained messages which
// do not arrive here. A shard that never had a feed has no retained messages here either.
func (v *view) missesFeeds() bool {
	unknown := v.unknownShards()
	if unknown.Empty() {
		return false
	}
	for shard := range unknown.All {
		if !v.shards[shard].feedLostAt.IsZero() {
			return v.hasQuorum()
		}
	}
	return false
}

// HasQuorum reports whether this node has links to a majority of the nodes with data, itself
// included if it is one. Exactly half of them is no quorum. It makes no network requests.
func (n *Node) HasQuorum() bool {
	n.view.mu.RLock()
	defer n.view.mu.RUnlock()
	return n.view.hasQuorum()
}

// Counts returns how many nodes the cluster has, how many of them are linked with this one, itself
// included, and how many shards this one owns.
func (n *Node) Counts() (members, linked, shards int) {
	n.view.mu.RLock()
	defer n.view.mu.RUnlock()
	for shard := range store.Shards {
		if n.view.owns(byte(shard)) {
			shards++
		}
	}
	return n.view.members, len(n.view.links), shards
}

// Owner returns the node that owns a shard, as far as this node knows, or 0.
func (n *Node) Owner(shard byte) uint64 {
	n.view.mu.RLock()
	defer n.view.mu.RUnlock()
	return n.view.owner(shard)
}

// Home returns the node that owns a shard, and so has its stored sessions. It waits until an owner
// is known and linked, or until ctx or the Node ends.
func (n *Node) Home(ctx context.Context, shard byte) (uint64, error) {
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for {
		n.view.mu.RLock()
		owner := n.view.owner(shard)
		// An unknown owner is 0, which has no link.
		linked := n.view.links[owner]
		n.view.mu.RUnlock()
		if linked {
			return owner, nil
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return 0, store.ErrNotOwner
		case <-n.view.stop:
			return 0, errors.New("the cluster's node is closed")
		}
	}
}
