package topic

import (
	"cmp"
	"container/list"
	"sort"
	"sync"
)

// A Group is one shared subscription: the members with the same share name and the same
// filter [MQTT 5.0, 4.8.2]. It stays usable after its last member has left; Pick then
// finds no member.
type Group[K comparable] struct {
	name   string
	filter string
	shared string // "$share/" name "/" filter

	mu   sync.Mutex
	ring *member[K] // the member that is next; nil when the group is empty
	n    int
	by   table[K, *member[K]] // empty while the group has at most indexFrom members
	// present has the members that PickPresent has not found absent, in the order of their turns.
	present list.List
}

// A member is one element of the ring. The ring has the order in which the members joined.
type member[K comparable] struct {
	sub        Subscription[K]
	prev, next *member[K]
	inPresent  *list.Element // It is nil while the member is absent.
}

// Name returns the share name.
func (g *Group[K]) Name() string { return g.name }

// Filter returns the topic filter, without "$share/" and the share name.
func (g *Group[K]) Filter() string { return g.filter }

// Shared returns the whole shared subscription: "$share/", the share name, "/" and the filter.
func (g *Group[K]) Shared() string { return g.shared }

// Len returns the number of members.
func (g *Group[K]) Len() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.n
}

// Pick chooses the member that receives the next message. The members take strict turns:
// Pick returns the first member for which ok returns true. It calls ok at most once for
// each member, and returns false if ok accepts none.
//
// Pick holds no lock while ok runs, so ok may take long and may use the group and the
// index. If members join or leave at the same time, or other goroutines call Pick, then
// Pick may ask a member out of turn, or not at all.
func (g *Group[K]) Pick(ok func(Subscription[K]) bool) (Subscription[K], bool) {
	g.mu.Lock()
	m, left := g.ring, g.n
	for left > 0 && m != nil {
		// The turn moves on before ok runs, so that another Pick begins with the next member.
		// If another goroutine has moved the turn meanwhile, this Pick does not change it.
		if g.ring == m {
			g.ring = m.next
		}
		g.mu.Unlock()
		if ok(m.sub) {
			return m.sub, true
		}
		g.mu.Lock()
		left--
		if m.next != nil {
			m = m.next
		} else { // m has left the group in the meantime
			m = g.ring
		}
	}
	g.mu.Unlock()
	return Subscription[K]{}, false
}

// PickPresent is like Pick, but leaves out the members for which isPresent returns false. It does
// not look at such a member again until [Group.Return] is called for it, so absent members cost
// nothing. isPresent must not use the group or the index.
func (g *Group[K]) PickPresent(
	isPresent func(Subscription[K]) bool, ok func(Subscription[K]) bool,
) (Subscription[K], bool) {
	g.mu.Lock()
	at := g.present.Front()
	for left := g.present.Len(); left > 0 && at != nil; left-- {
		m, next := at.Value.(*member[K]), at.Next()
		if !isPresent(m.sub) {
			membershipOf(g).markAbsent(m)
			at = cmp.Or(next, g.present.Front())
			continue
		}
		// As in Pick, the turn moves on before ok runs, unless another goroutine has moved it.
		if at == g.present.Front() {
			g.present.MoveToBack(at)
		}
		g.mu.Unlock()
		if ok(m.sub) {
			return m.sub, true
		}
		g.mu.Lock()
		at = g.present.Front()
		if m.inPresent != nil {
			at = cmp.Or(m.inPresent.Next(), at)
		}
	}
	g.mu.Unlock()
	return Subscription[K]{}, false
}

// Return tells PickPresent that a member may be present again.
func (g *Group[K]) Return(key K) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := membershipOf(g).find(key)
	if m != nil && m.inPresent == nil {
		m.inPresent = g.present.PushBack(m)
	}
}

// Members returns a copy of the members. It begins with the member that is next.
func (g *Group[K]) Members() []Subscription[K] {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := make([]Subscription[K], 0, g.n)
	for m := g.ring; len(all) < g.n; m = m.next {
		all = append(all, m.sub)
	}
	return all
}

// PickBy is like Pick, but asks the members in descending order of their rank, and leaves out those
// of rank 0. rank must not use the group or the index.
func (g *Group[K]) PickBy(
	rank func(K) uint64, ok func(Subscription[K]) bool,
) (first Subscription[K], found bool) {
	var highest uint64
	g.mu.Lock()
	for m, left := g.ring, g.n; left > 0; m, left = m.next, left-1 {
		if r := rank(m.sub.Key); r > highest {
			first, highest = m.sub, r
		}
	}
	g.mu.Unlock()
	if highest == 0 || ok(first) {
		return first, highest != 0
	}
	rest := g.Members()
	sort.Slice(rest, func(i, j int) bool { return rank(rest[i].Key) > rank(rest[j].Key) })
	for _, s := range rest {
		if s.Key != first.Key && rank(s.Key) != 0 && ok(s) {
			return s, true
		}
	}
	return Subscription[K]{}, false
}
