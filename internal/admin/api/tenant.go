package api

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/topic"
)

// A view is the mount point below which a caller sees topics, as the clients of its tenant do. It
// is empty for the broker's own operators. The caller travels with each question, so every node
// applies the view to what it answers.
type view string

func viewOf(ctx context.Context) view { return view(broker.TenantPrefix(admin.TenantOf(ctx))) }

// mount returns a topic name, or a filter without $share, as it is inside the broker.
func (v view) mount(name string) string { return string(v) + name }

// after is mount for the end of the previous page, which is empty for the first one.
func (v view) after(name string) string {
	if name == "" {
		return ""
	}
	return v.mount(name)
}

// unmount is the reverse of mount.
func (v view) unmount(name string) string { return strings.TrimPrefix(name, string(v)) }

// mountFilter returns any filter as it is inside the broker.
func (v view) mountFilter(filter string) string {
	if _, rest, shared := topic.SplitShare(filter); shared {
		return strings.TrimSuffix(filter, rest) + v.mount(rest)
	}
	return v.mount(filter)
}

// unmountFilter is the reverse of mountFilter. ok is false for a filter outside the view.
func (v view) unmountFilter(filter string) (_ string, ok bool) {
	if v == "" {
		return filter, true
	}
	if _, rest, shared := topic.SplitShare(filter); shared {
		own, ok := strings.CutPrefix(rest, string(v))
		return strings.TrimSuffix(filter, rest) + own, ok
	}
	return strings.CutPrefix(filter, string(v))
}

// hides reports whether a filter matches a name only with the mount point: a wildcard at the start
// does not match $. Both are as the caller sees them.
func (v view) hides(filter, name string) bool {
	if _, rest, shared := topic.SplitShare(filter); shared {
		filter = rest
	}
	return v != "" && strings.HasPrefix(name, "$") && !strings.HasPrefix(filter, "$")
}

// has reports whether a session is within the view.
func (v view) has(s broker.Session) bool {
	return v == "" || s.MountPoint() == string(v) && !s.Internal()
}

// detail returns a name of a node or of a mount point, unless the caller has a tenant.
func (v view) detail(name string) string {
	if v != "" {
		return ""
	}
	return name
}

// redact removes from rows what is about the broker and not about the client.
func (v view) redact(rows []Client) {
	for i := range rows {
		v.redactOne(&rows[i])
	}
}

func (v view) redactOne(c *Client) {
	if v == "" {
		return
	}
	c.Node, c.MountPoint, c.Listener = "", "", ""
	if c.Reason != reasonOfSilentNode {
		c.Reason = reason.Plain(reason.Disconnected, c.Cause)
	}
}

// A ration bounds how much the operators of tenants use of something that all operators share.
type ration struct {
	all  int
	what string

	mu    sync.Mutex
	used  map[string]int // by tenant
	total int
}

// take takes one until release is called, unless the tenant has each already. Without a tenant it
// always succeeds.
func (r *ration) take(tenant string, each int) (release func(), _ *admin.Problem) {
	if tenant == "" {
		return func() {}, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used[tenant] >= each || r.total >= r.all {
		return nil, admin.NewProblem(http.StatusTooManyRequests, "too_many_streams",
			fmt.Sprintf("too many %s are open: the limit is %d for a tenant, and %d for all",
				r.what, each, r.all)).WithHeader("Retry-After", "10")
	}
	if r.used == nil {
		r.used = map[string]int{}
	}
	r.used[tenant]++
	r.total++
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.total--
		if r.used[tenant]--; r.used[tenant] == 0 {
			delete(r.used, tenant)
		}
	}, nil
}

func (o *Operations) mountForget(a *admin.API) {
	o.forget = fanout.Add(o.Nodes, "forget-tenant",
		func(_ context.Context, name string) (struct{}, error) {
			for _, t := range o.Traces.List() {
				if t.Tenant == name {
					_ = o.Traces.Delete(t.ID) // somebody else may have done it
				}
			}
			o.tenantTree.Forget(broker.TenantPrefix(name))
			o.EventLog.Roster.Forget(func(c *roster.Client) bool { return c.Tenant == name })
			return struct{}{}, a.DeleteTenant(name)
		})
}

// ForgetTenant deletes the operators, keys, traces, gone clients and last values of a tenant on all
// nodes, so that a new tenant with its name gets none of them.
func (o *Operations) ForgetTenant(ctx context.Context, name string) error {
	found, err := o.forget.Send(admin.WithCaller(ctx, new(admin.Caller)), name, "")
	if err == nil && len(found.Missing) > 0 {
		err = fmt.Errorf("node %s has not deleted the tenant's operators and traces",
			strings.Join(found.Missing, " and "))
	}
	return err
}

// forTenants describes an operation that is open to the operators of tenants.
func forTenants(method, path, name, tag, summary string) huma.Operation {
	return admin.ForTenants(admin.Describe(method, path, name, tag, summary))
}
