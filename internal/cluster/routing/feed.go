package routing

import (
	"maps"
	"math"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
)

// The feed of a shard is one frame with all its filters and retained messages. It also tells the
// receiver who owns the shard. A destination is a shard, for its stored sessions, or a node, for
// its clean ones. A barrier is a frame that a node acknowledges when it has handled all frames
// before it.

// feeds sends the other nodes the filters of this node's sessions, and the retained messages of its
// shards: everything when a link or an ownership begins, and then each change. So a node knows
// where the messages go that it accepts. For a shard that it does not know completely, it sends all
// messages to the owner, which matches them. Of many retained messages only the size is sent: see
// partition.go.
//
// A feed or a change is read and sent under one lock, so the last frame has the latest state.
type feeds struct {
	// Its methods locked and nested run a function under this part's lock. What afterUnlock gets
	// runs when all locks are released.
	guard
	routes *routes

	stored [store.Shards]filterCounts // These are of the stored sessions here, by shard.
	clean  filterCounts               // These are of the clean sessions here.
	// changedGroups are the shared subscriptions whose members have just come or gone.
	changedGroups map[string]struct{}
	links         map[uint64]*feedLink // There is one for each link to another node.

	retainedCache int64 // See SetRetainedCache.
	// partitioned has the size of each shard's retained messages, as its owner has sent it last. It
	// is zero if all nodes have these messages.
	partitioned [store.Shards]broker.RetainedSize
}

// filterCounts counts the subscriptions to each filter.
type filterCounts map[string]int

func (f filterCounts) list() []string { return slices.Collect(maps.Keys(f)) }

// feedLink is the flow control of the feeds to one node.
type feedLink struct {
	to             uint64
	unsent         store.ShardSet
	inflightBytes  int    // This many bytes of feeds were sent since the last frameBarrier.
	awaitedBarrier uint64 // The next feed follows the answer with this number, unless it is 0.
	confirmations  confirmations
}

// feedWindow is how many bytes of feeds may be on their way to a node, and one feed more.
func feedWindow() int { return sizes.Choose("window of routes", 4<<20, 256) }

func newFeeds(v *view, r *routes) *feeds {
	return &feeds{
		guard: guard{view: v}, routes: r, clean: make(filterCounts), retainedCache: math.MaxInt64,
		changedGroups: make(map[string]struct{}), links: make(map[uint64]*feedLink),
	}
}

// Subscribed counts a subscription of a session here. stored says whether the session is stored,
// and then shard is its shard. The other nodes get each new filter.
func (n *Node) Subscribed(filter string, stored bool, shard byte) {
	n.feeds.locked(func() { n.feeds.subscribe(filter, n.view.destinationOf(stored, shard)) })
}

// Unsubscribed undoes Subscribed. The other nodes learn when a filter has no subscription left.
func (n *Node) Unsubscribed(filter string, stored bool, shard byte) {
	n.feeds.locked(func() { n.feeds.unsubscribe(filter, n.view.destinationOf(stored, shard)) })
}

// RetainedChanged sends the other nodes the retained message of a topic after a change that no
// Parcel has made, and calls done when they have it.
func (n *Node) RetainedChanged(topic string, done func()) {
	n.inbound.locked(func() { n.inbound.noteRetainedChange(store.ShardOf(topic)) })
	n.announcements.announceRetained(topic, 0, done)
}

// destinationOf returns the destination of a session of this node. It needs no lock.
func (v *view) destinationOf(stored bool, shard byte) destination {
	if stored {
		return destination{shard: shard}
	}
	return nodeDestination(v.id)
}

func (f *feeds) countsOf(to destination) filterCounts {
	if !to.isShard() {
		return f.clean
	}
	if f.stored[to.shard] == nil {
		f.stored[to.shard] = make(filterCounts)
	}
	return f.stored[to.shard]
}

// subscribe counts a subscription of a session in a shard of this node, or of a clean one. The
// first one to a filter is sent to all other nodes. That is left out for a shard that this node
// does not own yet, whose feed will have the filter.
func (f *feeds) subscribe(filter string, to destination) {
	// For a shared subscription, the next tick tells the others where members are connected.
	f.noteGroupChange(filter)
	counts := f.countsOf(to)
	counts[filter]++
	if counts[filter] == 1 && f.view.nodeOf(to) == f.view.id {
		frame := filterFrame(frameSubscribed, to.isShard(), to.shard, filter)
		// The SUBACK waits for a barrier that follows this frame. So the frame may wait some
		// milliseconds, to travel with that.
		f.view.broadcastBeforeRound(frame)
		// The broker matches its own sessions itself. Only a shared subscription gets a route here,
		// because one member is chosen among those of all nodes.
		f.routes.addOwn(filter, to)
	}
}

