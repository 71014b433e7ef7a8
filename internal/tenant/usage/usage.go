// Package usage records what tenants use, by the hour.
//
// A node adds up in memory, and stores its totals under a key of its own for each tenant, hour and
// run. Storing them again replaces them, so a retry counts nothing twice. A report adds up the
// rows.
package usage

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// Retention is how long usage is kept.
const Retention = 400 * 24 * time.Hour

// hourLayout is the form of an hour in a key, in UTC.
const hourLayout = "2006-01-02T15"

// Figures are what a tenant has used in some time.
type Figures struct {
	// ConnectionMinutes is the sum of the durations of all connections.
	ConnectionMinutes float64 `json:"connection_minutes"`
	PeakConnections   int64   `json:"peak_connections" doc:"in a cluster, the sum of the nodes' peaks"`
	// MessagesIn counts the messages that the tenant's clients have published.
	MessagesIn int64 `json:"messages_in"`
	BytesIn    int64 `json:"bytes_in" doc:"of payloads"`
	// MessagesOut counts the messages that were sent to the tenant's clients.
	MessagesOut int64 `json:"messages_out"`
	// BytesOut is the size of the payloads of MessagesOut.
	BytesOut    int64 `json:"bytes_out"`
	StoredBytes int64 `json:"stored_bytes" doc:"the peak of queues and retained messages, sampled each minute"`
	// FlowResults counts the results that the tenant's flows have produced.
	FlowResults int64 `json:"flow_results"`
	Refusals    int64 `json:"refusals" doc:"by limits"`
}

// add adds the figures of an earlier or later time. Of each peak, the higher one is kept.
func (f *Figures) add(other Figures) {
	f.ConnectionMinutes += other.ConnectionMinutes
	f.PeakConnections = max(f.PeakConnections, other.PeakConnections)
	f.MessagesIn += other.MessagesIn
	f.BytesIn += other.BytesIn
	f.MessagesOut += other.MessagesOut
	f.BytesOut += other.BytesOut
	f.StoredBytes = max(f.StoredBytes, other.StoredBytes)
	f.FlowResults += other.FlowResults
	f.Refusals += other.Refusals
}

// addConcurrent adds the figures that another node had at the same time, so the peaks add up too.
func (f *Figures) addConcurrent(other Figures) {
	other.PeakConnections += f.PeakConnections
	other.StoredBytes += f.StoredBytes
	f.add(other)
}

// storedRow is what one node has counted for one tenant in one hour, as it is stored in
// format.UsageTable. Its key is TENANT/HOUR/RUN, where RUN is random.
type storedRow struct {
	// Node is the node that has counted the figures. It is empty without a cluster.
	Node string `json:"node,omitempty"`
	// ID is the random id that tells the tenant from others that have had its name.
	ID string `json:"id,omitempty"`
	Figures
}

// Tenant identifies the tenant that some usage belongs to.
type Tenant struct {
	Name string
	// ID distinguishes the tenant from others that have had the same name. It is empty if it is not
	// known.
	ID string
}

// tenantHour identifies one hour of one tenant.
type tenantHour struct {
	Tenant
	// hour is the number of hours since 1970, in UTC.
	hour int64
}

// hourTotal is the usage that this node has counted for one tenant in one hour. It is stored as one
// row of a table.
type hourTotal struct {
	Figures
	// runID is the random last part of the row's key. It keeps this total from replacing the rows
	// that other nodes, or this node earlier, have stored for the hour.
	runID string
	// dirty is true if the figures have changed since they were last stored.
	dirty bool
	// recentlyUsed is true if usage was added since the totals of all tenants were last stored.
	recentlyUsed bool
}

// Log adds up what each tenant uses in each hour. Its method Flush writes these totals to the
// store, one row for each.
type Log struct {
	// values is the store for the rows.
	values *sharded.Values
	// nodeName returns the name of this node.
	nodeName func() string
	// flushLock is a semaphore that lets one Flush run at a time.
	flushLock chan struct{}

	// mu guards the fields below.
	mu sync.Mutex
	// totals has the totals that are still growing or not stored yet.
	totals map[tenantHour]*hourTotal
	// flushErr is the error of the last Flush of all tenants, or nil.
	flushErr error
}

// New returns a Log. node returns the name of this node.
func New(v *sharded.Values, node func() string) *Log {
	return &Log{
		values: v, nodeName: node, flushLock: make(chan struct{}, 1),
		totals: make(map[tenantHour]*hourTotal),
	}
}

