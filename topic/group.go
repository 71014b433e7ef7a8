package topic

import (
	"cmp"
	"slices"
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
}

// A member is one element of the ring. The ring has the order in which the members joined.
type member[K comparable] struct {
	sub        Subscription[K]
	prev, next *member[K]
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

func (g *Group[K]) find(key K) *member[K] {
	if g.by.m != nil {
		return g.by.m[key]
	}
	m := g.ring
	for range g.n {
		if m.sub.Key == key {
			return m
		}
		m = m.next
	}
	return nil
}

// get returns the subscription of a member.
func (g *Group[K]) get(key K) (s Subscription[K], ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m := g.find(key); m != nil {
		return m.sub, true
	}
	return s, false
}

// join adds a member and reports whether it is new. If not, it replaces the old member, in its
// place.
func (g *Group[K]) join(s Subscription[K]) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := &member[K]{sub: s}
	if old := g.find(s.Key); old != nil {
		// A Pick may be reading old.sub without the lock, so the sub of a member never changes.
		g.replace(old, m)
		return false
	}
	if g.ring == nil {
		m.prev, m.next = m, m
		g.ring = m
	} else { // the turn of the newest member comes last
		m.prev, m.next = g.ring.prev, g.ring
		m.prev.next, m.next.prev = m, m
	}
	g.n++
	switch {
	case g.by.m != nil:
		g.by.set(s.Key, m)
	case g.n > indexFrom:
		for x, left := m, g.n; left > 0; x, left = x.next, left-1 {
			g.by.set(x.sub.Key, x)
		}
	}
	return true
}

// replace puts m in the place of old.
func (g *Group[K]) replace(old, m *member[K]) {
	if old.next == old {
		m.prev, m.next = m, m
	} else {
		m.prev, m.next = old.prev, old.next
		m.prev.next, m.next.prev = m, m
	}
	if g.ring == old {
		g.ring = m
	}
	if g.by.m != nil {
		g.by.set(m.sub.Key, m)
	}
	old.prev, old.next = nil, nil
}

func (g *Group[K]) leave(key K) (removed, empty bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.find(key)
	if m == nil {
		return false, g.n == 0
	}
	m.prev.next, m.next.prev = m.next, m.prev
	if g.ring == m {
		g.ring = m.next
	}
	m.prev, m.next = nil, nil // tells Pick that m has left
	g.n--
	if g.n == 0 {
		g.ring = nil
	}
	if g.by.m != nil {
		g.by.remove(key)
		if g.n <= indexFrom/2 {
			g.by = table[K, *member[K]]{}
		}
	}
	return true, g.n == 0
}

// Members returns a copy of the members. It begins with the member that is next.
func (g *Group[K]) Members() []Subscription[K] {
	g.mu.Lock()
	defer g.mu.Unlock()
	list := make([]Subscription[K], 0, g.n)
	for m := g.ring; len(list) < g.n; m = m.next {
		list = append(list, m.sub)
	}
	return list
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
	slices.SortFunc(rest, func(a, b Subscription[K]) int {
		return cmp.Compare(rank(b.Key), rank(a.Key))
	})
	for _, s := range rest {
		if s.Key != first.Key && rank(s.Key) != 0 && ok(s) {
			return s, true
		}
	}
	return Subscription[K]{}, false
}
