// Package tenant keeps the tenants of a server: their records and users, their logins, and their
// deletion. Package broker keeps their topics and sessions apart, and package acl applies their
// rules. See ADR 104.
//
// Records and users are values in the store. A node has a tenant in memory only while something
// holds it: a login, a connection, or a flow (live.go). A change is announced to all nodes, and a
// node that misses it finds out by polling.
package tenant

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/tenant/usage"
)

// The errors about a tenant.
var (
	ErrUnknown   = errors.New("there is no such tenant")
	ErrSuspended = errors.New("the tenant is suspended")
)

// pollTime is how long a node may miss a change of a tenant.
const pollTime = 10 * time.Second

// Options are what Tenants work with.
type Options struct {
	Log        *slog.Logger
	Broker     *broker.Broker
	Authorizer broker.Authorizer
	Gate       *auth.Gate
	Machines   *fanout.Machines
	Values     *sharded.Values
	// Upgraded returns an error while a node of the cluster knows no tenants.
	Upgraded func() error
	// Disown deletes the operators and keys of a name. They are not in the store, so they may be
	// left from a tenant that a restore has removed.
	Disown func(name string) error
}

// Tenants is the part of a server with the tenants.
type Tenants struct {
	o        Options
	inForce  atomic.Pointer[config.Config]
	decoy    auth.Decoy
	usage    *usage.Log
	changed  *fanout.Question[string, struct{}]
	clearing *fanout.Question[[]string, cleared]
	flushing *fanout.Question[string, struct{}]
	onDelete []func(context.Context, string) error

	unreadable atomic.Pointer[time.Time] // when HoldForWill has last failed

	stop    context.CancelFunc
	running sync.WaitGroup
	sysWake chan struct{}
	wake    chan struct{} // of the janitor

	mu       sync.Mutex // guards the fields below, and those of each live that say so
	live     map[string]*live
	sysDue   map[*live]bool
	deleting map[string]*deletion // of the shards that this node owns

	userCounts map[string]int // by record.ID; see countUsers
}

// New returns the Tenants of a server.
func New(o Options) *Tenants {
	ts := &Tenants{
		o: o, live: make(map[string]*live), sysDue: make(map[*live]bool),
		deleting: make(map[string]*deletion), usage: usage.New(o.Values, o.Machines.Here),
		sysWake: make(chan struct{}, 1), wake: make(chan struct{}, 1), stop: func() {},
		userCounts: make(map[string]int),
	}
	ts.changed = fanout.Add(o.Machines, "tenant-changed", ts.hear)
	ts.clearing = fanout.Add(o.Machines, "tenant-clear", ts.clearHere)
	ts.flushing = fanout.Add(o.Machines, "tenant-usage",
		func(ctx context.Context, name string) (struct{}, error) {
			ts.sampleStored(name, clock.Now())
			return struct{}{}, ts.flush(ctx, name, clock.Now())
		})
	return ts
}

// OnDelete adds a step to the deletion of a tenant. One node calls it until it returns nil, maybe
// several times. Call OnDelete before Start.
func (ts *Tenants) OnDelete(step func(ctx context.Context, name string) error) {
	ts.onDelete = append(ts.onDelete, step)
}

// Prepare implements part.Part.
func (ts *Tenants) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		ts.inForce.Store(cfg)
		signal(ts.sysWake)
	}}, nil
}

// Start implements part.Part.
func (ts *Tenants) Start() error {
	var ctx context.Context
	ctx, ts.stop = context.WithCancel(context.Background())
	every := func(period time.Duration, work func(context.Context)) {
		ts.running.Go(func() {
			for clock.Sleep(ctx, clock.UntilBeat(time.Now(), period)) {
				work(ctx)
			}
		})
	}
	every(time.Minute, ts.closeMinute)
	every(time.Minute, ts.forgetUserCounts)
	every(24*time.Hour, func(ctx context.Context) {
		_ = ts.usage.Expire(ctx, clock.Now()) // the next day retries
	})
	if _, version := ts.o.Broker.Shards(); version != 0 {
		every(pollTime, ts.poll)
	}
	ts.running.Go(func() { ts.tidy(ctx) })
	ts.running.Go(func() { ts.publishSys(ctx) })
	return nil
}

// Close implements part.Part. It stores the last usage.
func (ts *Tenants) Close(ctx context.Context) error {
	ts.stop()
	ts.running.Wait()
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the other nodes may have stopped
	defer cancel()
	ts.collect("", clock.Now())
	if err := ts.usage.Flush(ctx, ""); err != nil {
		ts.o.Log.Warn("The last usage of tenants is lost: " + err.Error())
	}
	return nil
}

// Events returns what the broker must tell the Tenants.
func (ts *Tenants) Events() broker.Events {
	return broker.Events{
		Connected: ts.connected, Subscribed: ts.subscribed,
		Disconnected: func(c *broker.Client, _ error) { ts.disconnected(c) },
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
