package tenant

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/metrics"
)

// maxTenantsInMetrics is how many tenants have metrics.
const maxTenantsInMetrics = 100

// tenantMetrics are the metrics of one tenant.
type tenantMetrics struct {
	*heldTenant
	// connections is the number of the tenant's clients that are connected to this node.
	connections int
	// messages is the number of messages that this node has received from and sent to those
	// clients.
	messages int64
}

// largestTenants returns the tenants with the most connections. Among equals, those with more
// messages come first.
func (ts *Tenants) largestTenants() []tenantMetrics {
	ts.mu.Lock()
	all := make([]tenantMetrics, 0, len(ts.held))
	for _, held := range ts.held {
		if held.current.Load() != nil {
			messages := held.Used(broker.UseReceived) + held.Used(broker.UseSent)
			all = append(all, tenantMetrics{held, len(held.clients), messages})
		}
	}
	ts.mu.Unlock()
	slices.SortFunc(all, func(a, b tenantMetrics) int {
		return cmp.Or(b.connections-a.connections, cmp.Compare(b.messages, a.messages),
			strings.Compare(a.Name, b.Name))
	})
	return all[:min(len(all), maxTenantsInMetrics)]
}

// Metrics returns the metrics of the largest tenants.
func (ts *Tenants) Metrics() []metrics.Metric {
	source := metrics.NewSource(ts.largestTenants)
	of := func(m metrics.Metric, value func(tenantMetrics) int64) metrics.Metric {
		m.Labels = []string{"tenant"}
		return source.Metric(m, func(all []tenantMetrics, add metrics.Adder) {
			for _, f := range all {
				add(float64(value(f)), f.Name)
			}
		})
	}
	counter := func(name, unit, help string, u broker.Use) metrics.Metric {
		return of(metrics.Metric{Name: name, Kind: metrics.Counter, Unit: unit, Help: help},
			func(f tenantMetrics) int64 { return f.Used(u) })
	}
	return []metrics.Metric{
		of(metrics.Metric{
			Name: "unio_tenant_connections", Kind: metrics.Gauge,
			Help: "Connected clients of a tenant. Only the 100 tenants with the most have metrics.",
		}, func(f tenantMetrics) int64 { return int64(f.connections) }),
		counter("unio_tenant_messages_received_total", "", "Messages from a tenant's clients.",
			broker.UseReceived),
		counter("unio_tenant_messages_sent_total", "", "Messages to a tenant's clients.",
			broker.UseSent),
		counter("unio_tenant_received_bytes_total", "bytes", "Payloads from a tenant's clients.",
			broker.UseReceivedBytes),
		counter("unio_tenant_sent_bytes_total", "bytes", "Payloads to a tenant's clients.",
			broker.UseSentBytes),
		counter("unio_tenant_refusals_total", "", "A tenant's requests that a limit has refused.",
			broker.UseRefusals),
	}
}

// Problems returns the deletions that are stuck, and usage that cannot be stored.
func (ts *Tenants) Problems(c *admin.Caller) (all []api.Finding) {
	if c != nil && c.Tenant != "" {
		return nil
	}
	warn := func(n int, text string) {
		all = append(all,
			api.Finding{Kind: "broker", Severity: api.SeverityWarning, Count: n, Text: text})
	}
	if err := ts.usage.Err(); err != nil {
		warn(1, "the usage of tenants waits in memory: "+err.Error())
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	var stuck []string
	for name, deletion := range ts.deletions {
		if deletion.lastErr != nil {
			stuck = append(stuck, name)
		}
	}
	if len(stuck) > 0 {
		name := slices.Min(stuck)
		warn(len(stuck),
			fmt.Sprintf("the tenant %s is not deleted yet: %v", name, ts.deletions[name].lastErr))
	}
	return all
}
