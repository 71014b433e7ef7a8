package limit

import (
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
)

// Buckets without a session are kept until they are full again, so that connecting again gains
// nothing.
const (
	maxIdle         = 100_000 // of clients without a tenant, and as many of all tenants
	maxIdleOfTenant = 10_000  // in one pool
	minIdleOfTenant = 32      // in one pool, however many the others have
)

// A pool is a set of buckets that may displace each other. So a tenant displaces neither the
// buckets of others, nor those of the broker's limits by limits of its own.
type pool struct {
	tenant     string
	own, whole bool // the line is in the tenant's rules; it is per tenant
}

func poolOf(limit *acl.Limit, c *broker.Client) pool {
	if limit.Per == acl.PerAddress && limit.Source == acl.OfBroker {
		return pool{} // tenants share it
	}
	return pool{c.TenantName(), limit.Source == acl.OfTenantRules, limit.Per == acl.PerTenant}
}

// keepIdle keeps a bucket that has no session. mu is held.
func (l *Limiter) keepIdle(b *bucket) {
	most := maxIdleOfTenant
	if b.pool.tenant == "" {
		most = maxIdle
	} else if l.idlers-len(l.idle[pool{}]) >= maxIdle {
		most = minIdleOfTenant
	}
	if len(l.idle[b.pool]) >= most {
		for other := range l.idle[b.pool] { // a random one makes room
			l.forget(other)
			break
		}
	}
	if l.idle[b.pool] == nil {
		l.idle[b.pool] = make(map[*bucket]bool)
	}
	l.idle[b.pool][b] = true
	l.idlers++
}

// wake undoes keepIdle, if necessary. mu is held.
func (l *Limiter) wake(b *bucket) {
	if all := l.idle[b.pool]; all[b] {
		l.idlers--
		if delete(all, b); len(all) == 0 {
			delete(l.idle, b.pool)
		}
	}
}

func (l *Limiter) forget(b *bucket) {
	l.wake(b)
	delete(l.buckets, b.key)
}

// sweep forgets idle buckets that are full. It looks at a sample, because logins wait meanwhile.
func (l *Limiter) sweep(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := maxIdle / 20
	for _, all := range l.idle {
		for b := range all {
			if b.isFull(now) {
				l.forget(b)
			}
			if left--; left == 0 {
				return
			}
		}
	}
}
