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

// maxLabels is how many tenants have metrics.
const maxLabels = 100

// figures are the metrics of one tenant.
type figures struct {
	*live
	connections int
	messages    int64
}

// largest returns the tenants with the most connections, and then messages.
func (ts *Tenants) largest() []figures {
	ts.mu.Lock()
	all := make([]figures, 0, len(ts.live))
	for _, l := range ts.live {
		if l.loaded.Load() != nil {
			messages := l.Used(broker.UseReceived) + l.Used(broker.UseSent)
			all = append(all, figures{l, len(l.clients), messages})
		}
	}
	ts.mu.Unlock()
	slices.SortFunc(all, func(a, b figures) int {
		return cmp.Or(b.connections-a.connections, cmp.Compare(b.messages, a.messages),
			strings.Compare(a.Name, b.Name))
	})
	return all[:min(len(all), maxLabels)]
}

// Metrics returns those of the largest tenants.
func (ts *Tenants) Metrics() []metrics.Metric {
	source := metrics.NewSource(ts.largest)
	of := func(m metrics.Metric, value func(figures) int64) metrics.Metric {
		m.Labels = []string{"tenant"}
		return source.Metric(m, func(all []figures, add metrics.Adder) {
			for _, f := range all {
				add(float64(value(f)), f.Name)
			}
		})
	}
	counter := func(name, unit, help string, u broker.Use) metrics.Metric {
		return of(metrics.Metric{Name: name, Kind: metrics.Counter, Unit: unit, Help: help},
			func(f figures) int64 { return f.Used(u) })
	}
	return []metrics.Metric{
		of(metrics.Metric{
			Name: "unio_tenant_connections", Kind: metrics.Gauge,
			Help: "Connected clients of a tenant. Only the 100 tenants with the most have metrics.",
		}, func(f figures) int64 { return int64(f.connections) }),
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
	for name, job := range ts.deleting {
		if job.err != nil {
			stuck = append(stuck, name)
		}
	}
	if len(stuck) > 0 {
		name := slices.Min(stuck)
		warn(len(stuck),
			fmt.Sprintf("the tenant %s is not deleted yet: %v", name, ts.deleting[name].err))
	}
	return all
}
