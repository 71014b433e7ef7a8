package tenant

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
)

var (
	errExists   = errors.New("the tenant exists already")
	errDeleting = errors.New("the tenant is being deleted")
	errNoUser   = errors.New("the tenant has no such user")
)

// create stores a new, active tenant.
func (ts *Tenants) create(ctx context.Context, name string, r record) (record, error) {
	if err := ts.o.Upgraded(); err != nil {
		return r, err
	}
	r.ID, r.State, r.Created = rand.Text(), active, clock.Now().UTC().Truncate(time.Second)
	began := clock.Now().UnixMilli() // what is later may be of a request that was faster
	err := ts.o.Values.Update(ctx, format.TenantTable, name, func(old []byte) ([]byte, error) {
		if old == nil {
			found, err := ts.deleteRetained(ctx, name, began) // by a backend, for an earlier tenant
			if found {
				ts.o.Log.Info("The retained messages from before the tenant " + name + " are deleted.")
			}
			if err = errors.Join(err, ts.o.Disown(name)); err != nil {
				return nil, err
			}
			return format.Tenant.Marshal(r)
		}
		if there, err := decodeRecord(name, old); err == nil && there.State == deleting {
			return nil, errDeleting
		}
		return nil, errExists
	})
	if err == nil {
		ts.announce(ctx, name) // a node may still hold the last tenant of that name
	}
	return r, err
}

// update changes the record of a tenant. When it returns, the nodes that respond have applied it.
func (ts *Tenants) update(
	ctx context.Context, name string, change func(*record) error,
) (r record, _ error) {
	err := ts.o.Values.Update(ctx, format.TenantTable, name,
		func(old []byte) (_ []byte, err error) {
			if r, err = decodeRecord(name, old); err != nil {
				return nil, err
			}
			wasDeleting := r.State == deleting
			if err := change(&r); err != nil {
				return nil, err
			}
			data, err := format.Tenant.Marshal(r)
			if wasDeleting && string(data) != string(old) {
				return nil, errDeleting
			}
			return data, err
		})
	if err == nil {
		ts.announce(ctx, name)
	}
	return r, err
}

// announce tells all nodes of a change. One that fails to apply it retries: see poll.
func (ts *Tenants) announce(ctx context.Context, name string) {
	_, _ = ts.changed.Ask(sharded.AsNode(context.WithoutCancel(ctx)), name, "")
}

// setUser stores the hash of a user, or deletes the user if it is empty. Clients with the old
// password are disconnected.
func (ts *Tenants) setUser(ctx context.Context, tenant, name, hash string) error {
	r, err := ts.read(ctx, tenant)
	if err != nil {
		return err
	}
	if r.State == deleting {
		return errDeleting
	}
	existed := false
	err = ts.o.Values.Update(ctx, format.TenantUserTable, userKey(tenant, name),
		func(old []byte) ([]byte, error) {
			if existed = old != nil; hash == "" {
				return nil, nil
			}
			if !existed {
				if err := ts.checkRoomForUser(ctx, tenant, r.ID); err != nil {
					return nil, err
				}
			}
			return format.Tenant.Marshal(user{r.ID, hash})
		})
	switch {
	case err == nil && !existed && hash != "":
		ts.adjustUserCount(r.ID, 1)
	case err == nil && existed && hash == "":
		ts.adjustUserCount(r.ID, -1)
	}
	if err != nil || !existed && hash != "" && r.Room == nil {
		return err
	}
	// Also for a user who is gone: an earlier request may have failed at this point.
	_, err = ts.update(context.WithoutCancel(ctx), tenant, func(r *record) error {
		r.Revoked++
		return nil
	})
	if err == nil && !existed && hash == "" {
		return errNoUser
	}
	return err
}
