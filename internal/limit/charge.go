package limit

import (
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/store"
)

// The broker charges for memory and CPU time itself. This file gives it the limits.

var (
	_ metering.Limiter   = (*Limiter)(nil)
	_ metering.Allowance = (*allowance)(nil)
)

// Accounts implements metering.Limiter.
func (l *Limiter) Accounts() *metering.Accounts { return l.charges }

// CPUsOf is metering.Accounts.CPUsOf. A tenant whose limits are still being read has none.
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

// resources maps the quantities that the broker charges for to the resources of package metering.
var resources = map[acl.Quantity]metering.Resource{
	acl.Memory: metering.Memory, acl.Buffered: metering.Buffered, acl.CPUs: metering.CPUs,
}

// Limits implements metering.Allowance.
func (a *allowance) Limits() (all []metering.Limit) {
	for i := range a.meters {
		m := &a.meters[i]
		if resource, ok := resources[m.Of]; ok {
			all = append(all, metering.Limit{
				Key: a.accountKey(m.Per), Of: resource, Max: m.Max,
				Exceeded: func() error { return a.refuse(m) },
			})
		}
	}
	return all
}

// accountKey returns the account that a limit with this value of per is charged to.
func (a *allowance) accountKey(per string) metering.Key {
	switch per {
	case acl.PerTenant:
		return metering.Key{Kind: metering.OfTenant, Name: a.client.TenantName()}
	case acl.PerAddress:
		return metering.AddressKey(a.client.IP())
	}
	return metering.Key{Kind: metering.OfClient, Name: store.Key(a.client.ID, a.mountPoint)}
}

// RuleCost implements metering.Allowance.
func (a *allowance) RuleCost() int { return acl.RuleCost(a.client) }

// CheckShared implements metering.Allowance.
func (a *allowance) CheckShared(n int) error {
	if m := a.strictest(acl.SharedSubscriptions); m != nil && int64(n) > m.Max {
		return a.refuse(m)
	}
	return nil
}

// ChargeWill implements metering.Allowance.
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
