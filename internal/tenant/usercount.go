package tenant

import (
	"context"
	"fmt"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// maxUsers is the number of users up to which the operators of a tenant may add more. The operators
// of the broker may exceed it.
const maxUsers = 100_000

var errTooManyUsers = fmt.Errorf("the tenant has reached the limit of %d users: delete some, or "+
	"ask an operator of the broker to add more", maxUsers)

// countUsers returns how many users a tenant has. It scans them at most once a minute, so it may
// miss what other nodes have changed in that time.
func (ts *Tenants) countUsers(ctx context.Context, name, id string) (int, error) {
	ts.mu.Lock()
	count, known := ts.userCounts[id]
	ts.mu.Unlock()
	if known {
		return count, nil
	}
	users := store.Range{Table: format.TenantUserTable, Prefix: userKey(name, "")}
	err := sharded.Scanner(ts.opts.Values.Scan).Each(ctx, users,
		func(page []store.Value) (string, error) {
			count += len(page)
			return "", nil
		})
	if err != nil {
		return 0, err
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.userCounts[id] = count
	return count, nil
}

// adjustUserCount notes that a tenant has got or lost users.
func (ts *Tenants) adjustUserCount(id string, change int) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if _, known := ts.userCounts[id]; known {
		ts.userCounts[id] += change
	}
}

// forgetUserCounts makes countUsers scan again.
func (ts *Tenants) forgetUserCounts(context.Context) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	clear(ts.userCounts)
}

// checkUserLimit returns an error if the operator of a tenant may not add a user to it.
func (ts *Tenants) checkUserLimit(ctx context.Context, name, id string) error {
	if admin.TenantOf(ctx) == "" {
		return nil
	}
	count, err := ts.countUsers(ctx, name, id)
	if err == nil && count >= maxUsers {
		return errTooManyUsers
	}
	return err
}
