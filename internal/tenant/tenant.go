// Package tenant keeps the tenants of a server: their records and users, their logins, and their
// deletion. Package broker keeps their topics and sessions apart, and package acl applies their
// rules. See ADR 104.
//
// Records and users are values in the store. A node has a tenant in memory only while something
// holds it: a login, a connection, or a flow (held.go). A change is announced to all nodes, and a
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
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/tenant/usage"
)

// The errors about a tenant.
var (
	ErrUnknown   = errors.New("there is no such tenant")
	ErrSuspended = errors.New("the tenant is suspended")
)

// pollInterval is how often a node of a cluster checks for changes of tenants whose announcement it
// has missed.
const pollInterval = 10 * time.Second

// Options are the dependencies of Tenants.
type Options struct {
	// Log is the broker's log.
	Log *slog.Logger
	// Broker is the MQTT broker of this node.
	Broker *broker.Broker
	// Authorizer decides whether a client may stay connected after its tenant's rules have changed.
	Authorizer broker.Authorizer
	// Gate bounds the CPU time that is spent on hashing passwords.
	Gate *auth.Gate
	// PasswordSet is called on each node when a user of a tenant has got a password.
	PasswordSet func(tenant, user string)
	// Machines reaches the nodes of the cluster.
	Nodes *fanout.Nodes
	// Values is the cluster's key-value store, which has the tenants, their users and their usage.
	Values *sharded.Values
	// Disown deletes the operators and API keys of the tenant with this name. They are not in the
	// store, so they may be left from a tenant that a restore has removed.
	Disown func(name string) error
	// Remover ends what a deleted user has left behind.
	Remover *removal.Remover
}

// Tenants is the part of a server that manages the tenants.
type Tenants struct {
	// opts has the dependencies that were passed at creation.
	opts Options
	// config is the configuration that is in force.
	config atomic.Pointer[config.Config]
	// decoy checks passwords so that a login of an unknown user takes as long as that of a known
	// one.
	decoy auth.Decoy
	// usage records what each tenant uses, by the hour.
	usage *usage.Log
	// storedElsewhere has the arguments of CountStored.
	storedElsewhere []func() map[string]int64
	// changeRequest tells the nodes that the state, limits, rules or users of the named tenant have
	// changed.
	changeRequest *fanout.Request[string, struct{}]
	// passwordRequest calls Options.PasswordSet on the nodes.
	passwordRequest *fanout.Request[changedUser, struct{}]
	// endSessionsRequest asks the nodes to end the sessions of the named tenants, which are being
	// deleted.
	endSessionsRequest *fanout.Request[[]string, endedSessions]
	// flushUsageRequest asks the nodes to store the usage of the named tenant, or of all tenants if
	// the name is empty.
	flushUsageRequest *fanout.Request[string, struct{}]
	// deletionSteps are the functions by which other components remove their data of a deleted
	// tenant. OnDelete adds them.
	deletionSteps []func(context.Context, string) error

	// willHoldFailedAt is when a tenant last could not be loaded to publish the will of one of its
	// clients. It is nil if that never happened.
	willHoldFailedAt atomic.Pointer[time.Time]

	// stop ends the goroutines that Start has started.
	stop context.CancelFunc
	// goroutines waits for those goroutines.
	goroutines sync.WaitGroup
	// sysWake wakes the goroutine that publishes the tenants' $SYS topics, after a subscription to
	// them or a reload.
	sysWake chan struct{}
	// deletionWake wakes the goroutine that removes the data of deleted tenants.
	deletionWake chan struct{}

	// mu guards the fields below, and the marked fields of each heldTenant.
	mu sync.Mutex
	// held has the tenants that a login, a connection or a flow keeps in this node's memory, by
	// name.
	held map[string]*heldTenant
	// released has the tenants that are no longer held, but still in memory.
	released releasedTenants
	// sysDue is the set of tenants that have a new subscription to $SYS, and wait for those topics.
	sysDue map[*heldTenant]bool
	// deletions has the deletions in progress, by the tenant's name. It has only tenants whose
	// shards this node owns.
	deletions map[string]*deletion

	// userCounts caches the number of each tenant's users, by the tenant's random id.
	userCounts map[string]int
}