// Add adds figures to a tenant's total for the hour that contains date. It does no I/O.
func (l *Log) Add(tenant Tenant, date time.Time, f Figures) {
	if f == (Figures{}) {
		return
	}
	s := tenantHour{tenant, date.Unix() / 3600}
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.totals[s]
	// The store may have rows for this hour already, so a new total gets a new key.
	if t == nil {
		t = &hourTotal{runID: rand.Text()[:10]}
		l.totals[s] = t
	}
	before := t.Figures
	t.add(f)
	t.dirty = t.dirty || t.Figures != before
	t.recentlyUsed = true
}

// Flush stores the changed totals of one tenant, or of all tenants if the name is empty.
func (l *Log) Flush(ctx context.Context, tenant string) error {
	unlock, err := sharded.Enter(ctx, l.flushLock)
	if err != nil {
		return err
	}
	defer unlock()
	taken := l.takeDirty(tenant)
	rows := make([]store.Value, 0, len(taken))
	node := l.nodeName()
	for s, t := range taken {
		data, err := format.Usage.Marshal(storedRow{node, s.ID, t.Figures})
		if err != nil {
			return err
		}
		key := hourKey(s.Name, time.Unix(s.hour*3600, 0)) + "/" + t.runID
		rows = append(rows, store.Value{Table: format.UsageTable, Key: key, Data: data})
	}
	err = l.values.Put(ctx, rows)
	l.mu.Lock()
	defer l.mu.Unlock()
	if tenant == "" && ctx.Err() == nil {
		l.flushErr = err
	}
	for s := range taken {
		l.totals[s].dirty = l.totals[s].dirty || err != nil
	}
	return err
}

// takeDirty returns copies of the totals that must be stored, and forgets those that are idle.
func (l *Log) takeDirty(tenant string) map[tenantHour]hourTotal {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := make(map[tenantHour]hourTotal)
	for s, t := range l.totals {
		switch {
		case t.dirty && (tenant == "" || s.Name == tenant):
			taken[s] = *t
			t.dirty = false
		case !t.dirty && !t.recentlyUsed:
			delete(l.totals, s)
		}
		t.recentlyUsed = t.recentlyUsed && tenant != ""
	}
	if len(l.totals) == 0 {
		// A map never shrinks, so a new one frees the memory.
		l.totals = make(map[tenantHour]*hourTotal)
	}
	return taken
}

// Err returns the error of the last Flush of all tenants.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.flushErr
}

// hourKey returns the beginning of the keys of a tenant's rows for an hour.
func hourKey(tenant string, hour time.Time) string {
	return tenant + "/" + hour.UTC().Format(hourLayout)
}

// scanHours calls fn with the rows whose keys have the prefix, and whose hours are in [from, to).
// It skips the other rows of a tenant without reading them all.
func scanHours(
	ctx context.Context, scan sharded.Scanner, prefix string, from, to time.Time,
	fn func([]store.Value) error,
) error {
	return scan.Each(ctx, store.Range{Table: format.UsageTable, Prefix: prefix},
		func(page []store.Value) (skipTo string, _ error) {
			var wanted []store.Value
			for _, v := range page {
				tenant, _, _ := strings.Cut(v.Key, "/")
				skipTo = hourKey(tenant, from)
				switch {
				case v.Key >= hourKey(tenant, to):
					skipTo = tenant + "/~"
				case v.Key >= skipTo:
					wanted = append(wanted, v)
				}
			}
			return skipTo, fn(wanted)
		})
}

// Expire deletes the rows of this node's shards that are older than Retention, both by their dates
// and by ageOf, which is broker.Broker.AgeOf.
func (l *Log) Expire(ctx context.Context, now time.Time, ageOf func(int64) time.Duration) error {
	isYoung := func(row store.Value) bool {
		_, name, _ := strings.Cut(row.Key, "/")
		hour, err := time.Parse(hourLayout, name[:min(len(name), len(hourLayout))])
		return err == nil && ageOf(hour.UnixMilli()) < Retention
	}
	return scanHours(ctx, l.values.ScanOwned, "", time.Time{}, now.Add(-Retention),
		func(old []store.Value) error {
			return l.values.Delete(ctx, slices.DeleteFunc(old, isYoung))
		})
}
