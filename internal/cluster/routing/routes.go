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

// A destination is a shard, for its stored sessions, or a node, for its clean ones. The shape of a
// filter says where it has its wildcards. Of all filters with one shape only one can match a topic,
// so a hash is enough to find it. Records are the last filters of shards without an owner, which
// nodes exchange and store.

// routes maps filters to destinations. Of a filter with a shape it keeps only a hash: see ADR 96
// and 149. All others, and shared subscriptions, are in an index.
//
// Its methods take mu themselves, unless their names end with Locked. They need the lock of the
// view.
type routes struct {
	view *view

	mu     sync.RWMutex
	index  *topic.Index[*routeSet]
	hashed hashedRoutes
	shards [store.Shards]routeSet
	nodes  map[uint64]*routeSet
	// absent has, by node and shared subscription, the shards in which all members are away.
	absent map[uint64]map[string]store.ShardSet
}

// routeSet has the routes to one destination.
type routeSet struct {
	destination
	named  map[string]bool // These filters are in routes.index.
	hashed sortedNumbers   // These keys are in routes.hashed.
	slot   uint64          // This is its slot in routes.hashed, while it has any routes there.
}

func (s *routeSet) isEmpty() bool { return len(s.named) == 0 && s.hashed.isEmpty() }

// hashPrefix begins the text for a key in Records. No valid filter continues after it.
const hashPrefix = "#/"

func newRoutes(v *view) *routes {
	r := &routes{
		view: v, index: topic.NewIndex[*routeSet](), nodes: make(map[uint64]*routeSet),
		absent: make(map[uint64]map[string]store.ShardSet),
	}
	for i := range r.shards {
		r.shards[i].shard = byte(i)
	}
	return r
}

// Route adds to p the shards and nodes whose filters match a topic, and returns a Parcel without a
// message for one member of each matching shared subscription. At QoS 1 and 2 it also adds every
// shard and node whose filters it does not know, so that no subscriber is missed.
func (n *Node) Route(name []byte, qos byte, p *broker.Parcel) (groups []*broker.Parcel) {
	n.view.mu.RLock()
	defer n.view.mu.RUnlock()
	groups = n.routes.route(name, qos, p)
	// At QoS 0 a subscriber may be missed, so the known routes are enough.
	if qos == 0 {
		return groups
	}
	// After a pause no route is trusted. Clients wait until the routes are current, but the program
	// that embeds the broker cannot.
	unknown, stale := n.view.unknownShards(), n.view.hasStaleRoutes()
	if stale {
		unknown = store.AllShards
	}
	// A ShardSet is an array of bits, so this is the union.
	for i := range p.Shards {
		p.Shards[i] |= unknown[i]
	}
	// Add the nodes whose filters of clean sessions are missing or stale.
	known := len(p.Nodes)
	n.gaps.addUnknownNodes(name, p, stale)
	if !unknown.Empty() || len(p.Nodes) > known {
		// Served lists the shared subscriptions that have a Parcel already. Those among the unknown
		// filters get the message once these have come.
		p.Served = servedBy(groups)
	}
	return groups
}

// Member returns a Parcel without a message for the next member of a shared subscription, or nil if
// it has none.
func (n *Node) Member(group string) *broker.Parcel {
	n.view.mu.RLock()
	defer n.view.mu.RUnlock()
	return n.routes.pickMember(group, 1)
}

// MemberFor returns a Parcel without a message for a member of a shared subscription, or nil if it
// has none. All nodes choose the same destination for the same key.
func (n *Node) MemberFor(group string, key uint64, qos byte) *broker.Parcel {
	n.view.mu.RLock()
	defer n.view.mu.RUnlock()
	return n.routes.pickMemberByKey(group, key, qos)
}

func isShared(filter string) bool {
	_, _, shared := topic.SplitShare(filter)
	return shared
}

// hashedKeyOf returns the key under which the route of a filter is kept in place of its text: a
// hash, with the positions of its wildcards (its shape) in the low bits. ok is false for a filter
// that is kept by its text, such as a shared subscription or one with many wildcards.
func hashedKeyOf(filter string) (key uint64, ok bool) {
	// The record of an ownerless shard has such keys in place of the filters.
	if text, ok := strings.CutPrefix(filter, hashPrefix); ok {
		key, err := strconv.ParseUint(text, 16, 64)
		return key, err == nil
	}
	if isShared(filter) {
		return 0, false
	}
	s, ok := shapeOf(filter)
	if !ok {
		return 0, false
	}
	return routeHash(filter) | uint64(s), true
}