// unsubscribe counts one subscription less to a filter. After the last one it tells the other nodes
// to remove their route, unless the shard has another owner by now.
func (f *feeds) unsubscribe(filter string, to destination) {
	// For a shared subscription, the next tick tells the others where members are connected.
	f.noteGroupChange(filter)
	switch counts := f.countsOf(to); counts[filter] {
	case 0: // The counts were dropped when the shard was lost.
	case 1:
		delete(counts, filter)
		if f.view.nodeOf(to) == f.view.id {
			f.view.broadcast(filterFrame(frameUnsubscribed, to.isShard(), to.shard, filter))
			// This removes the route that a shared subscription has at this node.
			f.routes.removeOwn(filter, to)
		}
	default:
		counts[filter]--
	}
}

// linkUp begins to send the feeds of all shards of this node to another one.
func (f *feeds) linkUp(to uint64) {
	f.links[to] = &feedLink{
		to: to, unsent: store.AllShards, confirmations: newConfirmations(f.view),
	}
	f.flush(f.links[to])
}

func (f *feeds) linkDown(to uint64) { delete(f.links, to) }

func (f *feeds) gainShard(shard byte) {
	f.partitioned[shard] = f.partitionOf(shard)
	f.sendToAll(shard)
}

func (f *feeds) loseShard(shard byte) {
	f.stored[shard] = nil
	for _, l := range f.links {
		l.confirmations.reset(shard)
	}
}

// sendToAll sends the feed of a shard to all other nodes.
func (f *feeds) sendToAll(shard byte) {
	for to := range f.links {
		f.sendTo(to, shard)
	}
}

func (f *feeds) sendTo(to uint64, shard byte) {
	if l := f.links[to]; l != nil {
		l.unsent.Add(shard)
		f.flush(l)
	}
}

// flush sends a node the feeds that it lacks, each with all filters and retained messages of one
// shard of this node. After feedWindow bytes it sends a barrier, and leaves the other feeds until
// that is acknowledged, so that they do not fill the link.
func (f *feeds) flush(l *feedLink) {
	for shard := range l.unsent.All {
		if !f.view.owns(shard) {
			l.unsent.Remove(shard)
			continue
		}
		// The window is full. The loop goes on only to drop the shards that are not here.
		if l.awaitedBarrier != 0 {
			continue
		}
		l.unsent.Remove(shard)
		frame := f.shardFrame(shard)
		f.view.send(l.to, frame)
		// A barrier follows the first feed of a shard that has come here. Until the node
		// acknowledges it, the shard's sessions do not get its messages at QoS 0, which went to the
		// former owner.
		l.confirmations.request(f.view, l.to, shard)
		l.inflightBytes += len(frame)
		if l.inflightBytes >= feedWindow() {
			l.awaitedBarrier, l.inflightBytes = f.view.lastBarrier.Add(1), 0
			f.view.send(l.to, numberFrame(frameBarrier, l.awaitedBarrier))
		}
	}
}

// learnBarrierAck handles the acknowledgement of a barrier that has followed feeds. Either it
// confirms that the node knows a shard to be here, or it opens the window for the next feeds.
func (f *feeds) learnBarrierAck(from, number uint64) {
	l := f.links[from]
	if l == nil {
		return
	}
	l.confirmations.learnBarrierAck(number)
	if l.awaitedBarrier == number {
		l.awaitedBarrier = 0
		f.flush(l)
	}
}

// hasSentAll reports whether no feed waits for the window of a link.
func (f *feeds) hasSentAll(to uint64) bool {
	l := f.links[to]
	return l == nil || l.unsent.Empty()
}

// learnRetainedOf gives the broker the retained messages of a feed. That happens under the lock of
// the view, or it could follow Gained.
func (f *feeds) learnRetainedOf(feed *shardFeed) {
	f.partitioned[feed.shard] = feed.partitioned
	if f.isPartitioned(feed.shard) {
		f.view.broker.PartitionRetained(feed.shard, feed.partitioned)
	} else {
		f.view.broker.ReplaceRetained(feed.shard, feed.retained)
	}
}

// broadcastRetained sends the other nodes what is retained for a topic now. The caller holds no
// lock.
func (f *feeds) broadcastRetained(topic string) {
	f.locked(func() { f.view.broadcast(f.frameOfRetained(topic)) })
}

// frameOfRetained returns a frame with what is retained for a topic now. That need not be the
// message that has just arrived, which may be a retry that the store has left out.
func (f *feeds) frameOfRetained(topic string) []byte {
	// A partitioned shard has so many retained messages that only its owner keeps them. So the
	// frame has just a hash of the topic.
	if f.isPartitioned(store.ShardOf(topic)) {
		return digestFrame(topic)
	}
	m := f.view.broker.Retained().Local().Get(topic)
	if m == nil {
		m = &store.Message{Topic: topic} // An empty payload clears the topic.
	}
	return retainedFrame(m)
}
