package limit

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/lib/limits/metering"
)

const (
	// minCheckedMemory is the memory, in bytes, from which Problems compares a tenant with its
	// limit.
	minCheckedMemory = 1e6
	// problemsTimeout bounds the wait for the limits of tenants that have no connected client.
	problemsTimeout = time.Second
)

// Problems lists the tenants that hold more memory than they may. That happens if a limit was
// lowered, or if the store has sessions from before the limit.
func (l *Limiter) Problems(c *admin.Caller) (all []api.Finding) {
	ctx, cancel := context.WithTimeout(l.heldTenants.ctx, problemsTimeout)
	defer cancel()
	used := l.charges.Above(metering.OfTenant, minCheckedMemory)
	for _, name := range slices.Sorted(maps.Keys(used)) {
		if c != nil && c.Tenant != "" && c.Tenant != name {
			continue
		}
		if limit := l.memoryLimitOf(ctx, name); limit != nil && used[name] > limit.Max {
			all = append(all, api.Finding{
				Kind: "limited", Severity: api.SeverityWarning, Tenant: name, Count: 1,
				Text: fmt.Sprintf("the sessions and retained messages of the tenant %s need %.1f MB, "+
					"which is beyond %s, so it can store no more, and has few connections: "+
					"remove some, or raise the limit",
					name, float64(used[name])/1e6, limit.Text),
			})
		}
	}
	return all
}

// memoryLimitOf returns the lowest limit for the memory of a tenant, or nil.
func (l *Limiter) memoryLimitOf(ctx context.Context, name string) (lowest *acl.Limit) {
	found, known := l.TenantQuota(name, "")
	if !known && ctx.Err() == nil {
		found = l.Quota(ctx, &broker.Client{Partial: true, Tenant: &broker.Tenant{Name: name}})
	}
	q, ok := found.(*quota)
	if !ok {
		return nil
	}
	for _, limit := range q.memoryLimits {
		if limit.Per == acl.PerTenant && (lowest == nil || limit.Max < lowest.Max) {
			lowest = limit
		}
	}
	return lowest
}
