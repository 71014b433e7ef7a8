package tenant

import (
	"context"
	"fmt"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
)

// The states of a tenant.
const (
	stateActive    = "active"
	stateSuspended = "suspended"
	stateDeleting  = "deleting"
)

// record is the stored form of a tenant. Its key in format.TenantTable is the tenant's name.
type record struct {
	// ID is random, and distinguishes the tenant from earlier tenants of the same name.
	ID string `json:"id"`
	// State says whether the tenant is active, suspended or being deleted.
	State string `json:"state"`
	// Created is when the tenant was created.
	Created time.Time `json:"created"`
	// Limits has the rate limits and quotas that the broker's operators have set for the tenant, as
	// lines of a rules file.
	Limits string `json:"limits,omitempty"`
	// Rules is the text of the tenant's own rules, as in a rules_file.
	Rules string `json:"rules,omitempty"`
	// Revocations is incremented when a user is deleted or gets another password. A node that sees
	// it change checks the credentials of the tenant's clients again.
	Revocations int `json:"revoked,omitempty"`
	// Room has the shared password and the time of last use if a client has created the tenant by
	// logging in. It is nil if an operator has created the tenant.
	Room *room `json:"room,omitempty"`
}

// userRecord is the stored form of a tenant's user. Its key in format.TenantUserTable combines the
// names of the tenant and the user.
type userRecord struct {
	// TenantID is the random id of the user's tenant. A later tenant of the same name has another.
	TenantID     string `json:"tenant"`
	PasswordHash string `json:"hash"`
}

func userKey(tenant, name string) string { return tenant + "/" + name }

// decodeRecord decodes a value of format.TenantTable. It returns ErrUnknown if data is nil.
func decodeRecord(name string, data []byte) (r record, _ error) {
	if data == nil {
		return r, ErrUnknown
	}
	if err := format.Tenant.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("the tenant %s: %w", name, err)
	}
	return r, nil
}

// readRecord reads a tenant's record from the store.
func (ts *Tenants) readRecord(ctx context.Context, name string) (record, error) {
	data, err := ts.opts.Values.Get(ctx, format.TenantTable, name)
	if err != nil {
		return record{}, err
	}
	return decodeRecord(name, data)
}

// decodePasswordHash returns the password hash in a stored user. It returns "" if data is nil, or
// if the user belongs to another tenant than the one with this ID.
func decodePasswordHash(tenantID string, data []byte) (string, error) {
	var u userRecord
	if data == nil {
		return "", nil
	}
	if err := format.Tenant.Unmarshal(data, &u); err != nil || u.TenantID != tenantID {
		return "", err
	}
	return u.PasswordHash, nil
}

// checkActive returns nil for an active tenant, and otherwise the error that refuses its clients.
func (r *record) checkActive() error {
	switch r.State {
	case stateActive:
		return nil
	case stateSuspended:
		return ErrSuspended
	}
	return ErrUnknown
}
