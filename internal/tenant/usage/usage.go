// Package usage records what tenants use, by the hour.
//
// A node adds up in memory, and stores its totals under a key of its own for each tenant, hour and
// run. Storing them again replaces them, so a retry counts nothing twice. A report adds up the
// rows.
package usage

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// Retention is how long usage is kept.
const Retention = 400 * 24 * time.Hour

// hourLayout is the form of an hour in a key, in UTC.
const hourLayout = "2006-01-02T15"

// Figures are what a tenant has used in some time.
type Figures struct {
	ConnectionMinutes float64 `json:"connection_minutes"`
	PeakConnections   int64   `json:"peak_connections" doc:"in a cluster, the sum of the nodes' peaks"`
	MessagesIn        int64   `json:"messages_in"`
	BytesIn           int64   `json:"bytes_in" doc:"of payloads"`
	MessagesOut       int64   `json:"messages_out"`
	BytesOut          int64   `json:"bytes_out"`
	StoredBytes       int64   `json:"stored_bytes" doc:"the peak of queues and retained messages, sampled each minute"`
	FlowResults       int64   `json:"flow_results"`
	Refusals          int64   `json:"refusals" doc:"by limits"`
}

// add adds what came before or after.
func (f *Figures) add(o Figures) {
	f.ConnectionMinutes += o.ConnectionMinutes
	f.PeakConnections = max(f.PeakConnections, o.PeakConnections)
	f.MessagesIn += o.MessagesIn
	f.BytesIn += o.BytesIn
	f.MessagesOut += o.MessagesOut
	f.BytesOut += o.BytesOut
	f.StoredBytes = max(f.StoredBytes, o.StoredBytes)
	f.FlowResults += o.FlowResults
	f.Refusals += o.Refusals
}

// addBeside adds what another node had at the same time.
func (f *Figures) addBeside(o Figures) {
	o.PeakConnections += f.PeakConnections
	o.StoredBytes += f.StoredBytes
	f.add(o)
}

// stored is a value of format.UsageTable. Its key is TENANT/HOUR/RUN.
type stored struct {
	Node string `json:"node,omitempty"`
	ID   string `json:"id,omitempty"` // see Tenant
	Figures
}

// Tenant names whose usage it is.
type Tenant struct {
	Name string
	ID   string // tells it from other tenants that have had the name; empty: not known
}

type slot struct {
	Tenant
	hour int64 // since 1970
}

type total struct {
	Figures
	run   string
	dirty bool // the store has less
	used  bool // since the last Flush of all tenants
}

// Log has the usage of all tenants.
type Log struct {
	values *sharded.Values
	node   func() string
	turn   chan struct{} // held by Flush

	mu     sync.Mutex
	totals map[slot]*total
	err    error // of the last Flush
}

// New returns a Log. node returns the name of this node.
func New(v *sharded.Values, node func() string) *Log {
	return &Log{values: v, node: node, turn: make(chan struct{}, 1), totals: make(map[slot]*total)}
}

// Add counts for the hour of a date. It does not wait.
func (l *Log) Add(tenant Tenant, date time.Time, f Figures) {
	if f == (Figures{}) {
		return
	}
	s := slot{tenant, date.Unix() / 3600}
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.totals[s]
	if t == nil { // the hour may have rows already
		t = &total{run: rand.Text()[:10]}
		l.totals[s] = t
	}
	before := t.Figures
	t.add(f)
	t.dirty, t.used = t.dirty || t.Figures != before, true
}

// Flush stores what is new of one tenant, or of all if the name is empty.
func (l *Log) Flush(ctx context.Context, tenant string) error {
	leave, err := sharded.Enter(ctx, l.turn)
	if err != nil {
		return err
	}
	defer leave()
	taken := l.take(tenant)
	rows, node := make([]store.Value, 0, len(taken)), l.node()
	for s, t := range taken {
		data, err := format.Usage.Marshal(stored{node, s.ID, t.Figures})
		if err != nil {
			return err
		}
		key := keyOf(s.Name, time.Unix(s.hour*3600, 0)) + "/" + t.run
		rows = append(rows, store.Value{Table: format.UsageTable, Key: key, Data: data})
	}
	err = l.values.Put(ctx, rows)
	l.mu.Lock()
	defer l.mu.Unlock()
	if tenant == "" && ctx.Err() == nil {
		l.err = err
	}
	for s := range taken {
		l.totals[s].dirty = l.totals[s].dirty || err != nil
	}
	return err
}

// take returns copies of the totals that must be stored, and forgets those that are idle.
func (l *Log) take(tenant string) map[slot]total {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := make(map[slot]total)
	for s, t := range l.totals {
		switch {
		case t.dirty && (tenant == "" || s.Name == tenant):
			taken[s], t.dirty = *t, false
		case !t.dirty && !t.used:
			delete(l.totals, s)
		}
		t.used = t.used && tenant != ""
	}
	if len(l.totals) == 0 {
		l.totals = make(map[slot]*total) // a map never shrinks
	}
	return taken
}

// Err returns the error of the last Flush of all tenants.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

func keyOf(tenant string, hour time.Time) string {
	return tenant + "/" + hour.UTC().Format(hourLayout)
}

// walk calls fn for the rows of the hours from from and before to, of the tenants whose keys have a
// prefix. It skips the other rows of a tenant without reading them all.
func walk(
	ctx context.Context, scan sharded.Scanner, prefix string, from, to time.Time,
	fn func([]store.Value) error,
) error {
	return scan.Each(ctx, store.Range{Table: format.UsageTable, Prefix: prefix},
		func(page []store.Value) (skipTo string, _ error) {
			var wanted []store.Value
			for _, v := range page {
				tenant, _, _ := strings.Cut(v.Key, "/")
				switch skipTo = keyOf(tenant, from); {
				case v.Key >= keyOf(tenant, to):
					skipTo = tenant + "/~"
				case v.Key >= skipTo:
					wanted = append(wanted, v)
				}
			}
			return skipTo, fn(wanted)
		})
}

// Expire deletes the rows of this node's shards that are older than Retention.
func (l *Log) Expire(ctx context.Context, now time.Time) error {
	return walk(ctx, l.values.ScanOwned, "", time.Time{}, now.Add(-Retention),
		func(old []store.Value) error { return l.values.Delete(ctx, old) })
}
