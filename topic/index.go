package topic

import (
	"bytes"
	"hash/maphash"
	"sync"
	"sync/atomic"
)

// An Index stores the subscriptions of all clients. It finds the subscriptions for a
// topic name. Use NewIndex to create one.
//
// Most filters have no wildcards. They are in hash maps, which are spread over shards
// with one lock each. A topic name costs one look-up there. Filters with wildcards are in
// one trie with a striped lock. Match does not take it while the trie is empty, or if it
// knows from the name before that the trie has nothing: see miss.
// The index holds a lock only for a look-up or a change, never while it calls a callback.
type Index[K comparable] struct {
	seed    maphash.Seed
	exact   [shards]shard[K]
	n       atomic.Int64  // subscriptions
	nWild   atomic.Int64  // the subscriptions that are in wild
	adds    atomic.Uint64 // how many subscriptions were ever added to wild
	readers atomic.Uint32 // numbers the Matches, which take turns in wildMu
	wildMu  stripes
	wild    trie[K] // guarded by wildMu
}

const shards = 64

type shard[K comparable] struct {
	mu      sync.RWMutex
	filters table[string, entry[K]]
	_       [24]byte // gives each shard a cache line of its own
}

// Matches is the result of Match. The caller can reuse it for the next call. A client that
// subscribed to several matching filters is in it once for each filter.
type Matches[K comparable] struct {
	Subs   []Subscription[K]
	Groups []*Group[K] // the caller sends the message to one member of each group; see Group.Pick
	// Filters is the number of different filters that Subs come from. In the subscriptions of one
	// filter each Key is there once.
	Filters int
	// Marks, if the caller sets it, records the filters that match.
	Marks *Marks

	stack  []frame[K]
	miss   miss[K]
	reader uint32 // see Index.readers; 0: it has no number yet
}

// miss describes names that no filter with wildcards matches. Messages that follow each other
// often have similar names, so the filters about other topics cost them next to nothing.
type miss[K comparable] struct {
	in     *Index[K]
	adds   uint64 // of the index; after the next one the miss may be wrong
	prefix []byte // of these names
	whole  bool   // the prefix is the only such name
}

// maxMiss is the length of the longest prefix that a miss keeps.
const maxMiss = 256

func (m *miss[K]) covers(ix *Index[K], name []byte) bool {
	return m.in == ix && m.adds == ix.adds.Load() && bytes.HasPrefix(name, m.prefix) &&
		(!m.whole || len(name) == len(m.prefix))
}

// Reset empties m. It keeps the memory of m for the next call, but no subscription and no group.
func (m *Matches[K]) Reset() {
	clear(m.Subs)
	clear(m.Groups)
	m.Subs, m.Groups, m.Filters = m.Subs[:0], m.Groups[:0], 0
	if cap(m.stack) > maxScratch {
		m.stack = nil
	}
}

// NewIndex returns an empty index.
func NewIndex[K comparable]() *Index[K] {
	return &Index[K]{seed: maphash.MakeSeed(), wildMu: newStripes()}
}

// Subscribe adds a subscription and reports whether it is new. It replaces a subscription
// with the same key on the same filter [MQTT-3.8.4-3]. A filter of the form
// "$share/group/rest" makes the key a member of that group. This does not change the key's
// own subscription to rest. The index keeps the filter without a copy.
func (ix *Index[K]) Subscribe(filter string, s Subscription[K]) (added bool) {
	to := splitTarget(filter)
	if hasWildcard(to.rest) {
		ix.wildMu.Lock()
		if added = ix.wild.add(to, s); added {
			ix.nWild.Add(1)
			ix.adds.Add(1)
		}
		ix.wildMu.Unlock()
	} else {
		sh := &ix.exact[maphash.String(ix.seed, to.rest)%shards]
		sh.mu.Lock()
		added = sh.add(to, s)
		sh.mu.Unlock()
	}
	if added {
		ix.n.Add(1)
	}
	return added
}

