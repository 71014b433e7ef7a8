// Package membudget counts the memory that a broker may still use for messages. The program
// measures the heap and sets the budget from time to time, and the broker subtracts what it adds in
// between.
package membudget

import (
	"math"
	"sync/atomic"
	"time"
)

const (
	unlimited = math.MaxInt64
	// refillTimeout is how long AwaitRefill waits for the next call of Set.
	refillTimeout = time.Second
)

// A Budget may be used by any goroutine, and takes no lock. Call Set before anything else.
type Budget struct {
	left    atomic.Int64 // bytes
	largest atomic.Int64 // It is 0 without a limit.
	// refilled is closed by the next Set. It is nil if the last one gave nothing, or no limit.
	refilled atomic.Pointer[chan struct{}]
	isShort  atomic.Bool
}

// Set replaces the bytes that are left. A negative number means that there is no limit.
func (b *Budget) Set(bytes int64) {
	if bytes < 0 {
		bytes = unlimited
		b.largest.Store(0)
	} else if bytes > b.largest.Load() {
		b.largest.Store(bytes)
	}
	b.left.Store(bytes)
	var next *chan struct{}
	if bytes > 0 && bytes < unlimited {
		next = new(make(chan struct{}))
	}
	if last := b.refilled.Swap(next); last != nil {
		close(*last)
	}
}

// Use subtracts bytes. They come back only with the next Set.
func (b *Budget) Use(bytes int64) {
	if b.left.Load() != unlimited {
		b.left.Add(-bytes)
	}
}

// IsExhausted reports whether nothing is left.
func (b *Budget) IsExhausted() bool { return b.left.Load() <= 0 }

// IsAmple reports whether more than half of the largest budget is left.
func (b *Budget) IsAmple() bool { return b.left.Load() > b.largest.Load()/2 }

// Largest returns the most bytes that Set has given, or 0 if there is no limit.
func (b *Budget) Largest() int64 { return b.largest.Load() }

// AwaitRefill reports whether the caller may go on using memory. If the budget is exhausted, it
// waits for the next Set, unless the last one gave nothing.
func (b *Budget) AwaitRefill() bool {
	refilled := b.refilled.Load()
	if refilled == nil || !b.IsExhausted() {
		return !b.IsExhausted()
	}
	select {
	case <-*refilled:
		if b.refilled.Load() != nil {
			return true // That holds even if others have used the new bytes already.
		}
	case <-time.After(refillTimeout):
	}
	return !b.IsExhausted()
}

// SetShort says whether the program as a whole is short of memory, whatever is left of the budget.
func (b *Budget) SetShort(isShort bool) { b.isShort.Store(isShort) }

// IsShort returns what SetShort has got.
func (b *Budget) IsShort() bool { return b.isShort.Load() }
