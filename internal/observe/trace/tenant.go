package trace

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
)

// The trace of a tenant is for its operators. It records only its clients, with topics as they see
// them, and nothing about listeners or settings.

// The limits for the traces of tenants, which leave most of the room to the broker's own operators.
const (
	tenantBytes   = 2 << 20
	tenantKeptFor = time.Hour

	mostOfTenant, runningOfTenant   = 4, 2
	mostOfTenants, runningOfTenants = mostTraces / 2, broker.MaxTracers / 2
)

// HasRoom reports whether a tenant may begin a trace besides all that exist.
func HasRoom(tenant string, all []Info) bool {
	var own, others struct{ kept, running int }
	for i := range all {
		n := &others
		switch all[i].Tenant {
		case "":
			continue
		case tenant:
			n = &own
		}
		if n.kept++; all[i].End == "" {
			n.running++
		}
	}
	return tenant == "" || own.kept < mostOfTenant && own.running < runningOfTenant &&
		own.kept+others.kept < mostOfTenants && own.running+others.running < runningOfTenants
}

// nextID returns the ID for a new trace. That of a tenant is random, so that it does not count the
// traces of others. The caller holds s.mu.
func (s *Traces) nextID(tenant string) int {
	if tenant == "" {
		return s.last + 1
	}
	for {
		if id := 1_000_000_000 + rand.IntN(1_000_000_000); s.all[id] == nil {
			return id
		}
	}
}

func (t *recording) keptFor() time.Duration {
	if t.request.Tenant != "" {
		return tenantKeptFor
	}
	return keptFor
}

// partyOf returns what the trace may show of a client.
func (t *recording) partyOf(c *broker.Client) *Party {
	p := &Party{
		Client: c.ID, User: c.Username, Remote: addressOf(c.RemoteAddr),
		stream: uint32(len(t.parties)),
	}
	if t.request.Tenant == "" {
		p.Tenant, p.Listener, p.Local = c.TenantName(), c.Listener, addressOf(c.LocalAddr)
	}
	return p
}

// shown returns the Tenant of a Party.
func (t *recording) shown(tenant string) string {
	if t.request.Tenant != "" {
		return ""
	}
	return tenant
}

// textOf returns what the trace may show of a reason.
func (t *recording) textOf(why *reason.Reason) string {
	if t.request.Tenant == "" {
		return why.Text
	}
	return why.TenantText()
}

// unmount returns a topic or a filter without the prefix of the trace's tenant. That may follow
// $share and a group.
func (t *recording) unmount(topic string) string {
	return strings.Replace(topic, broker.TenantPrefix(t.request.Tenant), "", 1)
}
