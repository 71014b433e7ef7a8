// Package share gives each party, such as a tenant or an address, a semaphore of its own. A party
// that has used up its share waits, and the others do not.
package share

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Shares are the semaphores of all parties. A party needs memory only while it holds or waits.
type Shares[K comparable] struct {
	size int64

	mu      sync.Mutex // guards parties and their users
	parties map[K]*party
}

type party struct {
	*semaphore.Weighted
	users int // the callers that hold or wait
}

// New returns Shares of this size each.
func New[K comparable](size int64) *Shares[K] {
	return &Shares[K]{size: size, parties: make(map[K]*party)}
}

// Acquire waits until a party has room for weight, or until ctx ends. A weight beyond the size
// takes the whole share. The caller calls release once, unless there is an error.
func (s *Shares[K]) Acquire(ctx context.Context, key K, weight int64) (release func(), err error) {
	weight = min(weight, s.size)
	p := s.join(key)
	if p.Acquire(ctx, weight) != nil {
		s.leave(key, p)
		return nil, context.Cause(ctx)
	}
	return func() {
		p.Release(weight)
		s.leave(key, p)
	}, nil
}

func (s *Shares[K]) join(key K) *party {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.parties[key]
	if p == nil {
		p = &party{Weighted: semaphore.NewWeighted(s.size)}
		s.parties[key] = p
	}
	p.users++
	return p
}

func (s *Shares[K]) leave(key K, p *party) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.users--
	if p.users == 0 {
		delete(s.parties, key)
	}
}
