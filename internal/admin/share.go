package admin

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/fair"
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

// shares has the share of each tenant that has requests.
type shares struct {
	mu       sync.Mutex
	byTenant map[string]*share
}

// share is what the requests of one tenant use.
type share struct {
	bytes int // of its open requests; shares.mu guards it
	// working has a value for each request that has its turn. One that lasts moves to lasting if
	// that has room, so that it does not hold up the others.
	working, lasting chan struct{}
}

// open counts a request of a tenant until release is called. It refuses it if the earlier ones have
// used up the tenant's share of the memory.
func (a *API) open(c *Caller, r *http.Request) (release func(), _ *Problem) {
	if c == nil || c.Tenant == "" {
		return func() {}, nil
	}
	limit := fair.Share(a.settings.Load().MemoryLimit, shareDivisor, maxOpenBytes)
	cost := costOf(r)
	a.shares.mu.Lock()
	defer a.shares.mu.Unlock()
	s := a.shares.byTenant[c.Tenant]
	if s == nil {
		s = &share{
			working: make(chan struct{}, max(cores.Count()/2, 1)),
			lasting: make(chan struct{}, 1),
		}
		a.shares.byTenant[c.Tenant] = s
	} else if s.bytes >= limit {
		return nil, tooManyRequests(fmt.Sprintf(
			"the open requests of the tenant have reached their limit of %d bytes", limit))
	}
	s.bytes += cost
	c.share = s
	return func() {
		a.shares.mu.Lock()
		defer a.shares.mu.Unlock()
		s.bytes -= cost
		if s.bytes == 0 {
			delete(a.shares.byTenant, c.Tenant)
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
// the work. Callers without a tenant never wait. Operations of Add have their turn already; a
// handler of HandleForTenants takes one for each piece of its work.
func TakeTurn(ctx context.Context) (leave func(), _ *Problem) {
	c := CallerOf(ctx)
	if c == nil || c.share == nil {
		return func() {}, nil
	}
	slots := c.share.working
	select {
	case slots <- struct{}{}:
	case <-ctx.Done():
		return nil, tooManyRequests(fmt.Sprintf("earlier requests of the tenant are still at "+
			"work, and the limit is %d at a time", cap(slots)))
	}
	moved := make(chan struct{})
	timer := time.AfterFunc(longRequest, func() {
		defer close(moved)
		select {
		case c.share.lasting <- struct{}{}:
			<-slots
			slots = c.share.lasting
		default:
		}
	})
	return func() {
		if !timer.Stop() {
			<-moved
		}
		<-slots
	}, nil
}