func (r *routes) routeSetLocked(to destination) *routeSet {
	if to.isShard() {
		return &r.shards[to.shard]
	}
	if r.nodes[to.node] == nil {
		r.nodes[to.node] = &routeSet{destination: to}
	}
	return r.nodes[to.node]
}

func (r *routes) add(filter string, to destination) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addLocked(filter, r.routeSetLocked(to))
}

func (r *routes) addLocked(filter string, set *routeSet) {
	if key, ok := hashedKeyOf(filter); ok {
		r.hashed.add(key, set)
	} else {
		r.addNamedLocked(filter, set)
	}
}

func (r *routes) addNamedLocked(filter string, set *routeSet) {
	if set.named == nil {
		set.named = make(map[string]bool)
	}
	set.named[filter] = true
	r.index.Subscribe(filter, topic.Subscription[*routeSet]{Key: set})
}

// remove removes the route of a filter to a destination, from the hashes or from the index.
func (r *routes) remove(filter string, to destination) {
	r.mu.Lock()
	defer r.mu.Unlock()
	set := r.routeSetLocked(to)
	if key, ok := hashedKeyOf(filter); ok {
		r.hashed.remove(key, set)
		return
	}
	delete(set.named, filter)
	r.index.Unsubscribe(filter, set)
}

// learnFilter adds or removes a filter that another node has sent, unless it is for a shard that
// the sender does not own.
func (r *routes) learnFilter(from uint64, to destination, filter string, subscribed bool) {
	switch {
	case r.view.nodeOf(to) != from:
	case subscribed:
		r.add(filter, to)
	default:
		r.remove(filter, to)
	}
}

// addOwn adds a filter of this node if it is of a shared subscription, because only one member on
// all nodes gets a message. The broker finds its other subscriptions itself.
func (r *routes) addOwn(filter string, to destination) {
	if !isShared(filter) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index.Subscribe(filter, topic.Subscription[*routeSet]{Key: r.routeSetLocked(to)})
}

// removeOwn undoes addOwn, unless add or replace has put the same route there since.
func (r *routes) removeOwn(filter string, to destination) {
	if !isShared(filter) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if set := r.routeSetLocked(to); !set.named[filter] {
		r.index.Unsubscribe(filter, set)
	}
}

// preparedFilters are filters in the form that routes keeps. For a large shard, that takes most of
// the time of a feed, and it needs no lock.
type preparedFilters struct {
	named []string
	keys  []uint64 // They are sorted.
}

// prepareFilters splits filters into the sorted keys of those that are hashed, and the others,
// which are kept by their text.
func prepareFilters(all []string) *preparedFilters {
	p := &preparedFilters{keys: make([]uint64, 0, len(all))}
	for _, filter := range all {
		if key, ok := hashedKeyOf(filter); ok {
			p.keys = append(p.keys, key)
		} else {
			p.named = append(p.named, filter)
		}
	}
	slices.Sort(p.keys)
	return p
}

// replace replaces the routes to a destination.
func (r *routes) replace(to destination, filters []string) {
	r.replacePrepared(to, prepareFilters(filters))
}

func (r *routes) replacePrepared(to destination, filters *preparedFilters) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replaceLocked(r.routeSetLocked(to), filters)
}

// replaceLocked replaces all routes to one destination, both the hashed ones and those in the
// index. It removes only those that are not among the new filters.
func (r *routes) replaceLocked(set *routeSet, filters *preparedFilters) {
	r.hashed.replace(filters.keys, set)
	// Subscribing again is harmless, so the filters that stay never leave the index.
	old := set.named
	set.named = nil
	for _, filter := range filters.named {
		r.addNamedLocked(filter, set)
	}
	for filter := range old {
		if !set.named[filter] {
			r.index.Unsubscribe(filter, set)
		}
	}
}

func (r *routes) removeNode(node uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replaceLocked(r.routeSetLocked(nodeDestination(node)), new(preparedFilters))
	delete(r.nodes, node)
	delete(r.absent, node)
}

// merge adds filters to the routes to a shard, unless they are there.
func (r *routes) merge(shard byte, filters []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	set := &r.shards[shard]
	for _, filter := range filters {
		key, hashed := hashedKeyOf(filter)
		if !set.named[filter] && (!hashed || !set.hashed.has(key)) {
			r.addLocked(filter, set)
		}
	}
}

// recordsOf returns the filters that lead to each of some shards. A filter of which only the hash
// is kept appears as hashPrefix and that hash, which replace and merge accept.
func (r *routes) recordsOf(shards store.ShardSet) Records {
	r.mu.RLock()
	defer r.mu.RUnlock()
	all := make(Records)
	for shard := range shards.All {
		filters := slices.Sorted(maps.Keys(r.shards[shard].named))
		for _, key := range r.shards[shard].hashed.list() {
			filters = append(filters, hashPrefix+strconv.FormatUint(key, 16))
		}
		all[shard] = filters
	}
	return all
}

