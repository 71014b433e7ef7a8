package limit

import (
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
)

// Buckets without a session are kept until they are full again, so that connecting again gains
// nothing.
const (
	// maxIdle is the number of idle buckets for clients without a tenant. All tenants together have
	// as many again.
	maxIdle = 100_000
	// maxIdleOfTenant is the number of idle buckets in one pool of a tenant.
	maxIdleOfTenant = 10_000
	// minIdleOfTenant is the number of idle buckets that a tenant's pool may keep when all tenants
	// together have reached maxIdle.
	minIdleOfTenant = 32
)

// An idlePool identifies a set of token buckets that no session uses, and that may evict each
// other. The pools are separate so that a tenant can evict neither the buckets of other tenants,
// nor, by adding limits of its own, the buckets of the limits that the broker sets for it.
type idlePool struct {
	// tenant is the name of the tenant. It is empty for buckets that belong to no single tenant.
	tenant string
	// fromTenantRules is true if the limit line is in the tenant's own rules.
	fromTenantRules bool
	// perTenant is true if the limit applies to the tenant as a whole (per=tenant).
	perTenant bool
}

// poolOf returns the pool for a client's bucket of a limit.
func poolOf(limit *acl.Limit, c *broker.Client) idlePool {
	if limit.Per == acl.PerAddress && limit.Source == acl.OfBroker {
		// All tenants share the buckets of the broker's limits per address.
		return idlePool{}
	}
	return idlePool{
		tenant:          c.TenantName(),
		fromTenantRules: limit.Source == acl.OfTenantRules,
		perTenant:       limit.Per == acl.PerTenant,
	}
}

// addIdle keeps a bucket that no session uses. If its pool is full, a random bucket is evicted. The
// caller holds mu.
func (l *Limiter) addIdle(b *bucket) {
	poolSize := maxIdleOfTenant
	if b.pool.tenant == "" {
		poolSize = maxIdle
	} else if l.idleCount-len(l.idleBuckets[idlePool{}]) >= maxIdle {
		poolSize = minIdleOfTenant
	}
	if len(l.idleBuckets[b.pool]) >= poolSize {
		for other := range l.idleBuckets[b.pool] {
			l.evict(other)
			break
		}
	}
	if l.idleBuckets[b.pool] == nil {
		l.idleBuckets[b.pool] = make(map[*bucket]bool)
	}
	l.idleBuckets[b.pool][b] = true
	l.idleCount++
}

// removeIdle takes a bucket out of its pool, if it is idle. The caller holds mu.
func (l *Limiter) removeIdle(b *bucket) {
	if idle := l.idleBuckets[b.pool]; idle[b] {
		l.idleCount--
		delete(idle, b)
		if len(idle) == 0 {
			delete(l.idleBuckets, b.pool)
		}
	}
}

// evict deletes an idle bucket. The caller holds mu.
func (l *Limiter) evict(b *bucket) {
	l.removeIdle(b)
	delete(l.buckets, b.key)
}

// evictFullBuckets deletes idle buckets that are full again. It checks only a sample, because
// logins wait for the lock meanwhile.
func (l *Limiter) evictFullBuckets(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := maxIdle / 20
	for _, idle := range l.idleBuckets {
		for b := range idle {
			if b.isFull(now) {
				l.evict(b)
			}
			left--
			if left == 0 {
				return
			}
		}
	}
}
