package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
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

// refuseTenant returns the answer to a caller with a tenant, and nil for all others.
func refuseTenant(c *Caller) *Problem {
	if c == nil || c.Tenant == "" {
		return nil
	}
	return NewProblem(http.StatusForbidden, "not_for_tenants",
		"this is not available to the operators of a tenant")
}
