package tenant

import (
	"context"
	"maps"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/tenant/usage"
)

// usageMeter measures what a tenant has used on this node since its usage was last recorded for the
// usage reports.
type usageMeter struct {
	// connections is the current number of connections.
	connections int
	// peakConnections is the highest number of connections.
	peakConnections int
	// updatedAt is the time up to which connectionTime has been added up.
	updatedAt time.Time
	// connectionTime is the sum of the durations of all connections.
	connectionTime time.Duration
	// recorded has the values that the tenant's counters, such as that of published messages, had
	// when the usage was last recorded.
	recorded [broker.Uses]int64
}

// setConnections adds up the connection time until now, and sets the number of connections.
func (m *usageMeter) setConnections(connections int, now time.Time) {
	m.connectionTime += time.Duration(m.connections) * now.Sub(m.updatedAt)
	m.connections = connections
	m.peakConnections = max(m.peakConnections, connections)
	m.updatedAt = now
}

// recordUsage moves what the tenant's meter has measured to the usage of the hour that contains
// date. The caller holds mu.
func (ts *Tenants) recordUsage(held *heldTenant, date time.Time) {
	m := &held.meter
	current := held.current.Load()
	// A tenant whose record was never read has had no clients.
	if current == nil {
		return
	}
	m.setConnections(m.connections, time.Now())
	increase := func(u broker.Use) int64 {
		before := m.recorded[u]
		m.recorded[u] = held.Used(u)
		return m.recorded[u] - before
	}
	ts.usage.Add(usage.Tenant{Name: held.Name, ID: current.ID}, date, usage.Figures{
		ConnectionMinutes: m.connectionTime.Minutes(), PeakConnections: int64(m.peakConnections),
		MessagesIn: increase(broker.UseReceived), BytesIn: increase(broker.UseReceivedBytes),
		MessagesOut: increase(broker.UseSent), BytesOut: increase(broker.UseSentBytes),
		FlowResults: increase(broker.UseFlowResults), Refusals: increase(broker.UseRefusals),
	})
	m.connectionTime = 0
	m.peakConnections = m.connections
}

// collectUsage calls recordUsage for one tenant, or for all if name is empty.
func (ts *Tenants) collectUsage(name string, date time.Time) {
	for _, held := range ts.loadedTenants() {
		if name == "" || held.Name == name {
			ts.mu.Lock()
			ts.recordUsage(held, date)
			ts.mu.Unlock()
		}
	}
}

// flushUsage stores the usage of one tenant, or of all if name is empty.
func (ts *Tenants) flushUsage(ctx context.Context, name string, date time.Time) error {
	ts.collectUsage(name, date)
	return ts.usage.Flush(ctx, name)
}

// sampleStoredBytes records how many bytes one tenant has in the store now, or all tenants if name
// is empty.
func (ts *Tenants) sampleStoredBytes(name string, date time.Time) {
	if !ts.config.Load().HasTenants() {
		return
	}
	ids := make(map[string]string)
	for _, held := range ts.loadedTenants() {
		ids[held.Name] = held.current.Load().ID
	}
	stored := make(map[string]int64)
	maps.Copy(stored, ts.opts.Broker.StoredByTenant())
	for _, count := range ts.storedElsewhere {
		for tenant, bytes := range count() {
			stored[tenant] += bytes
		}
	}
	for tenant, bytes := range stored {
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
	ts.sampleStoredBytes("", date)
	_ = ts.flushUsage(ctx, "", date)
	for _, held := range ts.loadedTenants() {
		if len(ts.clientsOf(held)) > 0 {
			ts.touchRoom(ctx, held)
		}
	}
}
