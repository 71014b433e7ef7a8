package tenant

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
)

var (
	errExists   = errors.New("the tenant exists already")
	errDeleting = errors.New("the tenant is being deleted")
	errNoUser   = errors.New("the tenant has no such user")
)

// createRecord stores a new, active tenant.
func (ts *Tenants) createRecord(ctx context.Context, name string, r record) (record, error) {
	r.ID = rand.Text()
	r.State = stateActive
	r.Created = clock.Now().UTC()
	// Later messages may belong to a tenant that a concurrent request has created.
	startedAt := clock.Now().UnixMilli()
	err := ts.opts.Values.Update(ctx, format.TenantTable, name, func(old []byte) ([]byte, error) {
		if old == nil {
			// Clients of another backend may have retained messages for an earlier tenant.
			found, err := ts.deleteRetained(ctx, name, startedAt)
			if found {
				ts.opts.Log.Info(
					"The retained messages from before the tenant " + name + " are deleted.")
			}
			err = errors.Join(err, ts.opts.Disown(name))
			if err != nil {
				return nil, err
			}
			return format.Tenant.Marshal(r)
		}
		if existing, err := decodeRecord(name, old); err == nil && existing.State == stateDeleting {
			return nil, errDeleting
		}
		return nil, errExists
	})
	if err == nil {
		// A node may still hold the previous tenant of this name.
		ts.announceChange(ctx, name)
	}
	return r, err
}

// updateRecord changes the record of a tenant. When it returns, the nodes that respond have applied
// it.
func (ts *Tenants) updateRecord(
	ctx context.Context, name string, change func(*record) error,
) (r record, _ error) {
	err := ts.opts.Values.Update(ctx, format.TenantTable, name,
		func(old []byte) (_ []byte, err error) {
			r, err = decodeRecord(name, old)
			if err != nil {
				return nil, err
			}
			wasDeleting := r.State == stateDeleting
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
		ts.announceChange(ctx, name)
	}
	return r, err
}

// announceChange tells all nodes that a tenant has changed. A node that fails to apply the change
// tries again in poll.
func (ts *Tenants) announceChange(ctx context.Context, name string) {
	_, _ = ts.changeRequest.Send(context.WithoutCancel(ctx), name, "")
}

// setUser stores the password hash of a user, or deletes the user if hash is empty. Clients with
// the old password are disconnected.
func (ts *Tenants) setUser(ctx context.Context, tenant, name, hash string) error {
	r, err := ts.readRecord(ctx, tenant)
	if err != nil {
		return err
	}
	if r.State == stateDeleting {
		return errDeleting
	}
	existed := false
	err = ts.opts.Values.Update(ctx, format.TenantUserTable, userKey(tenant, name),
		func(old []byte) ([]byte, error) {
			existed = old != nil
			if hash == "" {
				return nil, nil
			}
			if !existed {
				if err := ts.checkUserLimit(ctx, tenant, r.ID); err != nil {
					return nil, err
				}
			}
			return format.Tenant.Marshal(userRecord{r.ID, hash})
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
	// This is also done for a user who does not exist, because an earlier request may have deleted
	// the user and failed at this point.
	_, err = ts.updateRecord(context.WithoutCancel(ctx), tenant, func(r *record) error {
		r.Revocations++
		return nil
	})
	if err == nil && !existed && hash == "" {
		return errNoUser
	}
	return err
}
