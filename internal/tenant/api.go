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
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// Tenant is a tenant as the API shows it. A room is a tenant that a client has created by logging
// in.
type Tenant struct {
	// Name is unique among the tenants, and is part of the logins of the tenant's clients.
	Name string `json:"name"`
	// State is "active", "suspended" or "deleting".
	State string `json:"state" enum:"active,suspended,deleting"`
	// Created is when the tenant was created.
	Created  time.Time `json:"created"`
	Room     bool      `json:"room" doc:"a login has created it, and it ends after a week without use"`
	Limits   string    `json:"limits" doc:"limit lines, which replace those of the broker"`
	Rules    string    `json:"rules" doc:"as in a rules_file; empty: none"`
	Warnings []string  `json:"warnings,omitempty" doc:"about the rules, after a change"`
	// Logins has the listeners at which the clients of the tenant can log in.
	Logins []TenantLogin `json:"logins,omitempty" doc:"how its clients log in; only when one tenant is read"`
}

// toAPI returns the tenant as the API shows it.
func (r *record) toAPI(name string) Tenant {
	return Tenant{
		Name: name, State: r.State, Created: r.Created.Truncate(time.Second),
		Room: r.Room != nil, Limits: r.Limits, Rules: r.Rules,
	}
}

// Named is the parameter of an operation about one tenant.
type Named struct {
	// Name is the name of the tenant.
	Name string `path:"name" maxLength:"63"`
}

