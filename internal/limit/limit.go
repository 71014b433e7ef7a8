// Package limit enforces the limit lines of the rules. It is the broker's Limiter.
//
// A session has an allowance, which refers to a bucket for each of its rates and counts. Clients of
// one user, address or tenant share buckets. No message waits for another node: the nodes tell each
// other once a second what they use (cluster.go).
//
// The broker counts what is stored, and asks a quota whether more fits (quota.go). It also charges
// for memory and CPU time (charge.go), which have defaults for tenants (defaults.go).
//
// The lock order is allowance, Limiter, bucket. The lock of recentRetained is taken before the
// lock of the broker's ledger.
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
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/part"
)

// Limiter is the component of a server that enforces rate limits and quotas. It tracks what a
// client, user, address or tenant has used of a limit in a bucket, which is a token bucket or a
// count.
type Limiter struct {
	// broker is the MQTT broker of this node.
	broker *broker.Broker
	// rules are the access rules, whose lines that begin with "limit" set each client's limits.
	rules *acl.Authorizer
	// hits counts how often a limit has delayed or refused something, for each quantity that can be
	// limited, such as messages or connections.
	hits [acl.Quantities]atomic.Int64
	// onLimited points to the callback that tells the broker that a limit has delayed or refused a
	// client.
	onLimited atomic.Pointer[func(*broker.Client, string, error)]
	// maintenance runs the Limiter's housekeeping once a second.
	maintenance part.Periodic
	clusterUsage
	// recentRetained holds the retained messages that this node has admitted in the last seconds.
	// It is used only in a cluster.
	recentRetained recentRetained
	// heldTenants keeps a tenant's rules in memory if its limits were needed for a client that is
	// not connected.
	heldTenants tenantCache
	// storages has the arguments of CountStored.
	storages []Storage

	// charges has the memory and CPU time that the broker has charged to each client, address and
	// tenant.
	charges *metering.Accounts
	// tenantDefaults is the text of the default limits for tenants that are in force. It is
	// accessed only while a configuration is loaded, by Prepare and its Use function.
	tenantDefaults string

	// mu guards the fields below.
	mu sync.Mutex
	// buckets holds all buckets, unused ones included, by a hash of the limit and of whose usage it
	// counts.
	buckets map[uint64]*bucket
	// idleBuckets holds the buckets that no session uses and that have not refilled yet. They are
	// grouped in pools, so that one tenant cannot evict the buckets of another.
	idleBuckets map[idlePool]map[*bucket]bool
	// idleCount is the number of buckets that are kept although no session uses them.
	idleCount int
	// timedAllowances has the limits of each connected client whose subscriptions end after some
	// time, as the limit subscription_time demands.
	timedAllowances map[*allowance]bool
}

// New returns the Limiter of a server. tenants may be nil.
func New(
	b *broker.Broker, rules *acl.Authorizer, tenants Tenants, charges *metering.Accounts,
) *Limiter {
	l := &Limiter{
		broker: b, rules: rules, charges: charges, buckets: make(map[uint64]*bucket),
		idleBuckets:     make(map[idlePool]map[*bucket]bool),
		timedAllowances: make(map[*allowance]bool),
	}
	l.heldTenants.tenants = tenants
	l.heldTenants.byName = make(map[string]*heldTenant)
	l.heldTenants.ctx, l.heldTenants.cancel = context.WithCancel(context.Background())
	l.remoteValues.Store(new(map[uint64][]float64))
	l.localReport.Store(new(usageReport))
	return l
}

// Prepare implements part.Part.
func (l *Limiter) Prepare(cfg *config.Config) (part.Prepared, error) {
	text := tenantDefaults(cfg)
	defaults, err := acl.ParseTenantDefaults(text)
	if err != nil || text == l.tenantDefaults {
		return part.Prepared{}, err
	}
	return part.Prepared{Use: func() {
		l.rules.SetTenantDefaults(defaults)
		if l.tenantDefaults != "" {
			l.broker.RecheckLimitsOf(func(s broker.Session) bool { return s.Tenant() != "" })
		}
		l.tenantDefaults = text
	}}, nil
}

// Start implements part.Part.
func (l *Limiter) Start() error {
	l.enableCounting(l.rules.Limits())
	l.maintenance.Start(time.Second, func() {
		now := time.Now()
		l.evictFullBuckets(now)
		l.charges.Sweep()
		l.endExpiredSubscriptions(now)
		if l.rules.HadLimits() {
			l.enableCounting(l.rules.Limits())
		}
		l.broker.MeasureQueues()
		l.heldTenants.expire(holdSeconds)
		l.exchangeUsage(now)
		l.recentRetained.tick(l.clusterTotal)
	})
	return nil
}

// Close implements part.Part.
func (l *Limiter) Close(context.Context) error {
	l.maintenance.Stop()
	l.heldTenants.close()
	return nil
}

// AddHooks makes the broker ask the Limiter.
func (l *Limiter) AddHooks(o *broker.Options) {
	o.Limiter = l
	l.onLimited.Store(new(o.Events.Limited))
}

// bucketKey returns the key of a client's bucket. It is the same on all nodes, and a client cannot
// choose a name that has the key of another.
func bucketKey(limit *acl.Limit, c *broker.Client, mountPoint string) uint64 {
	owner := mountPoint + "\x00" + c.ID
	switch limit.Per {
	case acl.PerUser:
		owner = mountPoint + "\x00" + c.Username
	case acl.PerTenant:
		owner = c.TenantName()
	case acl.PerAddress:
		// Clients without an address share a bucket.
		network, _ := c.IP().Prefix(min(c.IP().BitLen(), 64))
		owner = network.String()
		if !network.IsValid() {
			// Each tenant has its own bucket for such clients, which include its flows.
			owner += c.TenantName()
		}
	}
	if limit.Rate > 0 && poolOf(limit, c).tenant != "" {
		// The next tenant of this name starts with full buckets.
		owner += "\x00" + c.Tenant.ID
	}
	sum := sha256.Sum256([]byte(limit.ID + "\x00" + owner))
	return binary.BigEndian.Uint64(sum[:])
}

// acquireBucket returns the bucket with the key, and creates it if necessary. The caller must call
// releaseBucket.
func (l *Limiter) acquireBucket(key uint64, limit *acl.Limit, pool idlePool) *bucket {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.buckets[key]
	if b == nil {
		b = &bucket{
			key:        key,
			pool:       pool,
			capacity:   float64(limit.Max),
			rate:       limit.Rate,
			shared:     limit.Per != acl.PerClient,
			tokens:     float64(limit.Max),
			lastRefill: time.Now(),
			nodeShare:  fairShare(l.onOtherNodes(key)),
		}
		l.buckets[key] = b
	}
	b.refCount++
	l.removeIdle(b)
	return b
}

// releaseBucket ends one use of a bucket. After the last use, the bucket is kept until it is full.
func (l *Limiter) releaseBucket(b *bucket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b.refCount--
	if b.refCount > 0 {
		return
	}
	if b.isFull(time.Now()) {
		delete(l.buckets, b.key)
		return
	}
	l.addIdle(b)
}
