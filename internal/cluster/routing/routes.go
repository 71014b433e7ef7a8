package routing

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/rendezvous"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A route leads from a filter to a place. Filters with wildcards and shared subscriptions are in
// Node.routes. Of all others a node keeps only a hash: see ADR 96.

// partitionLevel is the level from which on routes are hashed, and retained messages partitioned.
const partitionLevel = 4

// hashPrefix begins the text for a hash in Records. No valid filter continues after it.
const hashPrefix = "#/"

// hashOf returns the hash of a filter, if its route has one.
func (n *Node) hashOf(filter string) (hash uint64, ok bool) {
	if text, ok := strings.CutPrefix(filter, hashPrefix); ok {
		hash, err := strconv.ParseUint(text, 16, 64)
		return hash &^ slotMask, err == nil
	}
	_, _, shared := topic.SplitShare(filter)
	if shared || n.level < partitionLevel || strings.ContainsAny(filter, "+#") {
		return 0, false
	}
	return routeHash(filter), true
}

func (n *Node) addRoute(filter string, to *place) {
	if hash, ok := n.hashOf(filter); ok {
		n.exact.add(hash, to)
		return
	}
	if to.named == nil {
		to.named = make(filters)
	}
	to.named[filter] = 1
	n.route(filter, to, true)
}

func (n *Node) removeRoute(filter string, to *place) {
	if hash, ok := n.hashOf(filter); ok {
		n.exact.remove(hash, to)
		return
	}
	delete(to.named, filter)
	n.route(filter, to, false)
}

// setRoutes replaces the routes to a place.
func (n *Node) setRoutes(to *place, all []string) {
	old := to.named
	to.named = nil
	n.exact.clear(to)
	for _, filter := range all {
		n.addRoute(filter, to)
	}
	for filter := range old {
		if to.named[filter] == 0 {
			n.route(filter, to, false)
		}
	}
}

// routesTo returns the routes to a place, as setRoutes takes them.
func (n *Node) routesTo(to *place) []string {
	all := slices.Sorted(maps.Keys(to.named))
	for _, hash := range n.exact.hashes(to) {
		all = append(all, hashPrefix+strconv.FormatUint(hash, 16))
	}
	return all
}

// eachPlace calls fn for all shards and nodes.
func (n *Node) eachPlace(fn func(*place)) {
	for i := range n.shards {
		fn(&n.shards[i].place)
	}
	for _, v := range n.nodes {
		fn(&v.place)
	}
}

func (n *Node) route(filter string, where *place, there bool) {
	if there {
		n.routes.Subscribe(filter, topic.Subscription[*place]{Key: where})
	} else {
		n.routes.Unsubscribe(filter, where)
	}
}

var matches = sync.Pool{New: func() any { return new(topic.Matches[*place]) }}

// match calls to for the place of each filter that matches a topic, and group for each shared
// subscription.
func (n *Node) match(name []byte, to func(*place), group func(*topic.Group[*place])) {
	found := matches.Get().(*topic.Matches[*place])
	n.routes.Match(name, found)
	for _, s := range found.Subs {
		to(s.Key)
	}
	for at := range n.exact.match(name) {
		to(at)
	}
	for _, g := range found.Groups {
		group(g)
	}
	found.Reset()
	matches.Put(found)
}

// Route implements broker.Cluster.
func (n *Node) Route(name []byte, qos byte, p *broker.Parcel) (groups []*broker.Parcel) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.match(name, func(to *place) { n.add(p, to, qos) }, func(g *topic.Group[*place]) {
		if p := n.member(g, qos); p != nil {
			groups = append(groups, p)
		}
	})
	if qos > 0 {
		fed, stale := n.fed, n.hasStaleRoutes() // clients wait for that, but the program cannot
		if stale {
			fed = store.ShardSet{}
		}
		for i := range p.Shards {
			p.Shards[i] |= ^(fed[i] | n.ownerless[i])
		}
		n.addUnknown(name, p, stale)
	}
	return groups
}

// add adds a place to a Parcel.
func (n *Node) add(p *broker.Parcel, where *place, qos byte) {
	node := where.node
	switch {
	case node == 0 && qos > 0:
		p.Shards.Add(where.shard)
		return
	case node == 0:
		node = n.shards[where.shard].owner
	}
	if node != 0 && !slices.Contains(p.Nodes, node) {
		p.Nodes = append(p.Nodes, node)
	}
}

// Member implements broker.Cluster.
func (n *Node) Member(group string) *broker.Parcel {
	n.mu.Lock()
	defer n.mu.Unlock()
	if g := n.routes.Group(group); g != nil {
		return n.member(g, 1)
	}
	return nil
}

// member chooses the place of the member that gets a message.
func (n *Node) member(g *topic.Group[*place], qos byte) *broker.Parcel {
	s, ok := g.Pick(func(s topic.Subscription[*place]) bool {
		return n.attended(g.Shared(), s.Key)
	})
	if !ok {
		s, ok = g.Pick(func(topic.Subscription[*place]) bool { return true })
	}
	if !ok {
		return nil
	}
	p := &broker.Parcel{Group: g.Shared()}
	n.add(p, s.Key, qos)
	return p
}

// MemberFor is Member with the same place for the same key, on all nodes.
func (n *Node) MemberFor(group string, key uint64, qos byte) *broker.Parcel {
	n.mu.RLock()
	defer n.mu.RUnlock()
	g := n.routes.Group(group)
	if g == nil {
		return nil
	}
	s, ok := g.PickBy(func(at *place) uint64 {
		rank := rendezvous.Rank(key, at.node+uint64(at.shard)) &^ (1 << 63)
		if n.attended(group, at) {
			rank |= 1 << 63
		}
		return rank
	}, func(topic.Subscription[*place]) bool { return true })
	if !ok {
		return nil
	}
	p := &broker.Parcel{Group: group}
	n.add(p, s.Key, qos)
	return p
}
