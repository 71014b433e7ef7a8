package topic

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
)

// shardedIndex implements Index, which documents its exported methods.
//
// Most filters have no wildcards. They are in hash maps, which are spread over shards
// with one lock each. A topic name costs one look-up there. Filters with wildcards are in
// one trie with a striped lock. Match does not take it while the trie is empty, or if it
// knows from the name before that the trie has nothing: see miss.
// The index holds a lock only for a look-up or a change, never while it calls a callback.
type shardedIndex[K comparable] struct {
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

func (ix *shardedIndex[K]) Subscribe(filter string, s Subscription[K]) (added bool) {
	to := splitTarget(filter)
	if hasWildcard(to.rest) {
		ix.wildMu.Lock()
		added = ix.wild.add(to, s)
		if added {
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

func (ix *shardedIndex[K]) Unsubscribe(filter string, key K) (removed bool) {
	to := splitTarget(filter)
	if hasWildcard(to.rest) {
		ix.wildMu.Lock()
		removed = ix.wild.remove(to, key)
		if removed {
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

func (ix *shardedIndex[K]) Get(filter string, key K) (s Subscription[K], ok bool) {
	ix.look(filter, func(to target, e *entry[K]) { s, ok = e.get(to, key) })
	return s, ok
}

func (ix *shardedIndex[K]) Group(shared string) (g *Group[K]) {
	ix.look(shared, func(to target, e *entry[K]) {
		if to.shared {
			g = e.group(to)
		}
	})
	return g
}

func (ix *shardedIndex[K]) Subscribers(filter string) (all []Subscription[K]) {
	ix.look(filter, func(to target, e *entry[K]) { all = e.subscribers(to) })
	return all
}

// look calls fn with the entry of a filter, if there is one, while it holds the lock.
func (ix *shardedIndex[K]) look(filter string, fn func(to target, e *entry[K])) {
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

func (ix *shardedIndex[K]) Match(name []byte, m *Matches[K]) {
	sh := &ix.exact[maphash.Bytes(ix.seed, name)%shards]
	sh.mu.RLock()
	if e, ok := sh.filters.m[string(name)]; ok {
		e.appendTo(m)
	}
	sh.mu.RUnlock()
	if ix.nWild.Load() == 0 || m.miss.covers(&ix.adds, name) {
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
		m.miss.in, m.miss.adds, m.miss.whole = &ix.adds, ix.adds.Load(), read > len(name)
		m.miss.prefix = append(m.miss.prefix[:0], name[:min(read, len(name))]...)
	}
	mu.RUnlock()
}

func (ix *shardedIndex[K]) Len() int { return int(ix.n.Load()) }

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
