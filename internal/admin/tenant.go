package admin

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
)

// Tenants know the tenants of a server.
type Tenants interface {
	// Hold returns a tenant until release is called. It may wait. An error other than ErrNoTenant
	// and ErrSuspended means that the state is not known now.
	Hold(ctx context.Context, name string) (t *broker.Tenant, release func(), err error)
	// Active reports whether a held tenant is neither suspended nor deleted. It does no I/O.
	Active(*broker.Tenant) bool
}

// UseTenants lets operators have tenants. Call it before the first Server serves.
func (a *API) UseTenants(t Tenants) { a.tenants = t }

// The errors of Tenants.Hold.
var (
	ErrNoTenant  = errors.New("there is no such tenant")
	ErrSuspended = errors.New("the tenant is suspended")
)

// forTenants is the extension that marks an operation in the description of the API.
const forTenants = "x-tenants"

// ForTenants marks an operation as open to callers with a tenant. Its handler must keep them within
// [TenantOf]. All other operations that need a scope refuse such callers.
func ForTenants(op huma.Operation) huma.Operation {
	op.Extensions = map[string]any{forTenants: true}
	return op
}

// TenantOf returns the tenant of who has sent a request, or "".
func TenantOf(ctx context.Context) string {
	if c := CallerOf(ctx); c != nil {
		return c.Tenant
	}
	return ""
}

// Held returns the caller's tenant with its counters. It is nil without a tenant, and on the other
// nodes of a cluster.
func (c *Caller) Held() *broker.Tenant { return c.held }

// NotForTenants returns the error for something that only the broker's own operators may use.
func NotForTenants(what string) *Problem {
	return NewProblem(http.StatusForbidden, "not_for_tenants",
		what+" is not available to the operators of a tenant")
}

// refuseTenant returns why a caller with a tenant may not send a request, or nil. open says that
// the route is for tenants.
func refuseTenant(c *Caller, open bool, r *http.Request) *Problem {
	switch {
	case c == nil || c.Tenant == "":
		return nil
	case !open:
		return NotForTenants("this")
	}
	query := r.URL.Query()
	for _, name := range []string{"node", "listener", "mount_point"} {
		for _, value := range query[name] {
			if value != "" {
				return NotForTenants("the parameter " + name).WithField("query." + name)
			}
		}
	}
	return nil
}

// hold is Tenants.Hold with an error for the operator.
func (a *API) hold(ctx context.Context, name string) (*broker.Tenant, func(), *Problem) {
	if a.tenants == nil || !broker.ValidTenant(name) {
		return nil, nil, NotFound("unknown_tenant", ErrNoTenant.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	t, release, err := a.tenants.Hold(ctx, name)
	switch {
	case err == nil:
		return t, release, nil
	case errors.Is(err, ErrNoTenant):
		return nil, nil, NotFound("unknown_tenant", ErrNoTenant.Error())
	case errors.Is(err, ErrSuspended):
		return nil, nil, NewProblem(http.StatusForbidden, "tenant_suspended", ErrSuspended.Error())
	}
	return nil, nil, NewProblem(http.StatusServiceUnavailable, "tenant_unavailable",
		"the state of the tenant is not known now; try again")
}

// admit holds the tenant of a caller for one request, and makes the caller's rights depend on it.
// If it is not active, the caller can still load the console and log out.
func (a *API) admit(ctx context.Context, c *Caller) (release func()) {
	if c.held, release, c.barred = a.hold(ctx, c.Tenant); c.barred != nil {
		if c.barred.Status == http.StatusNotFound {
			c.barred = NewProblem(http.StatusForbidden, "tenant_deleted", "the tenant is deleted")
		}
		return func() {}
	}
	if limit := a.settings.Load().MemoryLimit; limit > 0 {
		c.maxAnswer = max(fairbuf.Share(limit, shareDivisor, math.MaxInt32), minAnswerBytes)
	}
	still := c.still
	c.still = func() bool { return a.tenants.Active(c.held) && still() }
	return release
}

// Within returns the tenant that a request is about: the caller's or else the one that it names in
// a field, which may be empty.
func Within(ctx context.Context, named, field string) (string, error) {
	switch own := TenantOf(ctx); {
	case own == "":
		return named, nil
	case named == "" || named == own:
		return own, nil
	}
	return "", NotFound("unknown_tenant", ErrNoTenant.Error()).WithField(field)
}

// addIn calls add, which adds an account or a key, if its tenant is active or it has none. If the
// tenant's deletion has begun meanwhile, it may have missed the new one, so addIn removes that.
func (a *API) addIn(ctx context.Context, tenant string, add func() error) error {
	if tenant == "" {
		return accountProblem(add())
	}
	t, release, p := a.hold(ctx, tenant)
	if p != nil {
		return p.WithField("body.tenant")
	}
	defer release()
	if err := add(); err != nil || a.tenants.Active(t) {
		return a.changeProblem(ctx, err)
	}
	_, again, p := a.hold(ctx, tenant)
	if p == nil {
		again()
	} else if p.Status == http.StatusNotFound {
		return cmp.Or(a.DeleteTenant(tenant), error(p))
	}
	return nil
}

// DeleteTenant deletes the operators and keys of a tenant.
func (a *API) DeleteTenant(name string) error { return a.o.Accounts.DeleteTenant(name) }

// sees reports whether the caller may know of what belongs to a tenant, or to none.
func sees(ctx context.Context, owner string) bool { return accounts.Sees(TenantOf(ctx), owner) }
