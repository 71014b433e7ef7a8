// Package pipe has a queue between goroutines.
package pipe

import "sync"

// Pipe is a queue without a limit, so Put never waits. Call Init first.
type Pipe[T any] struct {
	mu       sync.Mutex
	more     sync.Cond
	items    []T
	deferred int // This many of the items are no reason for Take to return.
	closed   bool
}

// Init makes the pipe ready for use.
func (p *Pipe[T]) Init() { p.more.L = &p.mu }

// Put appends an item. It returns false if the pipe is closed.
func (p *Pipe[T]) Put(v T) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.items = append(p.items, v)
	if len(p.items) == p.deferred+1 {
		p.more.Signal()
	}
	return true
}

// Defer appends an item that Take returns only together with one of Put, or after Close. It does
// nothing and returns false if the pipe is closed, or already has limit such items. It must not be
// used together with One.
func (p *Pipe[T]) Defer(v T, limit int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.deferred >= limit {
		return false
	}
	p.items = append(p.items, v)
	p.deferred++
	return true
}

// HasDeferred reports whether the pipe has items of Defer.
func (p *Pipe[T]) HasDeferred() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.deferred > 0
}

// Take waits until there are items and returns all of them. The pipe then uses the memory of buf
// for new items. Take returns nothing if the pipe is closed and empty.
func (p *Pipe[T]) Take(buf []T) []T {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.items) == p.deferred && !p.closed {
		p.more.Wait()
	}
	items := p.items
	clear(buf)
	p.items, p.deferred = buf[:0], 0
	return items
}

// One waits for one item and returns it. ok is false if the pipe is closed and empty.
func (p *Pipe[T]) One() (v T, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.items) == 0 && !p.closed {
		p.more.Wait()
	}
	if len(p.items) == 0 {
		return v, false
	}
	v = p.items[0]
	p.items = p.items[1:]
	if len(p.items) > 0 {
		p.more.Signal()
	}
	return v, true
}

// Close ends the pipe. What is in it can still be taken.
func (p *Pipe[T]) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.more.Broadcast()
}
