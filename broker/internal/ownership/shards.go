// Package ownership tracks which shards a broker of a cluster owns. Each time that it owns a shard
// is a term, and a transaction that was prepared in one term cannot take effect in another.
package ownership

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// ErrMoved ends the connections of sessions that another broker has now.
var ErrMoved = fmt.Errorf("another node owns the session now: %w",
	mqtt.UseAnotherServer)

// Shards are the shards that this broker owns.
type Shards struct {
	mu      sync.Mutex
	set     store.ShardSet
	version uint64 // grows with each change
	terms   map[byte]*Term
	gained  chan struct{} // closed when the broker gains a shard; nil: nobody waits
}

// Term is the time for which this broker owns a shard. Its context ends with ErrMoved.
type Term struct {
	ctx context.Context
	end context.CancelCauseFunc
	// fence is read-locked while the store takes a transaction of the term. The end of the term
	// locks it for ever.
	fence sync.RWMutex

	// Removals belong to the term, because each owner reads the sessions from the store.
	Removals sessiontable.Removals
	// leavesBy is when a move of the shard should have ended the term. It is nil if none has begun.
	leavesBy atomic.Pointer[time.Time]
	// logins counts the clients that are getting their sessions, and cannot follow a move yet.
	logins atomic.Int32
}

// Commit gives the store a transaction that rests on what the broker knew during the term. After
// the term it fails, even if the broker owns the shard again: other owners may have changed the
// session in between (ADR 115). A nil term never ends.
//
// The store opens a shard again only after the broker has handled its loss. So a transaction that
// passes the fence takes effect before any transaction of a later owner, or never.
func (t *Term) Commit(to store.Store, tx *store.Tx) {
	if t == nil {
		to.Commit(tx)
		return
	}
	if !t.fence.TryRLock() {
		tx.Done(store.ErrNotOwner)
		return
	}
	defer t.fence.RUnlock()
	to.Commit(tx)
}

// maxLossDelay is how long AfterEnd waits for the store to report the loss of a shard.
const maxLossDelay = 10 * time.Second

// AfterEnd calls fn when a term has ended that the store has given up, or after maxLossDelay at the
// latest. It does not wait. If t is nil, or is of a shard that was not owned, it calls fn at once.
func (t *Term) AfterEnd(fn func()) {
	if t == nil || t.ctx == nil {
		fn()
		return
	}
	ctx, cancel := context.WithTimeout(t.ctx, maxLossDelay)
	context.AfterFunc(ctx, func() {
		cancel()
		fn()
	})
}

// Term returns the current term of a shard, or an ended one if the broker does not own the shard.
func (s *Shards) Term(shard byte) *Term {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.terms[shard]
	if t == nil {
		t = new(Term)
		t.fence.Lock()
	}
	return t
}

// Get returns the shards, and a number that grows with each change of them.
func (s *Shards) Get() (store.ShardSet, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.set, s.version
}

// Has reports whether the broker owns a shard.
func (s *Shards) Has(shard byte) bool {
	set, _ := s.Get()
	return set.Has(shard)
}

// HasEverGained reports whether Gain was called.
func (s *Shards) HasEverGained() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.terms != nil
}

// Gain begins a term.
func (s *Shards) Gain(shard byte) {
	t := new(Term)
	t.ctx, t.end = context.WithCancelCause(context.Background())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.set.Add(shard)
	s.version++
	if s.terms == nil {
		s.terms = make(map[byte]*Term)
	}
	s.terms[shard] = t
	if s.gained != nil {
		close(s.gained)
		s.gained = nil
	}
}

// Lose ends the term of a shard. It waits while the store takes a transaction of that term.
func (s *Shards) Lose(shard byte) {
	s.mu.Lock()
	s.set.Remove(shard)
	s.version++
	t, ok := s.terms[shard]
	delete(s.terms, shard)
	s.mu.Unlock()
	if ok {
		t.fence.Lock()
		t.end(ErrMoved)
	}
}

// await waits until the broker owns a shard. It returns the context of that term, or nil if ctx
// ends before.
func (s *Shards) await(ctx context.Context, shard byte) context.Context {
	for {
		s.mu.Lock()
		t, ok := s.terms[shard]
		if !ok && s.gained == nil {
			s.gained = make(chan struct{})
		}
		gained := s.gained
		s.mu.Unlock()
		if ok {
			return t.ctx
		}
		select {
		case <-gained:
		case <-ctx.Done():
			return nil
		}
	}
}

// RunWhileOwned calls run once for each term of a shard, with a context that ends with the term. It
// returns when ctx ends and run has returned.
func (s *Shards) RunWhileOwned(ctx context.Context, shard byte, run func(context.Context)) {
	for ctx.Err() == nil {
		t := s.await(ctx, shard)
		if t == nil {
			return
		}
		here, leave := context.WithCancelCause(t)
		stop := context.AfterFunc(ctx, func() { leave(context.Cause(ctx)) })
		if here.Err() == nil {
			run(here)
		}
		<-here.Done()
		stop()
		leave(nil)
	}
}

// HasAll reports whether the broker owns each of some shards.
func (s *Shards) HasAll(shards *store.ShardSet) bool {
	owned, _ := s.Get()
	for shard := range shards.All {
		if !owned.Has(shard) {
			return false
		}
	}
	return true
}
