package limit

import (
	"context"
	"fmt"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
)

// Storage is a part of the server whose data counts for the limit stored of tenants, in addition to
// the broker's messages.
type Storage interface {
	// StoredBy returns the bytes that this node keeps for a tenant. It must not wait.
	StoredBy(tenant string) int64
	// StoredByTenant returns StoredBy for each tenant that has data.
	StoredByTenant() map[string]int64
}

// CountStored adds a Storage to what counts for the limit stored. Call it before Start.
func (l *Limiter) CountStored(s Storage) { l.storages = append(l.storages, s) }

// storedBy returns what an account has on this node.
func (l *Limiter) storedBy(a broker.Account) broker.Stored {
	stored := l.broker.StoredBy(a)
	if a.Kind == broker.ByTenant {
		for _, s := range l.storages {
			stored.Bytes += s.StoredBy(a.Tenant)
		}
	}
	return stored
}

// accounts returns storedBy for each account that has something on this node.
func (l *Limiter) accounts() map[broker.Account]broker.Stored {
	all := l.broker.Accounts()
	for _, s := range l.storages {
		for tenant, bytes := range s.StoredByTenant() {
			if all == nil {
				all = make(map[broker.Account]broker.Stored)
			}
			account := broker.Account{Kind: broker.ByTenant, Tenant: tenant}
			stored := all[account]
			stored.Bytes += bytes
			all[account] = stored
		}
	}
	return all
}

// TakeStored returns an error, and counts a refusal, if a Storage may not keep more bytes for a
// tenant. It may wait until the tenant's limits are loaded.
func (l *Limiter) TakeStored(ctx context.Context, tenant string, bytes int64) error {
	q, limit := l.exceededStoredLimit(ctx, tenant, bytes)
	if limit != nil {
		q.countRefusal(limit)
	}
	return storedError(limit)
}

// CheckStored is TakeStored without counting a refusal.
func (l *Limiter) CheckStored(ctx context.Context, tenant string, bytes int64) error {
	_, limit := l.exceededStoredLimit(ctx, tenant, bytes)
	return storedError(limit)
}

// storedError returns the error for an exceeded limit, which may be nil.
func storedError(limit *acl.Limit) error {
	if limit == nil {
		return nil
	}
	return fmt.Errorf("the tenant's limit stored leaves no room, at %d bytes", limit.Max)
}

// exceededStoredLimit returns the limit stored that has no room for more bytes, with the quota that
// it belongs to. Both are nil if there is room.
func (l *Limiter) exceededStoredLimit(
	ctx context.Context, tenant string, bytes int64,
) (*quota, *acl.Limit) {
	found, known := l.TenantQuota(tenant, "")
	if !known {
		found = l.Quota(ctx, &broker.Client{Partial: true, Tenant: &broker.Tenant{Name: tenant}})
	}
	q, hasLimits := found.(*quota)
	if !hasLimits {
		return nil, nil
	}
	counter := storageCounter{broker.Account{Kind: broker.ByTenant, Tenant: tenant}, acl.Stored}
	for _, limit := range q.storageLimits {
		if limit.Of == acl.Stored && l.clusterTotal(counter)+bytes > limit.Max {
			return q, limit
		}
	}
	return nil, nil
}
