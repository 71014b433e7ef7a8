package catalog

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	// secondWalkAfter is when the sessions of the tenants with news are visited once more, because
	// a SUBSCRIBE may have been on its way during the first walk.
	secondWalkAfter = time.Second
	// restFactor is how many times as long as a walk the rest after it is.
	restFactor = 9
)

// adopter gives new streams and queues the subscriptions that clients have made too early.
type adopter struct {
	broker  *broker.Broker
	news    chan struct{}
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	tenants map[string]bool // These have new definitions. The broker itself is "".
}

func newAdopter(b *broker.Broker) *adopter {
	return &adopter{broker: b, news: make(chan struct{}, 1), tenants: make(map[string]bool)}
}

// tenantsWithNews returns the tenants that have a new definition, or one with other filters.
func tenantsWithNews(before, now *inForce) map[string]bool {
	tenants := make(map[string]bool)
	for _, s := range now.streams {
		old := find(before.streams, s.Tenant, s.Name)
		if old == nil || !old.takesTheSame(&s.Entry) {
			tenants[s.Tenant] = true
		}
	}
	for _, q := range now.queues {
		old := find(before.queues, q.Tenant, q.Name)
		if old == nil || !old.takesTheSame(&q.Entry) {
			tenants[q.Tenant] = true
		}
	}
	return tenants
}

// takesTheSame reports whether two definitions of one name have the same logs and filters.
func (e *Entry) takesTheSame(other *Entry) bool {
	return e.Generation == other.Generation && slices.Equal(e.Filters, other.Filters)
}

func (a *adopter) add(tenants map[string]bool) {
	if len(tenants) == 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.Copy(a.tenants, tenants)
	select {
	case a.news <- struct{}{}:
	default:
	}
}

func (a *adopter) take() map[string]bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	taken := a.tenants
	a.tenants = make(map[string]bool)
	return taken
}

func (a *adopter) start() {
	var ctx context.Context
	ctx, a.cancel = context.WithCancel(context.Background())
	a.running.Go(func() { a.run(ctx) })
}

// run walks as soon as there is news, because until then a worker gets each job twice: from the
// queue, and through its shared subscription.
func (a *adopter) run(ctx context.Context) {
	recent := make(map[string]bool)
	var secondWalk <-chan time.Time
	for {
		select {
		case <-a.news:
			maps.Copy(recent, a.take())
			secondWalk = time.After(secondWalkAfter)
			a.walk(ctx, recent)
		case <-secondWalk:
			a.walk(ctx, recent)
			clear(recent)
		case <-ctx.Done():
			return
		}
	}
}

// walk visits the sessions of some tenants, and then rests, so that no tenant can keep a core busy.
func (a *adopter) walk(ctx context.Context, tenants map[string]bool) {
	began := time.Now()
	for s := range a.broker.Sessions() {
		if tenants[s.Tenant()] {
			s.AdoptFeeds()
		}
	}
	clock.Sleep(ctx, restFactor*time.Since(began))
}

func (a *adopter) stop() {
	if a.cancel != nil {
		a.cancel()
	}
	a.running.Wait()
}
