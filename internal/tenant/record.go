package tenant

import (
	"context"
	"fmt"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
)

// The states of a tenant.
const (
	active    = "active"
	suspended = "suspended"
	deleting  = "deleting"
)

// record is the value of a tenant's name in format.TenantTable.
type record struct {
	ID      string    `json:"id"` // tells it from earlier tenants of the same name
	State   string    `json:"state"`
	Created time.Time `json:"created"`
	Limits  string    `json:"limits,omitempty"`
	Rules   string    `json:"rules,omitempty"`
	// Revoked grows when a user is deleted or gets another password.
	Revoked int   `json:"revoked,omitempty"`
	Room    *room `json:"room,omitempty"`
}

// user is the value of a userKey in format.TenantUserTable.
type user struct {
	Tenant string `json:"tenant"` // record.ID
	Hash   string `json:"hash"`
}

func userKey(tenant, name string) string { return tenant + "/" + name }

func decodeRecord(name string, data []byte) (r record, _ error) {
	if data == nil {
		return r, ErrUnknown
	}
	if err := format.Tenant.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("the tenant %s: %w", name, err)
	}
	return r, nil
}

func (ts *Tenants) read(ctx context.Context, name string) (record, error) {
	data, err := ts.o.Values.Get(ctx, format.TenantTable, name)
	if err != nil {
		return record{}, err
	}
	return decodeRecord(name, data)
}

// hashOf returns the hash in a user's value, or "" if the tenant with this ID has no such user.
func hashOf(id string, data []byte) (string, error) {
	var u user
	if data == nil {
		return "", nil
	}
	if err := format.Tenant.Unmarshal(data, &u); err != nil || u.Tenant != id {
		return "", err
	}
	return u.Hash, nil
}

// usable returns the error for a tenant that may have no clients.
func (r *record) usable() error {
	switch r.State {
	case active:
		return nil
	case suspended:
		return ErrSuspended
	}
	return ErrUnknown
}
