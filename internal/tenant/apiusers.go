package tenant

import (
	"context"
	"errors"
	"log/slog"
	"net/http"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/mqtt"
)

// UserOfTenant is a user of a tenant's MQTT clients.
type UserOfTenant struct {
	Name string `json:"name"`
}

// UsersOfTenant is a part of a tenant's users, in the order of their names.
type UsersOfTenant struct {
	// Items are the users of this page.
	Items []UserOfTenant `json:"items" nullable:"false"`
	Next  string         `json:"next,omitempty" doc:"the parameter after for the next page"`
}

// NamedUser are the parameters of an operation about one user.
type NamedUser struct {
	Named
	// User is the user's name within the tenant.
	User string `path:"user" maxLength:"256"`
}

// usersQuery has the parameters of a request for a page of users.
type usersQuery struct {
	Named
	Paging
}

// passwordChange is the request that adds a user or changes a user's password.
type passwordChange struct {
	NamedUser
	Body struct {
		Password string `json:"password" minLength:"1" maxLength:"4096"`
	}
}

// changedUser names a user who has got a password, for the other nodes.
type changedUser struct{ Tenant, User string }

// userRoutes adds the operations about the users of a tenant.
func (ts *Tenants) userRoutes(a *admin.API) {
	const all, one = "/tenants/{name}/users", "/tenants/{name}/users/{user}"
	admin.Add(a, accounts.ReadAccess, admin.ForTenants(operation(http.MethodGet, all,
		"list-tenant-users", "List a tenant's users", 0)), ts.listUsers)
	admin.Add(a, accounts.WriteAccess, admin.ForTenants(operation(http.MethodPut, one,
		"set-tenant-user",
		"Add a user, or change the password. Clients with the old one are disconnected", 0)),
		ts.putUser)
	admin.Add(a, accounts.WriteAccess, admin.ForTenants(operation(http.MethodDelete, one,
		"delete-tenant-user", "Delete a user, and end its sessions and delayed messages", 0)),
		ts.deleteUser)
}

func (ts *Tenants) listUsers(
	ctx context.Context, in *usersQuery,
) (*struct{ Body UsersOfTenant }, error) {
	if _, err := ts.getTenant(ctx, &in.Named); err != nil {
		return nil, err
	}
	all, next, err := ts.scanPage(ctx, format.TenantUserTable, userKey(in.Name, ""), &in.Paging)
	page := UsersOfTenant{Items: make([]UserOfTenant, len(all)), Next: next}
	for i, v := range all {
		page.Items[i].Name = v.Key
	}
	return &struct{ Body UsersOfTenant }{page}, err
}

func (n *NamedUser) check(ctx context.Context) error {
	admin.Note(ctx, slog.String("user", n.User))
	if err := auth.CheckName(n.User); err != nil {
		return admin.Invalid("path.user", err.Error())
	}
	// A browser would resolve such a path, and send the request to the tenant instead.
	if n.User == "." || n.User == ".." {
		return admin.Invalid("path.user", "expected another name than . or ..")
	}
	return n.Named.check(ctx)
}

// putUser adds a user or changes a password. All new hashes cost the same, so that the time of a
// login does not reveal which users exist.
func (ts *Tenants) putUser(ctx context.Context, in *passwordChange) (*struct{}, error) {
	if err := in.check(ctx); err != nil {
		return nil, err
	}
	from := &broker.Client{RemoteAddr: admin.AddressOf(ctx)}
	// The time for the hash is charged to the caller's tenant.
	from.Tenant = admin.CallerOf(ctx).Held()
	hash, err := ts.opts.Gate.NewHash(ctx, from, auth.PBKDF2, []byte(in.Body.Password))
	if errors.Is(err, mqtt.ServerBusy) {
		return nil, admin.NewProblem(http.StatusServiceUnavailable, "busy", err.Error())
	}
	if err != nil {
		return nil, admin.Invalid("body.password", err.Error())
	}
	if err := ts.setUser(ctx, in.Name, in.User, hash.String()); err != nil {
		return nil, Problem(err)
	}
	// A node that misses this keeps its bans until they end.
	_, _ = ts.passwordRequest.Send(ctx, changedUser{in.Name, in.User}, "")
	return nil, nil
}

// deleteUser also ends what is left of a user that is gone already.
func (ts *Tenants) deleteUser(
	ctx context.Context, in *NamedUser,
) (*struct{ Body removal.Ended }, error) {
	if err := in.check(ctx); err != nil {
		return nil, err
	}
	user, isUnknown := removal.Users{Tenant: in.Name, Names: []string{in.User}}, false
	ended, err := ts.opts.Remover.Remove(ctx, user, func() error {
		err := ts.setUser(ctx, in.Name, in.User, "")
		isUnknown = errors.Is(err, errNoUser)
		if isUnknown {
			return nil
		}
		return err
	})
	if err == nil && isUnknown && ended.IsEmpty() {
		err = errNoUser
	}
	if ended.Incomplete != "" && admin.TenantOf(ctx) != "" { // The cause may name nodes.
		ended.Incomplete = "the broker has not reached all sessions"
	}
	return &struct{ Body removal.Ended }{ended}, Problem(err)
}

// WithoutLogin returns those of some usernames that a tenant does not have. This node then admits
// none of their clients by an earlier password.
func (ts *Tenants) WithoutLogin(
	ctx context.Context, tenant string, names []string,
) (missing []string, _ error) {
	for _, name := range names {
		stored, err := ts.opts.Values.Get(ctx, format.TenantUserTable, userKey(tenant, name))
		if err != nil {
			return nil, err
		}
		if stored == nil {
			missing = append(missing, name)
		}
	}
	return missing, ts.reloadIfHeld(ctx, tenant)
}