// New returns the Tenants of a server.
func New(o Options) *Tenants {
	ts := &Tenants{
		opts: o, held: make(map[string]*heldTenant), sysDue: make(map[*heldTenant]bool),
		deletions: make(map[string]*deletion), usage: usage.New(o.Values, o.Nodes.Here),
		sysWake: make(chan struct{}, 1), deletionWake: make(chan struct{}, 1), stop: func() {},
		userCounts: make(map[string]int),
	}
	ts.changeRequest = fanout.AddInternal(o.Nodes, "tenant-changed", ts.onChangeAnnounced)
	ts.passwordRequest = fanout.AddInternal(o.Nodes, "tenant-password",
		func(_ context.Context, changed changedUser) (struct{}, error) {
			o.PasswordSet(changed.Tenant, changed.User)
			return struct{}{}, nil
		})
	ts.endSessionsRequest = fanout.AddInternal(o.Nodes, "tenant-clear", ts.endLocalSessions)
	ts.flushUsageRequest = fanout.AddInternal(o.Nodes, "tenant-usage",
		func(ctx context.Context, name string) (struct{}, error) {
			ts.sampleStoredBytes(name, clock.Now())
			return struct{}{}, ts.flushUsage(ctx, name, clock.Now())
		})
	return ts
}

// OnDelete adds a step to the deletion of a tenant. One node calls it until it returns nil, maybe
// several times. Call OnDelete before Start.
func (ts *Tenants) OnDelete(step func(ctx context.Context, name string) error) {
	ts.deletionSteps = append(ts.deletionSteps, step)
}

// CountStored adds to the stored bytes in the usage of tenants. bytes returns what this node has of
// each tenant, by its name. Call CountStored before Start.
func (ts *Tenants) CountStored(bytes func() map[string]int64) {
	ts.storedElsewhere = append(ts.storedElsewhere, bytes)
}

// Prepare implements part.Part.
func (ts *Tenants) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		ts.config.Store(cfg)
		signal(ts.sysWake)
	}}, nil
}

// Start implements part.Part.
func (ts *Tenants) Start() error {
	var ctx context.Context
	ctx, ts.stop = context.WithCancel(context.Background())
	repeatEvery := func(period time.Duration, work func(context.Context)) {
		ts.goroutines.Go(func() {
			for clock.Sleep(ctx, clock.UntilBeat(time.Now(), period)) {
				work(ctx)
			}
		})
	}
	repeatEvery(time.Minute, ts.closeMinute)
	repeatEvery(time.Minute, ts.forgetUserCounts)
	repeatEvery(24*time.Hour, func(ctx context.Context) {
		// After an error, the next day tries again.
		_ = ts.usage.Expire(ctx, clock.Now(), ts.opts.Broker.AgeOf)
	})
	if ts.opts.Broker.InCluster() {
		repeatEvery(pollInterval, ts.poll)
	}
	ts.goroutines.Go(func() { ts.runDeletions(ctx) })
	ts.goroutines.Go(func() { ts.publishSys(ctx) })
	return nil
}

// Close implements part.Part. It stores the last usage.
func (ts *Tenants) Close(ctx context.Context) error {
	ts.stop()
	ts.goroutines.Wait()
	// The wait is short, because the other nodes may have stopped already.
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	ts.collectUsage("", clock.Now())
	if err := ts.usage.Flush(ctx, ""); err != nil {
		ts.opts.Log.Warn("The last usage of tenants is lost: " + err.Error())
	}
	return nil
}

// Events returns the handlers for the broker's events.
func (ts *Tenants) Events() broker.Events {
	return broker.Events{
		Connected: ts.onConnected, Subscribed: ts.onSubscribed,
		Disconnected: func(c *broker.Client, _ error) { ts.onDisconnected(c) },
	}
}

// signal wakes the goroutine that waits on c, without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