// Unsubscribe removes a subscription and reports whether it existed.
func (ix *Index[K]) Unsubscribe(filter string, key K) (removed bool) {
	to := splitTarget(filter)
	if hasWildcard(to.rest) {
		ix.wildMu.Lock()
		if removed = ix.wild.remove(to, key); removed {
			ix.nWild.Add(-1)
		}
		ix.wildMu.Unlock()
	} else {
		sh := &ix.exact[maphash.String(ix.seed, to.rest)%shards]
		sh.mu.Lock()
		removed = sh.remove(to, key)
		sh.mu.Unlock()
	}
	if removed {
		ix.n.Add(-1)
	}
	return removed
}

// Get returns the subscription of a key to a filter, if there is one.
func (ix *Index[K]) Get(filter string, key K) (s Subscription[K], ok bool) {
	ix.look(filter, func(to target, e *entry[K]) { s, ok = e.get(to, key) })
	return s, ok
}

// Group returns the group of a shared subscription, or nil if it has no member.
func (ix *Index[K]) Group(shared string) (g *Group[K]) {
	ix.look(shared, func(to target, e *entry[K]) {
		if to.shared {
			g = e.group(to)
		}
	})
	return g
}

// Subscribers returns the subscriptions to a filter, exactly as the clients have subscribed to it.
// The members of a group begin with the one that is next.
func (ix *Index[K]) Subscribers(filter string) (all []Subscription[K]) {
	ix.look(filter, func(to target, e *entry[K]) { all = e.subscribers(to) })
	return all
}

// look calls fn with the entry of a filter, if there is one, while it holds the lock.
func (ix *Index[K]) look(filter string, fn func(to target, e *entry[K])) {
	to := splitTarget(filter)
	if hasWildcard(to.rest) {
		ix.wildMu[0].RLock()
		defer ix.wildMu[0].RUnlock()
		if e := ix.wild.find(to.rest); e != nil {
			fn(to, e)
		}
		return
	}
	sh := &ix.exact[maphash.String(ix.seed, to.rest)%shards]
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	if e, found := sh.filters.m[to.rest]; found {
		fn(to, &e)
	}
}

// Match appends the subscriptions and the groups of all filters that match name to
// m, in no particular order. It allocates only if m must grow. It does not keep name.
func (ix *Index[K]) Match(name []byte, m *Matches[K]) {
	sh := &ix.exact[maphash.Bytes(ix.seed, name)%shards]
	sh.mu.RLock()
	if e, ok := sh.filters.m[string(name)]; ok {
		e.appendTo(m)
	}
	sh.mu.RUnlock()
	if ix.nWild.Load() == 0 || m.miss.covers(ix, name) {
		return
	}
	found := len(m.Subs) + len(m.Groups)
	if m.reader == 0 {
		m.reader = ix.readers.Add(1)
	}
	mu := &ix.wildMu[m.reader%uint32(len(ix.wildMu))]
	mu.RLock()
	read := ix.wild.match(name, m)
	if found == len(m.Subs)+len(m.Groups) && read <= maxMiss {
		m.miss.in, m.miss.adds, m.miss.whole = ix, ix.adds.Load(), read > len(name)
		m.miss.prefix = append(m.miss.prefix[:0], name[:min(read, len(name))]...)
	}
	mu.RUnlock()
}

// Len returns the number of subscriptions. Each member of a group counts as one.
func (ix *Index[K]) Len() int { return int(ix.n.Load()) }

func (sh *shard[K]) add(to target, s Subscription[K]) bool {
	e, ok := sh.filters.m[to.rest]
	if !ok {
		sh.filters.set(to.rest, newEntry(to, s))
		return true
	}
	added := e.add(to, s)
	sh.filters.m[to.rest] = e
	return added
}

func (sh *shard[K]) remove(to target, key K) bool {
	e, ok := sh.filters.m[to.rest]
	if !ok {
		return false
	}
	removed, empty := e.remove(to, key)
	if empty {
		sh.filters.remove(to.rest)
	} else {
		sh.filters.m[to.rest] = e
	}
	return removed
}
