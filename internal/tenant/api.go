package tenant

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// Tenant is a tenant as the API shows it.
type Tenant struct {
	Name     string    `json:"name"`
	State    string    `json:"state" enum:"active,suspended,deleting"`
	Created  time.Time `json:"created"`
	Room     bool      `json:"room" doc:"a login has created it, and it ends after a week without use"`
	Limits   string    `json:"limits" doc:"limit lines, which replace those of the broker"`
	Rules    string    `json:"rules" doc:"as in a rules_file; empty: none"`
	Warnings []string  `json:"warnings,omitempty" doc:"about the rules, after a change"`
}

func (r *record) describe(name string) Tenant {
	return Tenant{
		Name: name, State: r.State, Created: r.Created, Room: r.Room != nil, Limits: r.Limits,
		Rules: r.Rules,
	}
}

// Named is the parameter of an operation about one tenant.
type Named struct {
	Name string `path:"name" maxLength:"63"`
}

// Paging are the parameters of a list of names.
type Paging struct {
	Prefix string `query:"prefix" maxLength:"256" doc:"only names that begin with it"`
	After  string `query:"after" maxLength:"256" doc:"next of the previous page"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// TenantPage is a part of the tenants, in the order of their names.
type TenantPage struct { //nolint:revive // its name in the description of the API
	Items []Tenant `json:"items" nullable:"false"`
	Next  string   `json:"next,omitempty" doc:"the parameter after for the next page"`
}

type newTenant struct {
	Body struct {
		Name   string `json:"name" doc:"1 to 63 of a-z, 0-9 and -"`
		Limits string `json:"limits,omitempty" maxLength:"16384"`
		Rules  string `json:"rules,omitempty" maxLength:"65536"`
	}
}

type tenantChange struct {
	Named
	Body struct {
		State  string  `json:"state,omitempty" enum:"active,suspended"`
		Limits *string `json:"limits,omitempty" maxLength:"16384"`
	}
}

type rulesChange struct {
	Named
	Body struct {
		Rules string `json:"rules" maxLength:"65536"`
	}
}

type oneTenant struct{ Body Tenant }

func describe(method, path, name, summary string, status int) huma.Operation {
	op := admin.Describe(method, path, name, "Tenants", summary)
	op.DefaultStatus = status
	return op
}

// Routes adds the operations about tenants, their users and their usage.
func (ts *Tenants) Routes(a *admin.API) {
	const all, one = "/tenants", "/tenants/{name}"
	admin.Add(a, accounts.ReadAccess, describe(http.MethodGet, all, "list-tenants",
		"List the tenants", 0), ts.list)
	admin.Add(a, accounts.WriteAccess, describe(http.MethodPost, all, "create-tenant",
		"Create a tenant", http.StatusCreated), ts.post)
	admin.Add(a, accounts.ReadAccess, admin.ForTenants(describe(http.MethodGet, one, "get-tenant",
		"Get a tenant", 0)), ts.get)
	admin.Add(a, accounts.WriteAccess, describe(http.MethodPatch, one, "change-tenant",
		"Suspend or resume a tenant, or replace its limits", 0), ts.patch)
	admin.Add(a, accounts.WriteAccess, describe(http.MethodDelete, one, "delete-tenant",
		"Begin to delete a tenant with all its data. It is listed until that has ended",
		http.StatusAccepted), ts.delete)
	admin.Add(a, accounts.WriteAccess, admin.ForTenants(describe(http.MethodPut, one+"/rules",
		"set-tenant-rules", "Replace a tenant's rules. What they deny is ended", 0)), ts.putRules)
	ts.userRoutes(a)
	op := describe(http.MethodGet, "/usage", "get-usage", "Get the usage of tenants", 0)
	op.Responses = map[string]*huma.Response{"200": {
		Description: "OK",
		Content:     map[string]*huma.MediaType{"application/json": {}, "text/csv": {}},
	}}
	admin.Add(a, accounts.ReadClients, admin.ForTenants(op), ts.report)
}

// check returns an error unless the caller may know the tenant.
func (n *Named) check(ctx context.Context) error {
	admin.Note(ctx, slog.String("tenant", n.Name))
	if own := admin.TenantOf(ctx); !broker.ValidTenant(n.Name) || own != "" && own != n.Name {
		return Problem(ErrUnknown)
	}
	return nil
}

// Problem returns an error as the API sends it.
func Problem(err error) error {
	switch {
	case errors.Is(err, ErrUnknown):
		return admin.NotFound("unknown_tenant", err.Error())
	case errors.Is(err, ErrSuspended):
		return admin.NewProblem(http.StatusConflict, "tenant_suspended", err.Error())
	case errors.Is(err, errNoUser):
		return admin.NotFound("unknown_user", err.Error())
	case errors.Is(err, errTooManyUsers):
		return admin.NewProblem(http.StatusConflict, "too_many", err.Error())
	case errors.Is(err, errExists):
		return admin.NewProblem(http.StatusConflict, "tenant_exists", err.Error())
	case errors.Is(err, errDeleting):
		return admin.NewProblem(http.StatusConflict, "tenant_deleting", err.Error())
	case errors.Is(err, format.ErrNewer):
		return admin.NewProblem(http.StatusConflict, "newer_format", err.Error())
	case errors.Is(err, sharded.ErrUnavailable): // its details may name nodes and files
		return admin.NewProblem(http.StatusServiceUnavailable, "store_unavailable",
			"the store is full, or a shard has no quorum: try again. If this was a change, it may "+
				"have taken effect")
	}
	return cmp.Or(admin.Disagreement(err), err)
}

// scan returns a page of the keys below a prefix, without that prefix.
func (ts *Tenants) scan(
	ctx context.Context, table, below string, p *Paging,
) (_ []store.Value, next string, _ error) {
	all, err := ts.o.Values.Scan(ctx,
		store.Range{Table: table, Prefix: below + p.Prefix, After: below + p.After}, p.Limit+1)
	for i := range all {
		all[i].Key = all[i].Key[len(below):]
	}
	if len(all) > p.Limit {
		all, next = all[:p.Limit], all[p.Limit-1].Key
	}
	return all, next, Problem(err)
}

func (ts *Tenants) list(ctx context.Context, in *Paging) (*struct{ Body TenantPage }, error) {
	all, next, err := ts.scan(ctx, format.TenantTable, "", in)
	if err != nil {
		return nil, err
	}
	page := TenantPage{Items: make([]Tenant, len(all)), Next: next}
	for i, v := range all {
		r, err := decodeRecord(v.Key, v.Data)
		if err != nil {
			return nil, Problem(err)
		}
		page.Items[i] = r.describe(v.Key)
	}
	return &struct{ Body TenantPage }{page}, nil
}

func (ts *Tenants) get(ctx context.Context, in *Named) (*oneTenant, error) {
	if err := in.check(ctx); err != nil {
		return nil, err
	}
	r, err := ts.read(ctx, in.Name)
	return &oneTenant{r.describe(in.Name)}, Problem(err)
}

// checkTexts returns the warnings about limits and rules, or their mistakes.
func checkTexts(ctx context.Context, name, limits, rules string) (warnings []string, _ error) {
	if _, _, err := acl.ParseTenant(name, limits, ""); err != nil {
		return nil, admin.Invalid("body.limits", err.Error())
	}
	_, all, err := acl.ParseTenant(name, "", rules)
	if err != nil {
		return nil, admin.Invalid("body.rules", err.Error())
	}
	for _, w := range all {
		warnings = append(warnings, w.String())
	}
	admin.Note(ctx, slog.String("text", fmt.Sprintf("%.1000s", limits+rules)))
	return warnings, nil
}

func (ts *Tenants) post(ctx context.Context, in *newTenant) (*oneTenant, error) {
	b := &in.Body
	if !broker.ValidTenant(b.Name) {
		return nil, admin.Invalid("body.name",
			fmt.Sprintf("expected 1 to 63 of a-z, 0-9 and -, not %.80q", b.Name))
	}
	admin.Note(ctx, slog.String("tenant", b.Name))
	if !ts.inForce.Load().HasTenants() {
		return nil, admin.NewProblem(http.StatusConflict, "no_listener",
			"no listener has tenants: add tenant_from to one, and reload")
	}
	warnings, err := checkTexts(ctx, b.Name, b.Limits, b.Rules)
	if err != nil {
		return nil, err
	}
	r, err := ts.create(ctx, b.Name, record{Limits: b.Limits, Rules: b.Rules})
	out := &oneTenant{r.describe(b.Name)}
	out.Body.Warnings = warnings
	return out, Problem(err)
}

// edit changes a tenant for a request. limits and rules are the texts that it has brought.
func (ts *Tenants) edit(
	ctx context.Context, n *Named, limits, rules string, change func(*record),
) (*oneTenant, error) {
	if err := n.check(ctx); err != nil {
		return nil, err
	}
	warnings, err := checkTexts(ctx, n.Name, limits, rules)
	if err != nil {
		return nil, err
	}
	r, err := ts.update(ctx, n.Name, func(r *record) error {
		change(r)
		return nil
	})
	out := &oneTenant{r.describe(n.Name)}
	out.Body.Warnings = warnings
	return out, Problem(err)
}

func (ts *Tenants) patch(ctx context.Context, in *tenantChange) (*oneTenant, error) {
	b := &in.Body
	admin.Note(ctx, slog.String("state", b.State))
	return ts.edit(ctx, &in.Named, *cmp.Or(b.Limits, new(string)), "", func(r *record) {
		if r.State == suspended && b.State == active && r.Room != nil {
			r.Room.Used = time.Now() // or it might end at once
		}
		r.State, r.Limits = cmp.Or(b.State, r.State), *cmp.Or(b.Limits, &r.Limits)
	})
}

func (ts *Tenants) putRules(ctx context.Context, in *rulesChange) (*oneTenant, error) {
	return ts.edit(ctx, &in.Named, "", in.Body.Rules, func(r *record) { r.Rules = in.Body.Rules })
}

func (ts *Tenants) delete(ctx context.Context, in *Named) (*oneTenant, error) {
	return ts.edit(ctx, in, "", "", func(r *record) { r.State = deleting })
}
