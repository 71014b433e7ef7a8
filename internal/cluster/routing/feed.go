package routing

import (
	"maps"
	"time"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// Each node tells the others which filters its sessions have, and the retained messages of its
// shards: everything when a link or an ownership begins, and then each change. So a node knows
// where the messages go that it accepts. For a shard that it does not know completely, it sends all
// messages to the owner, who looks. Of many retained messages it tells only the size: partition.go.

// Subscribed implements broker.Cluster.
func (n *Node) Subscribed(filter string, stored bool, shard byte) {
	n.do(func() {
		n.stir(filter)
		if !stored {
			if n.live[filter]++; n.live[filter] == 1 {
				n.tell(filterFrame(frameSubscribed, false, 0, filter))
				n.shared(filter, &n.self().place, true)
			}
			return
		}
		if n.mine[shard] == nil {
			n.mine[shard] = make(filters)
		}
		if n.mine[shard][filter]++; n.mine[shard][filter] == 1 && n.shards[shard].owner == n.id {
			n.tell(filterFrame(frameSubscribed, true, shard, filter))
			n.shared(filter, &n.shards[shard].place, true)
		}
	})
}

// Unsubscribed implements broker.Cluster.
func (n *Node) Unsubscribed(filter string, stored bool, shard byte) {
	n.do(func() {
		n.stir(filter)
		has, where := n.live, &n.self().place
		if stored {
			has, where = n.mine[shard], &n.shards[shard].place
		}
		switch has[filter] {
		case 0: // of a shard that is lost
			return
		case 1:
			delete(has, filter)
		default:
			has[filter]--
			return
		}
		if !stored || n.shards[shard].owner == n.id {
			n.tell(filterFrame(frameUnsubscribed, stored, shard, filter))
			n.shared(filter, where, false)
		}
	})
}

// self returns the view of this node itself.
func (n *Node) self() *nodeView {
	v := n.nodes[n.id]
	if v == nil {
		v = &nodeView{place: place{node: n.id}}
		n.nodes[n.id] = v
	}
	return v
}

// shared puts a filter of this node into the routes, or removes it, if it is of a shared
// subscription. The broker finds its other subscriptions itself. But only one member of all nodes
// gets a message.
func (n *Node) shared(filter string, where *place, there bool) {
	if _, _, shared := topic.SplitShare(filter); shared {
		n.route(filter, where, there)
	}
}

// tell sends a frame to all other nodes.
func (n *Node) tell(frame []byte) {
	for to := range n.links {
		if to != n.id {
			n.o.Mesh.Send(to, frame)
		}
	}
}

// Gained implements broker.Cluster.
func (n *Node) Gained(shard byte, epoch uint64) {
	n.do(func() {
		v := &n.shards[shard]
		if epoch < v.epoch {
			n.noteOutdated(shard)
			return // the loss of the shard follows
		}
		v.owner, v.epoch = n.id, epoch
		n.lift(shard)
		if len(v.place.stream.flights) > 0 {
			n.replace(v, n.mine[shard].list())
			n.sift(shard)
		}
		n.replace(v, nil)
		for filter := range n.mine[shard] {
			n.shared(filter, &v.place, true)
		}
		n.quiet = time.Now().Add(n.o.Grace)
		v.partitioned = n.partitionOf(shard)
		n.feedAll(shard)
		n.restart(&v.place)
		n.repeatClaims(shard, n.id)
		n.checkReady()
	})
}

// feedAll sends the feed of a shard to all other nodes.
func (n *Node) feedAll(shard byte) {
	for to, l := range n.links {
		if to != n.id {
			l.unfed.Add(shard)
			n.feed(l)
		}
	}
}

// feedWindow is how many bytes of feeds may be on their way to a node, and one feed more.
const feedWindow = 4 << 20

// feed sends the feeds that a link lacks, as fast as the other node takes them.
func (n *Node) feed(l *link) {
	l.unfed.All(func(shard byte) bool {
		if l.awaited != 0 {
			return false
		}
		if l.unfed.Remove(shard); n.shards[shard].owner != n.id {
			return true
		}
		frame := n.shardFrame(shard)
		n.o.Mesh.Send(l.to, frame)
		if l.fedBytes += len(frame); l.fedBytes >= feedWindow {
			n.announced++
			l.awaited, l.fedBytes = n.announced, 0
			n.o.Mesh.Send(l.to, numberFrame(frameAsk, l.awaited))
		}
		return true
	})
}

// Lost implements broker.Cluster.
func (n *Node) Lost(shard byte) {
	n.do(func() {
		v := &n.shards[shard]
		maps.DeleteFunc(n.holders, func(key string, _ holder) bool {
			return store.ShardOf(key) == shard
		})
		n.drop(shard)
		n.noteOutdated(shard) // the store may have replaced them for a gain that has failed
		if v.owner == n.id {
			// the next owner has the same sessions, and tells so later
			n.replace(v, n.mine[shard].list())
			v.owner, v.unowned = 0, time.Now()
			n.fed.Remove(shard)
			n.tell(lostFrame(shard, v.epoch))
			n.restart(&v.place)
		}
		for filter := range n.mine[shard] {
			if v.place.named[filter] == 0 { // the next owner has told already that it is gone
				n.shared(filter, &v.place, false)
			}
		}
		n.mine[shard] = nil
	})
}

// replace replaces the filters of a shard in the routes.
func (n *Node) replace(v *shardView, by []string) {
	n.fed.Add(v.place.shard)
	n.setRoutes(&v.place, by)
}

// learnShard takes what the owner of a shard says about it.
func (n *Node) learnShard(from uint64, f *shardFeed) {
	v := &n.shards[f.shard]
	if f.epoch < v.epoch || f.epoch == v.epoch && v.owner != from && v.owner != 0 {
		return // an earlier owner
	}
	v.owner, v.epoch = from, f.epoch
	n.lift(f.shard)
	n.replace(v, f.filters)
	// with the lock, or it could follow Gained
	if v.partitioned = f.partitioned; v.isPartitioned() {
		n.b.PartitionRetained(f.shard, v.partitioned)
	} else {
		n.b.ReplaceRetained(f.shard, f.retained)
	}
	n.sift(f.shard)
	n.restart(&v.place)
	n.repeatClaims(f.shard, from)
	n.checkReady()
}

func (n *Node) learnLost(from uint64, shard byte, epoch uint64) {
	if v := &n.shards[shard]; v.owner == from && v.epoch == epoch {
		// the filters stay, because the next owner has the same sessions
		v.owner, v.unowned = 0, time.Now()
		n.fed.Remove(shard)
		n.restart(&v.place)
	}
}

func (n *Node) learnLive(from uint64, all []string) {
	v := n.nodes[from]
	n.setRoutes(&v.place, all)
	v.fed = true
}

func (n *Node) learnFilter(from uint64, stored bool, shard byte, filter string, there bool) {
	where := &n.nodes[from].place
	if stored {
		v := &n.shards[shard]
		if v.owner != from {
			return
		}
		where = &v.place
	}
	if there {
		n.addRoute(filter, where)
	} else {
		n.removeRoute(filter, where)
	}
}

// checkReady closes n.ready if the node knows all shards, and the other nodes have had the time to
// link with it.
func (n *Node) checkReady() {
	if n.knowsAll() && (len(n.links) >= n.members || time.Now().After(n.quiet)) {
		n.readyOnce.Do(func() { close(n.ready) })
	}
}

// knowsAll reports whether the node knows the subscriptions of all shards.
func (n *Node) knowsAll() bool {
	for i := range n.shards {
		if !n.knows(byte(i)) {
			return false
		}
	}
	return true
}

func (n *Node) knows(shard byte) bool { return n.fed.Has(shard) || n.ownerless.Has(shard) }

// Owner returns the node that owns a shard, as far as this node knows; 0: none.
func (n *Node) Owner(shard byte) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shards[shard].owner
}
