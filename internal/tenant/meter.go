package tenant

import (
	"context"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/tenant/usage"
)

// meter has what a tenant has used since the last account.
type meter struct {
	connections, peak int
	since             time.Time
	connected         time.Duration      // of all connections together
	accounted         [broker.Uses]int64 // of the tenant's counters
}

// set notes the number of connections.
func (m *meter) set(connections int, now time.Time) {
	m.connected += time.Duration(m.connections) * now.Sub(m.since)
	m.connections, m.peak, m.since = connections, max(m.peak, connections), now
}

// account moves what a tenant has used to the usage of a date's hour. mu is held.
func (ts *Tenants) account(l *live, date time.Time) {
	m, t := &l.meter, l.loaded.Load()
	if t == nil { // it is unknown, and has had no clients
		return
	}
	m.set(m.connections, time.Now())
	take := func(u broker.Use) int64 {
		before := m.accounted[u]
		m.accounted[u] = l.Used(u)
		return m.accounted[u] - before
	}
	ts.usage.Add(usage.Tenant{Name: l.Name, ID: t.ID}, date, usage.Figures{
		ConnectionMinutes: m.connected.Minutes(), PeakConnections: int64(m.peak),
		MessagesIn: take(broker.UseReceived), BytesIn: take(broker.UseReceivedBytes),
		MessagesOut: take(broker.UseSent), BytesOut: take(broker.UseSentBytes),
		FlowResults: take(broker.UseFlowResults), Refusals: take(broker.UseRefusals),
	})
	m.connected, m.peak = 0, m.connections
}

// collect calls account for one tenant, or for all if name is empty.
func (ts *Tenants) collect(name string, date time.Time) {
	for _, l := range ts.held() {
		if name == "" || l.Name == name {
			ts.mu.Lock()
			ts.account(l, date)
			ts.mu.Unlock()
		}
	}
}

// flush stores the usage of one tenant, or of all if name is empty.
func (ts *Tenants) flush(ctx context.Context, name string, date time.Time) error {
	ts.collect(name, date)
	return ts.usage.Flush(ctx, name)
}

// sampleStored notes what one tenant has stored now, or all if name is empty.
func (ts *Tenants) sampleStored(name string, date time.Time) {
	if !ts.inForce.Load().HasTenants() {
		return
	}
	ids := make(map[string]string)
	for _, l := range ts.held() {
		ids[l.Name] = l.loaded.Load().ID
	}
	for tenant, bytes := range ts.o.Broker.StoredByTenant() {
		if name == "" || name == tenant {
			ts.usage.Add(usage.Tenant{Name: tenant, ID: ids[tenant]}, date,
				usage.Figures{StoredBytes: bytes})
		}
	}
}

// closeMinute stores the usage of the minute that has just ended. Problems reports an error, and
// the next minute retries.
func (ts *Tenants) closeMinute(ctx context.Context) {
	date := clock.Now().Add(-time.Minute / 2)
	ts.sampleStored("", date)
	_ = ts.flush(ctx, "", date)
	for _, l := range ts.held() {
		if len(ts.clientsOf(l)) > 0 {
			ts.useRoom(ctx, l)
		}
	}
}
