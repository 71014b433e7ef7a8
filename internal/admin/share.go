package admin

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/limits/metering"
)

// The requests of one tenant have a share of the memory while they are open, and take turns at the
// processors. So whatever they ask for, others are served.
const (
	shareDivisor = 64       // of memory_limit, for open requests and for one answer
	maxOpenBytes = 16 << 20 // of the open requests of a tenant
	requestCost  = 32 << 10 // of a request without its URL and body
	// longRequest is the time after which a request probably waits for something, such as a target.
	longRequest = time.Second
)

// shares has what the requests of tenants use.
type shares struct {
	// working has a slot for each request that has its turn. One that lasts moves to lasting if
	// that is free, so that it does not hold up the others.
	working, lasting fairpool.Slots
	// budgets is charged for their CPU time. It may be nil.
	budgets *metering.Accounts

	mu        sync.Mutex
	openBytes map[string]int // It has only the tenants with open requests.
}

// maxWorking returns how many requests of a tenant may have their turn at once.
func maxWorking() int { return max(cores.Count()/2, 1) }

func newShares(budgets *metering.Accounts) *shares {
	s := &shares{budgets: budgets, openBytes: make(map[string]int)}
	s.working.SetLimits(0, maxWorking())
	s.lasting.SetLimits(0, 1)
	return s
}

// open counts a request of a tenant until release is called. It refuses it if the earlier ones have
// used up the tenant's share of the memory.
func (a *API) open(c *Caller, r *http.Request) (release func(), _ *Problem) {
	if c == nil || c.Tenant == "" {
		return func() {}, nil
	}
	limit := fairbuf.Share(a.settings.Load().MemoryLimit, shareDivisor, maxOpenBytes)
	cost := costOf(r)
	s, tenant := a.shares, c.Tenant
	s.mu.Lock()
	defer s.mu.Unlock()
	if open := s.openBytes[tenant]; open > 0 && open >= limit {
		return nil, tooManyRequests(fmt.Sprintf(
			"the open requests of the tenant have reached their limit of %d bytes", limit))
	}
	s.openBytes[tenant] += cost
	c.shares = s
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.openBytes[tenant] -= cost
		if s.openBytes[tenant] == 0 {
			delete(s.openBytes, tenant)
		}
	}, nil
}

// costOf returns about how many bytes an open request needs.
func costOf(r *http.Request) int {
	cost := requestCost + len(r.RequestURI)
	for name, values := range r.Header {
		for _, value := range values {
			cost += len(name) + len(value)
		}
	}
	if r.ContentLength < 0 {
		return cost + maxBody
	}
	return cost + int(min(r.ContentLength, maxBody))
}

func tooManyRequests(detail string) *Problem {
	return NewProblem(http.StatusTooManyRequests, "too_many_requests", detail).
		WithHeader("Retry-After", "1")
}

// TakeTurn waits until the caller's tenant may do more work, or until ctx ends. Call leave after
// the work, in the same goroutine. Callers without a tenant never wait. Operations of Add have
// their turn already; a handler of HandleForTenants takes one for each piece of its work.
func TakeTurn(ctx context.Context) (leave func(), _ *Problem) {
	c := CallerOf(ctx)
	if c == nil || c.shares == nil {
		return func() {}, nil
	}
	s, slots := c.shares, &c.shares.working
	tooMany := func() *Problem {
		return tooManyRequests(fmt.Sprintf("earlier requests of the tenant are still at "+
			"work, and the limit is %d at a time", maxWorking()))
	}
	if slots.Acquire(ctx, c.Tenant) != nil {
		return nil, tooMany()
	}
	if s.budgets.AwaitBudget(ctx, c.Tenant) != nil {
		slots.Release(c.Tenant)
		return nil, tooMany()
	}
	work := s.budgets.BeginWaitingWork(c.Tenant)
	moved := make(chan struct{})
	timer := time.AfterFunc(longRequest, func() {
		defer close(moved)
		if s.lasting.TryAcquire(c.Tenant) {
			slots.Release(c.Tenant)
			slots = &s.lasting
		}
	})
	return func() {
		work.End()
		if !timer.Stop() {
			<-moved
		}
		slots.Release(c.Tenant)
	}, nil
}

// turnKey is the context key of the function that ends the turn of an operation.
type turnKey struct{}

// EndTurn lets the next request of the caller's tenant work. An operation of Add calls it in its
// own goroutine before a long wait that is bounded in another way, and does little afterwards.
func EndTurn(ctx context.Context) {
	if leave, ok := ctx.Value(turnKey{}).(func()); ok {
		leave()
	}
}
