// Package limit enforces the limit lines of the rules. It is the broker's Limiter.
//
// A session has an allowance, which refers to a bucket for each of its rates and counts. Clients of
// one user, address or tenant share buckets. No message waits for another node: the nodes tell each
// other once a second what they use (cluster.go).
//
// The broker counts what is stored, and asks a quota whether more fits (quota.go). It also charges
// for memory and CPU time (charge.go), which have defaults for tenants (defaults.go).
//
// The lock order is allowance, Limiter, bucket. That of recent is taken before the broker's ledger.
package limit

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/lib/charge"
	"github.com/uniomq/unio/internal/part"
)

// Limiter is the part of a server that enforces limits.
type Limiter struct {
	broker  *broker.Broker
	rules   *acl.Authorizer
	hits    [acl.Quantities]atomic.Int64
	limited atomic.Pointer[func(*broker.Client, string, error)] // the broker's event
	tending part.Periodic
	sharing
	recent recent
	absent absent

	charges  charge.Accounts
	defaults string // the text of the defaults for tenants; only Prepare and its Use see it

	mu      sync.Mutex
	buckets map[uint64]*bucket
	idle    map[pool]map[*bucket]bool
	idlers  int                 // in all pools
	timed   map[*allowance]bool // connected clients with a subscription_time
}

// New returns the Limiter of a server. tenants may be nil.
func New(b *broker.Broker, rules *acl.Authorizer, tenants Tenants) *Limiter {
	l := &Limiter{
		broker: b, rules: rules, buckets: make(map[uint64]*bucket),
		idle: make(map[pool]map[*bucket]bool), timed: make(map[*allowance]bool),
	}
	l.absent.tenants, l.absent.byName = tenants, make(map[string]*held)
	l.absent.ctx, l.absent.stop = context.WithCancel(context.Background())
	l.others.Store(new(map[uint64][]float64))
	l.own.Store(new(usage))
	return l
}

// Prepare implements part.Part.
func (l *Limiter) Prepare(cfg *config.Config) (part.Prepared, error) {
	text := tenantDefaults(cfg)
	defaults, err := acl.ParseTenantDefaults(text)
	if err != nil || text == l.defaults {
		return part.Prepared{}, err
	}
	return part.Prepared{Use: func() {
		l.rules.SetTenantDefaults(defaults)
		if l.defaults != "" {
			l.broker.RecheckLimitsOf(func(s broker.Session) bool { return s.Tenant() != "" })
		}
		l.defaults = text
	}}, nil
}

// Start implements part.Part.
func (l *Limiter) Start() error {
	l.count(l.rules.Limits())
	l.tending.Start(time.Second, func() {
		now := time.Now()
		l.sweep(now)
		l.charges.Sweep()
		l.endSubscriptions(now)
		if l.rules.HadLimits() {
			l.count(l.rules.Limits())
		}
		l.broker.MeasureQueues()
		l.absent.age(holdSeconds)
		l.exchange(now)
		l.recent.age(l.known)
	})
	return nil
}

// Close implements part.Part.
func (l *Limiter) Close(context.Context) error {
	l.tending.Stop()
	l.absent.close()
	return nil
}

// AddHooks makes the broker ask the Limiter.
func (l *Limiter) AddHooks(o *broker.Options) {
	o.Limiter = l
	l.limited.Store(new(o.Events.Limited))
}

// keyOf returns the key of a client's bucket. It is the same on all nodes, and a client cannot
// choose a name that has the key of another.
func keyOf(limit *acl.Limit, c *broker.Client, mountPoint string) uint64 {
	owner := mountPoint + "\x00" + c.ID
	switch limit.Per {
	case acl.PerUser:
		owner = mountPoint + "\x00" + c.Username
	case acl.PerTenant:
		owner = c.TenantName()
	case acl.PerAddress:
		network, _ := c.IP().Prefix(min(c.IP().BitLen(), 64)) // clients without one share a bucket
		if owner = network.String(); !network.IsValid() {
			owner += c.TenantName() // such as the flows of a tenant
		}
	}
	if limit.Rate > 0 && poolOf(limit, c).tenant != "" {
		owner += "\x00" + c.Tenant.ID // the next tenant of this name starts with full buckets
	}
	sum := sha256.Sum256([]byte(limit.ID + "\x00" + owner))
	return binary.BigEndian.Uint64(sum[:])
}

// acquire returns a bucket, which the caller must release.
func (l *Limiter) acquire(key uint64, limit *acl.Limit, in pool) *bucket {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.buckets[key]
	if b == nil {
		b = &bucket{
			key: key, max: float64(limit.Max), level: float64(limit.Max), rate: limit.Rate,
			pool:   in,
			shared: limit.Per != acl.PerClient, at: time.Now(), share: fairShare(l.elsewhere(key)),
		}
		l.buckets[key] = b
	}
	b.users++
	l.wake(b)
	return b
}

func (l *Limiter) release(b *bucket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if b.users--; b.users > 0 {
		return
	}
	if b.isFull(time.Now()) {
		delete(l.buckets, b.key)
		return
	}
	l.keepIdle(b)
}