var matches = sync.Pool{New: func() any { return new(topic.Matches[*routeSet]) }}

// matchLocked calls found for the destination of each filter that matches a topic, and group for
// each shared subscription that does.
func (r *routes) matchLocked(
	name []byte, found func(destination), group func(*topic.Group[*routeSet]),
) {
	m := matches.Get().(*topic.Matches[*routeSet])
	r.index.Match(name, m)
	for _, s := range m.Subs {
		found(s.Key.destination)
	}
	r.hashed.match(name, found)
	for _, g := range m.Groups {
		group(g)
	}
	m.Reset()
	matches.Put(m)
}

// route adds the destinations of a topic to p, and returns a Parcel for each shared subscription.
func (r *routes) route(name []byte, qos byte, p *broker.Parcel) (groups []*broker.Parcel) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	r.matchLocked(name, func(to destination) { r.view.addDestination(p, to, qos) },
		func(g *topic.Group[*routeSet]) {
			if p := r.pickMemberLocked(g, qos); p != nil {
				groups = append(groups, p)
			}
		})
	return groups
}

// hasMatchingFilter reports whether a topic matches a filter of a destination. Shared subscriptions
// do not count.
func (r *routes) hasMatchingFilter(to destination, name string) (found bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if to.isShard() && r.shards[to.shard].isEmpty() {
		return false
	}
	r.matchLocked([]byte(name),
		func(matched destination) { found = found || matched == to },
		func(*topic.Group[*routeSet]) {})
	return found
}

// hasSharedFilter reports whether add or replace has given a shard a shared subscription.
func (r *routes) hasSharedFilter(shard byte) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for filter := range r.shards[shard].named {
		if isShared(filter) {
			return true
		}
	}
	return false
}

// addDestination adds a destination to a Parcel. At QoS 0, the owner of a shard stands for the
// shard.
func (v *view) addDestination(p *broker.Parcel, to destination, qos byte) {
	if to.isShard() && qos > 0 {
		p.Shards.Add(to.shard)
		return
	}
	if node := v.nodeOf(to); node != 0 && !slices.Contains(p.Nodes, node) {
		p.Nodes = append(p.Nodes, node)
	}
}

// pickMember returns a Parcel for the next member of a shared subscription, or nil if it has none.
func (r *routes) pickMember(group string, qos byte) *broker.Parcel {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if g := r.index.Group(group); g != nil {
		return r.pickMemberLocked(g, qos)
	}
	return nil
}

func anyMember(topic.Subscription[*routeSet]) bool { return true }

// pickMemberLocked chooses the next destination among the members of a shared subscription, and
// returns a Parcel without a message for it, or nil if there is none. It prefers destinations at
// which a member is connected.
func (r *routes) pickMemberLocked(g *topic.Group[*routeSet], qos byte) *broker.Parcel {
	// Pick gives the destinations strict turns, and skips those that the function rejects.
	s, ok := g.Pick(func(s topic.Subscription[*routeSet]) bool {
		return r.hasConnectedMemberLocked(g.Shared(), s.Key.destination)
	})
	if !ok {
		s, ok = g.Pick(anyMember)
	}
	if !ok {
		return nil
	}
	p := &broker.Parcel{Group: g.Shared()}
	r.view.addDestination(p, s.Key.destination, qos)
	return p
}

// pickMemberByKey returns a Parcel without a message for a member of a shared subscription, or nil
// if it has none. Rendezvous hashing gives the same key the same destination on all nodes. The top
// bit of the rank prefers destinations at which a member is connected.
func (r *routes) pickMemberByKey(group string, key uint64, qos byte) *broker.Parcel {
	r.mu.RLock()
	defer r.mu.RUnlock()
	g := r.index.Group(group)
	if g == nil {
		return nil
	}
	// PickBy takes the destination with the highest rank.
	s, ok := g.PickBy(func(set *routeSet) uint64 {
		// A destination has either a node or a shard, so the sum identifies it.
		rank := rendezvous.Rank(key, set.node+uint64(set.shard)) &^ (1 << 63)
		if r.hasConnectedMemberLocked(group, set.destination) {
			rank |= 1 << 63
		}
		return rank
	}, anyMember)
	if !ok {
		return nil
	}
	p := &broker.Parcel{Group: group}
	r.view.addDestination(p, s.Key.destination, qos)
	return p
}
