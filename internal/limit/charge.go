package limit

import (
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/lib/charge"
	"github.com/uniomq/unio/store"
)

// The broker charges for memory and CPU time itself. This file gives it the limits.

var (
	_ charge.Limiter   = (*Limiter)(nil)
	_ charge.Allowance = (*allowance)(nil)
)

// Accounts implements charge.Limiter.
func (l *Limiter) Accounts() *charge.Accounts { return l.charges }

// CPUsOf is charge.Accounts.CPUsOf. A tenant whose limits are still being read has none.
func (l *Limiter) CPUsOf(tenant string) int64 {
	entry := l.cachedTenant(tenant)
	if entry == nil {
		return 0
	}
	cache := &l.heldTenants
	cache.mu.Lock()
	t, cpus, isKnown := entry.tenant, entry.cpus, time.Since(entry.cpusReadAt) < time.Second
	cache.mu.Unlock()
	if isKnown {
		return cpus
	}
	cpus = 0
	for _, limit := range l.limitsOfTenant(t) {
		if limit.Of == acl.CPUs && limit.Per == acl.PerTenant && (cpus == 0 || limit.Max < cpus) {
			cpus = limit.Max
		}
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	entry.cpus, entry.cpusReadAt = cpus, time.Now()
	return cpus
}

// resources maps the quantities that the broker charges for to the resources of package charge.
var resources = map[acl.Quantity]charge.Resource{
	acl.Memory: charge.Memory, acl.Buffered: charge.Buffered, acl.CPUs: charge.CPUs,
}

// Limits implements charge.Allowance.
func (a *allowance) Limits() (all []charge.Limit) {
	for i := range a.meters {
		m := &a.meters[i]
		if resource, ok := resources[m.Of]; ok {
			all = append(all, charge.Limit{
				Key: a.accountKey(m.Per), Of: resource, Max: m.Max,
				Exceeded: func() error { return a.refuse(m) },
			})
		}
	}
	return all
}

// accountKey returns the account that a limit with this value of per is charged to.
func (a *allowance) accountKey(per string) charge.Key {
	switch per {
	case acl.PerTenant:
		return charge.Key{Kind: charge.OfTenant, Name: a.client.TenantName()}
	case acl.PerAddress:
		return charge.AddressKey(a.client.IP())
	}
	return charge.Key{Kind: charge.OfClient, Name: store.Key(a.client.ID, a.mountPoint)}
}

// RuleCost implements charge.Allowance.
func (a *allowance) RuleCost() int { return acl.RuleCost(a.client) }

// CheckShared implements charge.Allowance.
func (a *allowance) CheckShared(n int) error {
	if m := a.strictest(acl.SharedSubscriptions); m != nil && int64(n) > m.Max {
		return a.refuse(m)
	}
	return nil
}

// ChargeWill implements charge.Allowance.
func (a *allowance) ChargeWill(size int) {
	now := time.Now()
	for i := range a.meters {
		if m := &a.meters[i]; m.action == broker.ActionPublish {
			m.bucket.takeWill(m.cost(size), now)
		}
	}
}

// checkConnect returns an error if the names of the client are too long, or if it has a will while
// earlier wills have overdrawn its rates. A will itself is never dropped for a rate.
func (a *allowance) checkConnect(e broker.Entry) error {
	c := a.client
	if m := a.strictest(acl.NameSize); m != nil && int64(len(c.ID)+len(c.Username)) > m.Max {
		olderThanLimit := e == broker.ExistingSession && int64(len(c.ID)) > m.Max
		if !olderThanLimit {
			return a.refuse(m)
		}
	}
	for i := range a.meters {
		m := &a.meters[i]
		if c.HasWill && m.action == broker.ActionPublish && m.bucket.overdrawnByWills(time.Now()) {
			a.mu.Lock()
			a.recordHit(m, true)
			a.mu.Unlock()
			return willsError(m.Limit)
		}
	}
	return nil
}
