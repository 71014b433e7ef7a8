package topic

import "sync"

func (ix *shardedIndex[K]) Walk(fn func(filter string, s Subscription[K]) bool) {
	type visit struct {
		filter string
		sub    Subscription[K]
	}
	walk(ix, func(found []visit, filter string, e *entry[K]) []visit {
		if e.many == nil {
			return append(found, visit{filter, e.one()})
		}
		for _, s := range e.many.subs {
			found = append(found, visit{filter, s})
		}
		for _, g := range e.many.groups {
			for _, s := range g.Members() {
				found = append(found, visit{g.shared, s})
			}
		}
		return found
	}, func(v visit) bool { return fn(v.filter, v.sub) })
}

func (ix *shardedIndex[K]) Filters(fn func(filter string, subscriptions int) bool) {
	type count struct {
		filter string
		n      int
	}
	walk(ix, func(found []count, filter string, e *entry[K]) []count {
		if e.many == nil {
			return append(found, count{filter, 1})
		}
		if n := len(e.many.subs); n > 0 {
			found = append(found, count{filter, n})
		}
		for _, g := range e.many.groups {
			found = append(found, count{g.shared, g.Len()})
		}
		return found
	}, func(c count) bool { return fn(c.filter, c.n) })
}

// walkSteps is how many filters or levels a walk looks at before others may change the index.
const walkSteps = 256

// walk calls collect for each entry, with a lock held. It calls fn with what collect has appended,
// without a lock, until fn returns false.
func walk[K comparable, V any](
	ix *shardedIndex[K], collect func(found []V, filter string, e *entry[K]) []V, fn func(V) bool,
) {
	var found []V
	steps, ended := 0, false
	emit := func() {
		for i := 0; i < len(found) && !ended; i++ {
			ended = !fn(found[i])
		}
		clear(found)
		found = found[:0]
	}
	look := func(filter string, e *entry[K]) { found = collect(found, filter, e) }
	// pause lets others change the index from time to time. Go allows that a map changes between
	// two steps of a loop over it.
	pause := func(mu *sync.RWMutex) bool {
		if steps++; steps%walkSteps == 0 {
			mu.RUnlock()
			defer mu.RLock()
			emit()
		}
		return !ended
	}
	for i := range ix.exact {
		sh := &ix.exact[i]
		sh.walk(look, func() bool { return pause(&sh.mu) })
		if emit(); ended {
			return
		}
	}
	ix.walkWild(look, func() bool { return pause(&ix.wildMu[0].RWMutex) })
	emit()
}

// walk calls fn for each entry, and pause after that, until pause returns false.
func (sh *shard[K]) walk(fn func(filter string, e *entry[K]), pause func() bool) {
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	for filter, e := range sh.filters.m {
		fn(filter, &e)
		if !pause() {
			return
		}
	}
}

func (ix *shardedIndex[K]) walkWild(fn func(filter string, e *entry[K]), pause func() bool) {
	ix.wildMu[0].RLock()
	defer ix.wildMu[0].RUnlock()
	ix.wild.walk(fn, pause)
}
