package api

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/flow"
)

// Owner says whose flows and connectors a request is about.
type Owner struct {
	Tenant string `query:"tenant" json:"-" pattern:"^[a-z0-9-]{1,63}$" doc:"those of this tenant; none: the caller's own"`
}

func (o *Owner) enter(tenant string) { o.Tenant = tenant }
func (o *Owner) asked() string       { return o.Tenant }

// Owned is the name of a flow or of a connector in a path, and whose it is.
type Owned struct {
	Named
	Owner
}

// NewOwned is Owned for something that an operator makes.
type NewOwned struct {
	NewName
	Owner
}

func (n *Owned) enter(tenant string)    { n.Name = flow.Qualified(tenant, n.Name) }
func (n *NewOwned) enter(tenant string) { n.Name = flow.Qualified(tenant, n.Name) }

// owned is the input of an operation that tenants may use.
type owned[I any] interface {
	*I
	asked() string
	enter(tenant string)
}

// addOwned adds an operation that tenants may use. Its handler gets qualified names, or the tenant.
func addOwned[I, O any, P owned[I]](
	a *admin.API, scope accounts.Scope, op huma.Operation, h func(context.Context, *I) (*O, error),
) {
	admin.Add(a, scope, admin.ForTenants(op), func(ctx context.Context, in *I) (*O, error) {
		tenant, err := admin.Within(ctx, P(in).asked(), "query.tenant")
		if err != nil {
			return nil, err
		}
		if P(in).enter(tenant); tenant != "" {
			admin.Note(ctx, slog.String("tenant", tenant))
		}
		return h(ctx, in)
	})
}

// remover returns the step that deletes the flows of a tenant. All nodes must confirm it, or a
// later tenant of that name could get its queues.
func (s *routes) remover() func(context.Context, string) error {
	q := fanout.Add(s.Nodes, "forget-flows",
		func(_ context.Context, name string) (struct{}, error) {
			return struct{}{}, s.Flows.ForgetTenant(name)
		})
	return func(ctx context.Context, name string) error {
		if err := s.Flows.RemoveTenant(name); err != nil {
			return err
		}
		found, err := q.Send(admin.WithCaller(ctx, new(admin.Caller)), name, "")
		if err == nil && len(found.Missing) > 0 {
			return fmt.Errorf("node %s may still have its flows",
				strings.Join(found.Missing, " and "))
		}
		return err
	}
}
