package tenant

import (
	"context"
	"errors"
	"log/slog"
	"net/http"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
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
	Items []UserOfTenant `json:"items" nullable:"false"`
	Next  string         `json:"next,omitempty" doc:"the parameter after for the next page"`
}

// NamedUser are the parameters of an operation about one user.
type NamedUser struct {
	Named
	User string `path:"user" maxLength:"256"`
}

type usersQuery struct {
	Named
	Paging
}

type passwordChange struct {
	NamedUser
	Body struct {
		Password string `json:"password" minLength:"1" maxLength:"4096"`
	}
}

func (ts *Tenants) userRoutes(a *admin.API) {
	const all, one = "/tenants/{name}/users", "/tenants/{name}/users/{user}"
	admin.Add(a, accounts.ReadAccess, admin.ForTenants(describe(http.MethodGet, all,
		"list-tenant-users", "List a tenant's users", 0)), ts.listUsers)
	admin.Add(a, accounts.WriteAccess, admin.ForTenants(describe(http.MethodPut, one,
		"set-tenant-user",
		"Add a user, or change the password. Clients with the old one are disconnected", 0)),
		ts.putUser)
	admin.Add(a, accounts.WriteAccess, admin.ForTenants(describe(http.MethodDelete, one,
		"delete-tenant-user", "Delete a user, and disconnect the clients", 0)), ts.deleteUser)
}

func (ts *Tenants) listUsers(
	ctx context.Context, in *usersQuery,
) (*struct{ Body UsersOfTenant }, error) {
	if _, err := ts.get(ctx, &in.Named); err != nil {
		return nil, err
	}
	all, next, err := ts.scan(ctx, format.TenantUserTable, userKey(in.Name, ""), &in.Paging)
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
	if n.User == "." || n.User == ".." { // a browser would send its requests to the tenant
		return admin.Invalid("path.user", "expected another name than . or ..")
	}
	return n.Named.check(ctx)
}

// putUser always hashes alike, so the time of a login does not tell which users exist.
func (ts *Tenants) putUser(ctx context.Context, in *passwordChange) (*struct{}, error) {
	if err := in.check(ctx); err != nil {
		return nil, err
	}
	from := &broker.Client{RemoteAddr: admin.AddressOf(ctx)}
	from.Tenant = admin.CallerOf(ctx).Held() // so the hash counts for its share of the cores
	hash, err := ts.o.Gate.NewHash(ctx, from, auth.PBKDF2, []byte(in.Body.Password))
	if errors.Is(err, mqtt.ServerBusy) {
		return nil, admin.NewProblem(http.StatusServiceUnavailable, "busy", err.Error())
	}
	if err != nil {
		return nil, admin.Invalid("body.password", err.Error())
	}
	return nil, Problem(ts.setUser(ctx, in.Name, in.User, hash.String()))
}

func (ts *Tenants) deleteUser(ctx context.Context, in *NamedUser) (*struct{}, error) {
	if err := in.check(ctx); err != nil {
		return nil, err
	}
	return nil, Problem(ts.setUser(ctx, in.Name, in.User, ""))
}
