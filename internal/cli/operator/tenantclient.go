package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/client"
)

func isUnknownClient(err error) bool {
	p, ok := errors.AsType[*client.Problem](err)
	return ok && p.Code == "unknown_client"
}

// splitClientName splits ID@TENANT, which is how "unio status" names the client of a tenant.
func splitClientName(name string) (id, tenant string, ok bool) {
	at := strings.LastIndexByte(name, '@')
	if at <= 0 || at == len(name)-1 {
		return "", "", false
	}
	return name[:at], name[at+1:], true
}

// askInTenant looks for the client that a name such as pump@acme stands for. It returns notFound if
// there is none.
func askInTenant(
	ctx context.Context, c *client.Client, name string, notFound error,
) (*detail, error) {
	id, tenant, ok := splitClientName(name)
	if !ok {
		return nil, notFound
	}
	// With the key of a tenant, the broker would answer with that tenant's own client of this id.
	var me struct{ Tenant string }
	if err := c.Do(ctx, http.MethodGet, "/me", nil, nil, &me); err != nil {
		return nil, err
	}
	if me.Tenant != "" && me.Tenant != tenant {
		return nil, notFound
	}
	d := &detail{id: id}
	if err := d.ask(ctx, c, broker.TenantPrefix(tenant)); err != nil {
		return nil, notFound
	}
	return d, nil
}

// withTenantHint adds to an error how to name the client of a tenant. A command that changes
// something does not guess whether ID@TENANT was meant.
func withTenantHint(err error, name string) error {
	p, isProblem := errors.AsType[*client.Problem](err)
	hint := tenantHint(name)
	if hint == "" || !isProblem || !isUnknownClient(p) {
		return err
	}
	p.Detail += hint
	return p
}

// tenantHint returns a further sentence for a name such as pump@acme, and "" for any other.
func tenantHint(name string) string {
	id, tenant, hasTenant := splitClientName(name)
	if !hasTenant {
		return ""
	}
	return fmt.Sprintf(". For a client of the tenant %s, use the id %q with --mount-point '%s'",
		tenant, id, broker.TenantPrefix(tenant))
}
