package shard

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	roundKeys  = 50_000 // keys of a tenant in one round
	roundCalls = 4      // calls for a tenant at once
)

// rounds are the calls of a Timer for tenants. In a round, each key of one tenant that was due is
// fired once. The Timer does not wait for it, so a tenant with much work delays only itself.
type rounds struct {
	busy    chan struct{} // gets a value when a round has ended that has left work
	running sync.WaitGroup
	// leastPause keeps busy rounds from making the Timer scan all the time. Only its loop uses it.
	leastPause time.Duration

	mu      sync.Mutex
	working map[string]bool // by tenant
	failed  error
}

func newRounds() *rounds {
	return &rounds{busy: make(chan struct{}, 1), working: make(map[string]bool)}
}

type fireFunc func(ctx context.Context, tenant, key string, more *atomic.Bool) error

// start begins a round for a tenant that has none.
func (r *rounds) start(ctx context.Context, tenant string, keys []string, fire fireFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.working[tenant] = true
	r.running.Go(func() {
		var calls errgroup.Group
		var more atomic.Bool
		calls.SetLimit(roundCalls)
		began := time.Now()
		for i := 0; i < len(keys) && ctx.Err() == nil; i++ {
			calls.Go(func() error { return fire(ctx, tenant, keys[i], &more) })
		}
		err := calls.Wait()
		if err == nil && !more.Load() {
			clock.Sleep(ctx, min(9*time.Since(began), maxRest))
		}
		r.end(tenant, err == nil && more.Load(), err)
	})
}

func (r *rounds) end(tenant string, busy bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.working, tenant)
	if err != nil {
		r.failed = err
	}
	if busy && len(r.busy) == 0 {
		r.busy <- struct{}{}
	}
}

// tenants returns those that have a round now.
func (r *rounds) tenants() map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.working)
}

// takeError returns the error of a round that has failed since the last call, or nil.
func (r *rounds) takeError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.failed
	r.failed = nil
	return err
}

// sleep waits for some time, or until a round has left work. It returns false when ctx ends.
func (r *rounds) sleep(ctx context.Context, pause time.Duration) bool {
	least := min(r.leastPause, pause)
	if !clock.Sleep(ctx, least) {
		return false
	}
	timer := time.NewTimer(pause - least)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-r.busy:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (r *rounds) wait() { r.running.Wait() }