// Paging are the parameters of a list of names.
type Paging struct {
	Prefix string `query:"prefix" maxLength:"256" doc:"only names that begin with it"`
	After  string `query:"after" maxLength:"256" doc:"next of the previous page"`
	// Limit is the highest number of items in the page.
	Limit int `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// TenantPage is a part of the tenants, in the order of their names.
type TenantPage struct { //nolint:revive // its name in the description of the API
	// Items are the tenants of this page.
	Items []Tenant `json:"items" nullable:"false"`
	Next  string   `json:"next,omitempty" doc:"the parameter after for the next page"`
}

// newTenant is the request that creates a tenant.
type newTenant struct {
	Body struct {
		Name string `json:"name" doc:"1 to 63 of a-z, 0-9 and -"`
		// Limits has the tenant's rate limits and quotas, as lines of a rules file.
		Limits string `json:"limits,omitempty" maxLength:"16384"`
		// Rules has the tenant's own rules, as in a rules_file.
		Rules string `json:"rules,omitempty" maxLength:"65536"`
	}
}

// tenantChange is the request that changes a tenant's state or limits.
type tenantChange struct {
	Named
	Body struct {
		// State is the new state. If it is empty, the state stays.
		State string `json:"state,omitempty" enum:"active,suspended"`
		// Limits replaces the tenant's rate limits and quotas. If it is nil, they stay.
		Limits *string `json:"limits,omitempty" maxLength:"16384"`
	}
}

// rulesChange is the request that replaces a tenant's rules.
type rulesChange struct {
	Named
	Body struct {
		// Rules is the new text, as in a rules_file.
		Rules string `json:"rules" maxLength:"65536"`
	}
}

// oneTenant is a response with one tenant.
type oneTenant struct{ Body Tenant }

// operation describes an operation of the API. A status of 0 means the default status.
func operation(method, path, name, summary string, status int) huma.Operation {
	op := admin.Describe(method, path, name, "Tenants", summary)
	op.DefaultStatus = status
	return op
}

// Routes adds the operations about tenants, their users and their usage.
func (ts *Tenants) Routes(a *admin.API) {
	const all, one = "/tenants", "/tenants/{name}"
	admin.Add(a, accounts.ReadAccess, operation(http.MethodGet, all, "list-tenants",
		"List the tenants", 0), ts.listTenants)
	admin.Add(a, accounts.WriteAccess, operation(http.MethodPost, all, "create-tenant",
		"Create a tenant", http.StatusCreated), ts.createTenant)
	admin.Add(a, accounts.ReadAccess, admin.ForTenants(operation(http.MethodGet, one, "get-tenant",
		"Get a tenant", 0)), ts.getTenant)
	admin.Add(a, accounts.WriteAccess, operation(http.MethodPatch, one, "change-tenant",
		"Suspend or resume a tenant, or replace its limits", 0), ts.changeTenant)
	admin.Add(a, accounts.WriteAccess, operation(http.MethodDelete, one, "delete-tenant",
		"Begin to delete a tenant with all its data. It is listed until that has ended",
		http.StatusAccepted), ts.deleteTenant)
	admin.Add(a, accounts.WriteAccess, admin.ForTenants(operation(http.MethodPut, one+"/rules",
		"set-tenant-rules", "Replace a tenant's rules. What they deny is ended", 0)), ts.putRules)
	ts.userRoutes(a)
	op := operation(http.MethodGet, "/usage", "get-usage", "Get the usage of tenants", 0)
	op.Responses = map[string]*huma.Response{"200": {
		Description: "OK",
		Content:     map[string]*huma.MediaType{"application/json": {}, "text/csv": {}},
	}}
	admin.Add(a, accounts.ReadClients, admin.ForTenants(op), ts.getUsage)
}

// check returns an error unless the name is valid and the caller may access that tenant.
func (n *Named) check(ctx context.Context) error {
	admin.Note(ctx, slog.String("tenant", n.Name))
	if own := admin.TenantOf(ctx); !broker.ValidTenant(n.Name) || own != "" && own != n.Name {
		return Problem(ErrUnknown)
	}
	return nil
}

// Problem converts an error of this package to the error that the API sends.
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
		// The text of this error is not sent, because it may name nodes and files.
	case errors.Is(err, sharded.ErrUnavailable):
		return admin.NewProblem(http.StatusServiceUnavailable, "store_unavailable",
			"the store is full, or a shard has no quorum: try again. If this was a change, it may "+
				"have taken effect")
	}
	if disagreement := admin.Disagreement(err); disagreement != nil {
		return disagreement
	}
	return err
}

// scanPage returns a page of the values whose keys begin with keyPrefix. It removes keyPrefix from
// their keys.
func (ts *Tenants) scanPage(
	ctx context.Context, table, keyPrefix string, paging *Paging,
) (_ []store.Value, next string, _ error) {
	all, err := ts.opts.Values.Scan(ctx,
		store.Range{
			Table: table, Prefix: keyPrefix + paging.Prefix, After: keyPrefix + paging.After,
		}, paging.Limit+1)
	for i := range all {
		all[i].Key = all[i].Key[len(keyPrefix):]
	}
	if len(all) > paging.Limit {
		all = all[:paging.Limit]
		next = all[len(all)-1].Key
	}
	return all, next, Problem(err)
}

func (ts *Tenants) listTenants(
	ctx context.Context, in *Paging,
) (*struct{ Body TenantPage }, error) {
	all, next, err := ts.scanPage(ctx, format.TenantTable, "", in)
	if err != nil {
		return nil, err
	}
	page := TenantPage{Items: make([]Tenant, len(all)), Next: next}
	for i, v := range all {
		r, err := decodeRecord(v.Key, v.Data)
		if err != nil {
			return nil, Problem(err)
		}
		page.Items[i] = r.toAPI(v.Key)
	}
	return &struct{ Body TenantPage }{page}, nil
}

func (ts *Tenants) getTenant(ctx context.Context, in *Named) (*oneTenant, error) {
	if err := in.check(ctx); err != nil {
		return nil, err
	}
	r, err := ts.readRecord(ctx, in.Name)
	out := &oneTenant{r.toAPI(in.Name)}
	out.Body.Logins = loginsOf(ts.config.Load(), in.Name, r.Room != nil)
	return out, Problem(err)
}

// checkLimitsAndRules parses the texts of limits and rules. It returns their warnings, or an error
// for the API.
func checkLimitsAndRules(
	ctx context.Context, name, limits, rules string,
) (warnings []string, _ error) {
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

func (ts *Tenants) createTenant(ctx context.Context, in *newTenant) (*oneTenant, error) {
	b := &in.Body
	if !broker.ValidTenant(b.Name) {
		return nil, admin.Invalid("body.name",
			fmt.Sprintf("expected 1 to 63 of a-z, 0-9 and -, not %.80q", b.Name))
	}
	admin.Note(ctx, slog.String("tenant", b.Name))
	if !ts.config.Load().HasTenants() {
		return nil, admin.NewProblem(http.StatusConflict, "no_listener",
			"no listener has tenants: add tenant_from to one, and reload")
	}
	warnings, err := checkLimitsAndRules(ctx, b.Name, b.Limits, b.Rules)
	if err != nil {
		return nil, err
	}
	r, err := ts.createRecord(ctx, b.Name, record{Limits: b.Limits, Rules: b.Rules})
	out := &oneTenant{r.toAPI(b.Name)}
	out.Body.Warnings = warnings
	return out, Problem(err)
}

// editTenant applies change to a tenant's record for a request. limits and rules are the texts in
// the request, which are checked first.
func (ts *Tenants) editTenant(
	ctx context.Context, n *Named, limits, rules string, change func(*record),
) (*oneTenant, error) {
	if err := n.check(ctx); err != nil {
		return nil, err
	}
	warnings, err := checkLimitsAndRules(ctx, n.Name, limits, rules)
	if err != nil {
		return nil, err
	}
	r, err := ts.updateRecord(ctx, n.Name, func(r *record) error {
		change(r)
		return nil
	})
	out := &oneTenant{r.toAPI(n.Name)}
	out.Body.Warnings = warnings
	return out, Problem(err)
}

func (ts *Tenants) changeTenant(ctx context.Context, in *tenantChange) (*oneTenant, error) {
	b := &in.Body
	admin.Note(ctx, slog.String("state", b.State))
	return ts.editTenant(ctx, &in.Named, *cmp.Or(b.Limits, new(string)), "", func(r *record) {
		if r.State == stateSuspended && b.State == stateActive && r.Room != nil {
			// A room that was suspended for long would otherwise expire at once.
			r.Room.LastUsed = time.Now()
		}
		r.State = cmp.Or(b.State, r.State)
		r.Limits = *cmp.Or(b.Limits, &r.Limits)
	})
}

func (ts *Tenants) putRules(ctx context.Context, in *rulesChange) (*oneTenant, error) {
	return ts.editTenant(ctx, &in.Named, "", in.Body.Rules,
		func(r *record) { r.Rules = in.Body.Rules })
}

func (ts *Tenants) deleteTenant(ctx context.Context, in *Named) (*oneTenant, error) {
	return ts.editTenant(ctx, in, "", "", func(r *record) { r.State = stateDeleting })
}
