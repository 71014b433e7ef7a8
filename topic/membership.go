package topic

// membership is a Group with the methods that find, add and remove members. They are apart from
// Group so that only the index compiles them, and not each package that can reach a Group.
type membership[K comparable] Group[K]

func membershipOf[K comparable](g *Group[K]) *membership[K] { return (*membership[K])(g) }

func (g *membership[K]) find(key K) *member[K] {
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
func (g *membership[K]) get(key K) (s Subscription[K], ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m := g.find(key); m != nil {
		return m.sub, true
	}
	return s, false
}

// join adds a member and reports whether it is new. If not, it replaces the old member, in its
// place.
func (g *membership[K]) join(s Subscription[K]) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := &member[K]{sub: s}
	if old := g.find(s.Key); old != nil {
		// A Pick may be reading old.sub without the lock, so the sub of a member never changes.
		g.replace(old, m)
		return false
	}
	m.inPresent = g.present.PushBack(m)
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
func (g *membership[K]) replace(old, m *member[K]) {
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
	if old.inPresent == nil {
		m.inPresent = g.present.PushBack(m)
		return
	}
	m.inPresent = g.present.InsertAfter(m, old.inPresent)
	g.markAbsent(old)
}

// markAbsent takes a member out of the list of those that are present.
func (g *membership[K]) markAbsent(m *member[K]) {
	if m.inPresent != nil {
		g.present.Remove(m.inPresent)
		m.inPresent = nil
	}
}

func (g *membership[K]) leave(key K) (removed, empty bool) {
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
	g.markAbsent(m)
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
