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
	// maxRoundKeys is the number of a tenant's keys in one round.
	maxRoundKeys = 50_000
	// maxRoundConcurrency is the number of calls that one round makes at a time.
	maxRoundConcurrency = 4
)

// tenantRounds runs a Timer's function for the keys of tenants, such as the ids of their jobs. A
// round calls it once for each key of one tenant that was due. The Timer does not wait for a round,
// so a tenant with much work delays only itself.
type tenantRounds struct {
	// workLeft is signaled when a round ends with work left, so that the Timer polls again early.
	workLeft chan struct{}
	// goroutines waits for the rounds.
	goroutines sync.WaitGroup
	// minPause keeps busy rounds from making the Timer scan all the time. Only the Timer's
	// goroutine uses it.
	minPause time.Duration

	// mu guards the fields below.
	mu sync.Mutex
	// active is the set of tenants that have a round in progress.
	active map[string]bool
	// lastErr is the error of the last round that has failed since takeError was called, or nil.
	lastErr error
}

func newTenantRounds() *tenantRounds {
	return &tenantRounds{workLeft: make(chan struct{}, 1), active: make(map[string]bool)}
}

type fireFunc func(ctx context.Context, tenant, key string, more *atomic.Bool) error

// start begins a round for a tenant that has none.
func (r *tenantRounds) start(ctx context.Context, tenant string, keys []string, fire fireFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active[tenant] = true
	r.goroutines.Go(func() {
		var calls errgroup.Group
		var more atomic.Bool
		calls.SetLimit(maxRoundConcurrency)
		began := time.Now()
		for i := 0; i < len(keys) && ctx.Err() == nil; i++ {
			calls.Go(func() error { return fire(ctx, tenant, keys[i], &more) })
		}
		err := calls.Wait()
		if err == nil && !more.Load() {
			clock.Sleep(ctx, min(9*time.Since(began), maxPauseAfterFiring))
		}
		r.end(tenant, err == nil && more.Load(), err)
	})
}

// end records that a tenant's round has ended.
func (r *tenantRounds) end(tenant string, busy bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.active, tenant)
	if err != nil {
		r.lastErr = err
	}
	if busy && len(r.workLeft) == 0 {
		r.workLeft <- struct{}{}
	}
}

// activeTenants returns the tenants that have a round in progress.
func (r *tenantRounds) activeTenants() map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.active)
}

// takeError returns the error of a round that has failed since the last call, or nil.
func (r *tenantRounds) takeError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.lastErr
	r.lastErr = nil
	return err
}

// sleep waits for some time, or until a round has left work. It returns false when ctx ends.
func (r *tenantRounds) sleep(ctx context.Context, pause time.Duration) bool {
	least := min(r.minPause, pause)
	if !clock.Sleep(ctx, least) {
		return false
	}
	timer := time.NewTimer(pause - least)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-r.workLeft:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (r *tenantRounds) wait() { r.goroutines.Wait() }
