package queueroom

import (
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
)

// A Pool adds up the weight of the queues in memory that are longer than SessionFloor. Shorter ones
// never write to it, so they do not contend for it. Any goroutine may use a Pool, and the zero
// value is empty.
type Pool struct{ weight atomic.Int64 }

// Change notes that a queue has changed.
func (p *Pool) Change(before, after store.Waiting) {
	if growth := pooled(after) - pooled(before); growth != 0 {
		p.weight.Add(growth)
	}
}

// Weight returns the sum.
func (p *Pool) Weight() int64 { return p.weight.Load() }

func pooled(w store.Waiting) int64 {
	if w.Messages <= sizes.QueueFloor(SessionFloor) {
		return 0
	}
	return Memory.Weight(w)
}
