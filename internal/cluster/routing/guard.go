package routing

import "sync"

// A guard is the lock of one part of a Node. Unless its comment says otherwise, a method of a part
// must be called within locked or nested of that part, or within coordinator.locked.
type guard struct {
	view     *view
	mu       sync.Mutex
	deferred []func()
}

// locked calls fn with the lock of the part and the read lock of the view. The caller holds no
// lock.
func (g *guard) locked(fn func()) {
	g.view.mu.RLock()
	g.mu.Lock()
	fn()
	deferred := g.takeDeferred()
	g.mu.Unlock()
	g.view.mu.RUnlock()
	for _, call := range deferred {
		call()
	}
}

// nested calls fn with the lock of the part. The caller holds the lock of the view, and at most the
// locks of parts that come earlier in the lock order. fn must not call afterUnlock.
func (g *guard) nested(fn func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	fn()
}

// afterUnlock makes the current step call fn when it has released all locks.
func (g *guard) afterUnlock(fn func()) { g.deferred = append(g.deferred, fn) }

func (g *guard) takeDeferred() []func() {
	deferred := g.deferred
	g.deferred = nil
	return deferred
}
