package limit

import (
	"context"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
)

// Tenants are the tenants of a server.
type Tenants interface {
	// Hold returns a tenant, whose rules stay up to date until release is called. It may wait.
	Hold(ctx context.Context, name string) (t *broker.Tenant, release func(), err error)
	Active(*broker.Tenant) bool
}

const (
	holdSeconds = 60 // how long a tenant is held after its last use
	holdTimeout = 5 * time.Second
	maxHeld     = 100_000
	maxAsking   = 64
)

// absent has the tenants whose limits were needed while their client was not connected.
type absent struct {
	tenants Tenants // may be nil
	ctx     context.Context
	stop    context.CancelFunc
	askers  sync.WaitGroup

	mu     sync.Mutex
	asking int
	byName map[string]*held
}

type held struct {
	tenant  *broker.Tenant // nil: not known now
	release func()
	asking  bool
	unused  int                     // seconds
	quotas  map[string]broker.Quota // by listener; made again each second
}

// TenantQuota implements broker.Limiter.
func (l *Limiter) TenantQuota(name, listener string) (_ broker.Quota, known bool) {
	a := &l.absent
	a.mu.Lock()
	h := a.byName[name]
	if h == nil && a.asking < maxAsking && len(a.byName) < maxHeld && a.ctx.Err() == nil {
		a.byName[name] = &held{asking: true}
		a.asking++
		a.askers.Go(func() {
			l.holdTenant(a.ctx, name)
			a.mu.Lock()
			defer a.mu.Unlock()
			a.asking--
		})
	}
	if h == nil || h.tenant == nil {
		a.mu.Unlock()
		return nil, false
	}
	h.unused = 0
	q, ok := h.quotas[listener]
	t, quotas := h.tenant, h.quotas
	a.mu.Unlock()
	if !ok {
		q = l.quotaOf(&broker.Client{Listener: listener, Partial: true, Tenant: t})
		a.mu.Lock()
		defer a.mu.Unlock()
		quotas[listener] = q
	}
	return q, true
}

// holdTenant returns a tenant and holds it for a while, or returns nil. It may wait.
func (l *Limiter) holdTenant(ctx context.Context, name string) *broker.Tenant {
	a, h := &l.absent, new(held)
	if a.tenants != nil {
		ctx, cancel := context.WithTimeout(ctx, holdTimeout)
		defer cancel()
		if t, release, err := a.tenants.Hold(ctx, name); err == nil { // or it is asked for again
			h = &held{tenant: t, release: release, quotas: make(map[string]broker.Quota)}
		}
	}
	a.mu.Lock()
	old := a.byName[name]
	if a.ctx.Err() != nil || old == nil && len(a.byName) >= maxHeld {
		old = h
	} else {
		a.byName[name] = h
	}
	a.mu.Unlock()
	if old != nil && old.release != nil {
		old.release()
	}
	return h.tenant
}

// age is called once a second. It releases the tenants that were unused for some seconds, and
// those that are not active: a new tenant may have the name.
func (a *absent) age(seconds int) {
	var ended []func()
	a.mu.Lock()
	for name, h := range a.byName {
		clear(h.quotas)
		h.unused++
		if h.asking || h.tenant != nil && h.unused < seconds && a.tenants.Active(h.tenant) {
			continue
		}
		if delete(a.byName, name); h.release != nil {
			ended = append(ended, h.release)
		}
	}
	a.mu.Unlock()
	for _, release := range ended {
		release()
	}
}

func (a *absent) close() {
	a.mu.Lock()
	a.stop()
	a.mu.Unlock()
	a.askers.Wait()
	a.age(0)
}
