package limit

import (
	"context"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
)

// Tenants gives the Limiter access to the tenants of a server.
type Tenants interface {
	// Hold returns a tenant, whose rules stay up to date until release is called. It may wait.
	Hold(ctx context.Context, name string) (t *broker.Tenant, release func(), err error)
	// Active reports whether a held tenant is neither suspended nor deleted.
	Active(*broker.Tenant) bool
}

const (
	// holdSeconds is how long a tenant stays held after its last use.
	holdSeconds = 60
	// holdTimeout bounds the wait for loading one tenant.
	holdTimeout = 5 * time.Second
	// maxHeld is the number of tenants that can be held at one time.
	maxHeld = 100_000
	// maxLoading is the number of tenants that are loaded in the background at one time.
	maxLoading = 64
)

// tenantCache keeps tenants and their rules in memory if their limits were needed for a client that
// was not connected.
type tenantCache struct {
	// tenants loads the tenants. It is nil if the server has none.
	tenants Tenants
	// ctx ends when the Limiter closes.
	ctx context.Context
	// cancel ends ctx.
	cancel context.CancelFunc
	// loaders waits for the goroutines that load tenants.
	loaders sync.WaitGroup

	// mu guards the fields below, and the entries of byName.
	mu sync.Mutex
	// loading is the number of goroutines that are loading a tenant.
	loading int
	// byName has an entry for each tenant that is held, is being loaded, or has just failed to
	// load.
	byName map[string]*heldTenant
}

// heldTenant is a tenant that is kept in memory, so that its limits can be applied while its client
// is not connected.
type heldTenant struct {
	// tenant is nil while the tenant is being loaded, and after loading has failed.
	tenant *broker.Tenant
	// release lets the tenant be dropped from memory again. It is nil if tenant is nil.
	release func()
	// loading is true while a goroutine loads the tenant.
	loading bool
	// cpus is the tenant's limit for processors, as it was at cpusReadAt.
	cpus       int64
	cpusReadAt time.Time
	// idleSeconds is the time since the entry was last used.
	idleSeconds int
	// quotas caches the tenant's quota for each listener, by the listener's name. It is cleared
	// once a second, so that changed rules take effect.
	quotas map[string]broker.Quota
}

// cachedTenant returns the entry of a tenant that is loaded. Otherwise it returns nil, and loads
// the tenant in the background.
func (l *Limiter) cachedTenant(name string) *heldTenant {
	cache := &l.heldTenants
	cache.mu.Lock()
	defer cache.mu.Unlock()
	entry := cache.byName[name]
	if entry == nil && cache.loading < maxLoading && len(cache.byName) < maxHeld &&
		cache.ctx.Err() == nil {
		cache.byName[name] = &heldTenant{loading: true}
		cache.loading++
		cache.loaders.Go(func() {
			l.holdTenant(cache.ctx, name)
			cache.mu.Lock()
			defer cache.mu.Unlock()
			cache.loading--
		})
	}
	if entry == nil || entry.tenant == nil {
		return nil
	}
	entry.idleSeconds = 0
	return entry
}

// TenantQuota implements broker.Limiter.
func (l *Limiter) TenantQuota(name, listener string) (_ broker.Quota, known bool) {
	entry := l.cachedTenant(name)
	if entry == nil {
		return nil, false
	}
	cache := &l.heldTenants
	cache.mu.Lock()
	q, ok := entry.quotas[listener]
	t := entry.tenant
	quotas := entry.quotas
	cache.mu.Unlock()
	if !ok {
		q = l.quotaOf(&broker.Client{Listener: listener, Partial: true, Tenant: t})
		cache.mu.Lock()
		defer cache.mu.Unlock()
		quotas[listener] = q
	}
	return q, true
}

// holdTenant returns a tenant and holds it for a while, or returns nil. It may wait.
func (l *Limiter) holdTenant(ctx context.Context, name string) *broker.Tenant {
	cache := &l.heldTenants
	entry := new(heldTenant)
	if cache.tenants != nil {
		ctx, cancel := context.WithTimeout(ctx, holdTimeout)
		defer cancel()
		// After an error the entry stays empty, and a later use loads the tenant again.
		if t, release, err := cache.tenants.Hold(ctx, name); err == nil {
			entry = &heldTenant{tenant: t, release: release, quotas: make(map[string]broker.Quota)}
		}
	}
	cache.mu.Lock()
	dropped := cache.byName[name]
	if cache.ctx.Err() != nil || dropped == nil && len(cache.byName) >= maxHeld {
		dropped = entry
	} else {
		cache.byName[name] = entry
	}
	cache.mu.Unlock()
	if dropped != nil && dropped.release != nil {
		dropped.release()
	}
	return entry.tenant
}

// expire is called once a second. It releases the tenants that were unused for maxIdleSeconds, and
// those that are no longer active, because a new tenant may get the same name.
func (c *tenantCache) expire(maxIdleSeconds int) {
	var releases []func()
	c.mu.Lock()
	for name, entry := range c.byName {
		clear(entry.quotas)
		entry.idleSeconds++
		inUse := entry.tenant != nil && entry.idleSeconds < maxIdleSeconds
		if entry.loading || inUse && c.tenants.Active(entry.tenant) {
			continue
		}
		delete(c.byName, name)
		if entry.release != nil {
			releases = append(releases, entry.release)
		}
	}
	c.mu.Unlock()
	for _, release := range releases {
		release()
	}
}

// close waits for the loading goroutines, and releases all tenants.
func (c *tenantCache) close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.loaders.Wait()
	c.expire(0)
}
