// Package things has the device services of AWS IoT. It joins its subpackages, and guards their
// topics. See docs/things.md and ADR 108.
package things

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/admin"
	adminapi "github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/direct"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/reach"
	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/tenant"
	"github.com/uniomq/unio/internal/things/api"
	"github.com/uniomq/unio/internal/things/awsapi"
	"github.com/uniomq/unio/internal/things/fleet"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/jobs"
	"github.com/uniomq/unio/internal/things/login"
	"github.com/uniomq/unio/internal/things/provision"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/rules"
	"github.com/uniomq/unio/internal/things/s3"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/internal/things/streams"
	"github.com/uniomq/unio/internal/things/tags"
)

// Options are the dependencies of Things.
type Options struct {
	// Budgets is charged for the CPU time of the MQTT requests of tenants. It may be nil.
	Budgets *metering.Accounts

	// On is the value of the option things at the start. A change needs a restart.
	On bool
	// Log is the broker's log.
	Log *slog.Logger
	// Broker is the MQTT broker of this node.
	Broker *broker.Broker
	// Access authenticates clients, applies policies and writes the audit log.
	Access *access.Access
	// Machines reaches the nodes of the cluster.
	Nodes *fanout.Nodes
	// Direct sends a message to one client.
	Direct *direct.Sender
	// Values is the cluster's key-value store, which has the data of all device services.
	Values *sharded.Values
	// Tenants keeps a tenant in memory during a request, and has its things removed when it is
	// deleted.
	Tenants *tenant.Tenants
	// Keys encrypts the secrets of access keys.
	Keys *keyring.Ring
	// TenantClient returns a client of a tenant, whose limits apply to the tenant's operators.
	TenantClient func(t *broker.Tenant, id, user string) *broker.Client
}

// Things is the component of a server with the device services: the registry, shadows, jobs and
// provisioning.
type Things struct {
	awsapi.Services
	// opts has the dependencies that were passed at creation.
	opts Options
	// shards runs the changes on the nodes that own their shards.
	shards *shard.Service
	// logins authenticates devices and applies their policies.
	logins *login.Logins
	// files is the S3 store with the files of jobs and file streams.
	files *s3.Store
	// unserved rejects the requests on AWS's topics that Unio does not serve.
	unserved *unserved
	// mailboxes has a queue for each shard, in which the MQTT requests to shadows wait. It is nil
	// while the option things is off.
	mailboxes *broker.Service
	// config is the configuration that is in force.
	config atomic.Pointer[config.Config]
	// enabledRequest asks each node whether it has the option things.
	enabledRequest *fanout.Request[struct{}, bool]
	// peerErr points to an error that names a node without the option things. It is nil, or points
	// to nil, if no such node is known. See watchPeers.
	peerErr atomic.Pointer[error]
	// stop ends the goroutines that Start has started.
	stop context.CancelFunc
	// goroutines waits for those goroutines.
	goroutines sync.WaitGroup
}

// New returns the Things of a server. Call it before the Access prepares a configuration.
func New(o Options) *Things {
	s := shard.New(o.Log, o.Broker, o.Values)
	s.Budgets = o.Budgets
	t := &Things{opts: o, shards: s, files: s3.New(o.Log), stop: func() {}}
	r := registry.New(s, o.Keys)
	shadows := shadow.New(s)
	t.Services = awsapi.Services{
		Log: o.Log, Audit: o.Access.Audit.Write, Authenticator: o.Access.Authenticator,
		Broker: o.Broker, Ready: t.checkAvailable, Registry: r, Shadows: shadows,
		Jobs:         jobs.New(s, r),
		Provisioning: provision.New(o.Log, s, r, t.hookPolicy),
		Fleet:        fleet.New(o.Broker, s, shadows, o.Nodes),
		Direct:       o.Direct,
		Shards:       s,
		Streams:      streams.New(s, t.files),
		Rules:        rules.New(s),
		Tags:         tags.New(s),
	}
	t.Jobs.UseStore(t.files)
	t.unserved = newUnserved(o, s)
	t.logins = login.New(o.Broker, s, r, o.Nodes)
	t.Logins = t.logins
	t.enabledRequest = fanout.AddInternal(o.Nodes, "things-enabled",
		func(context.Context, struct{}) (bool, error) { return o.On, nil })
	o.Tenants.OnDelete(t.purge)
	if o.On {
		t.mailboxes = broker.NewService("things", shadow.ShardOf)
		o.Access.UsePolicies(t.logins)
		o.Access.Reserved = isRefusedByGuard
	}
	return t
}

// hookPolicy returns the hosts that a tenant's provisioning hooks may connect to. The tenant ""
// stands for the broker itself.
func (t *Things) hookPolicy(tenant string) reach.Policy {
	cfg := t.config.Load()
	if tenant == "" {
		return reach.Policy{Confined: true, Hosts: cfg.FlowAllowHosts}
	}
	return reach.Policy{Confined: true, Hosts: cfg.TenantAllowHosts, OfTenant: true}
}

// purge removes the things of a tenant, also while the option is off.
func (t *Things) purge(ctx context.Context, tenant string) error {
	c := iot.Call{Context: ctx, Tenant: tenant}
	if t.opts.On {
		if err := t.shards.CheckDrained(ctx); err != nil {
			return err
		}
	}
	defer t.shards.ForgetTenant(tenant)
	var failure iot.FirstError
	failure.Add(t.Tags.Purge(c))
	failure.Add(t.Jobs.Purge(c))
	failure.Add(t.Streams.Purge(c))
	failure.Add(t.Registry.Purge(c))
	failure.Add(t.Shadows.Purge(c))
	failure.Add(t.Provisioning.Purge(c))
	return failure.Err()
}

// Prepare implements part.Part.
func (t *Things) Prepare(cfg *config.Config) (p part.Prepared, _ error) {
	if cfg.Things != t.opts.On {
		p.Restart = []string{"things has changed"}
	}
	useFiles, err := t.files.Prepare(cfg.ThingsS3)
	if err != nil {
		const option = "things_s3_key_file"
		at := cfg.Origin(option, -1)
		return p, config.Errors{}.Add(err, at.File, at.Line, option)
	}
	p.Use = func() {
		useFiles()
		t.Streams.SetMemoryLimit(cfg.MemoryLimit)
		t.config.Store(cfg)
		t.shards.SetMemoryLimit(cfg.MemoryLimit, cfg.Persistence)
	}
	return p, nil
}

// Start implements part.Part.
func (t *Things) Start() error {
	if t.opts.On {
		var ctx context.Context
		ctx, t.stop = context.WithCancel(context.Background())
		t.shards.Start(t.mailboxes, t.Shadows.Handle)
		t.goroutines.Go(func() { t.logins.Run(ctx) })
		if t.opts.Broker.InCluster() {
			t.goroutines.Go(func() { t.watchPeers(ctx) })
		}
	}
	return nil
}

// Close implements part.Part.
func (t *Things) Close(context.Context) error {
	t.stop()
	t.shards.Close()
	t.goroutines.Wait()
	t.Streams.Close()
	t.files.Close()
	return nil
}

// AddHooks passes the requests to the services.
func (t *Things) AddHooks(o *broker.Options) {
	if t.opts.On {
		o.Services = append(o.Services, t.mailboxes)
		o.Interceptors = append(o.Interceptors, t.unserved, responder{t}, topicGuard{t})
		o.Events = broker.Tee(o.Events, t.logins.Events())
	}
}

// Shadow implements flow.Options.Shadow. It returns nil if there is no such shadow.
func (t *Things) Shadow(ctx context.Context, tenant, thing, name string) ([]byte, error) {
	if name != "" && !iot.ShadowName.Valid(name) {
		return nil, nil
	}
	all, err := t.Shadows.ReadAll(iot.Call{Context: ctx, Tenant: tenant}, name, thing)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// StoredByTenant returns the bytes of each tenant's things in the shards that this node owns.
func (t *Things) StoredByTenant() map[string]int64 { return t.shards.StoredByTenant() }

// Routes adds the operations of the admin API.
func (t *Things) Routes(a *admin.API, _ *fanout.Nodes) {
	api.Mount(a, api.Sources{
		Services: &t.Services, On: t.opts.On, Tenants: t.opts.Tenants,
		TenantClient: t.opts.TenantClient,
	})
}

// Problems returns the work that is stuck.
func (t *Things) Problems(c *admin.Caller) (all []adminapi.Finding) {
	add := func(severity string, n int, text string, err error) {
		if err != nil && t.opts.On {
			all = append(all, adminapi.Finding{
				Kind: "broker", Severity: severity, Count: n, Text: fmt.Sprint(text, ": ", err),
			})
		}
	}
	if c.Tenant != "" {
		return t.tenantProblems(c.Tenant)
	}
	add(adminapi.SeverityError, 1, "things are not available", t.checkAvailable())
	n, err := t.shards.Faults()
	add(adminapi.SeverityError, n, "shadows or jobs of some things wait", err)
	n, err = t.files.Faults()
	add(adminapi.SeverityError, n, "the S3 store of things cannot be used", err)
	n, err = t.logins.Stale()
	add(adminapi.SeverityWarning, n, "clients keep their old policies for now", err)
	if n := t.Registry.LockedKeyCount(); n > 0 {
		add(adminapi.SeverityError, n, "requests are refused", registry.ErrLocked)
	}
	for _, f := range t.Provisioning.HookFaults() {
		add(adminapi.SeverityWarning, f.Count, f.Summary(), f.Err)
	}
	return all
}

// tenantProblems returns the limits that a tenant has reached.
func (t *Things) tenantProblems(tenant string) (all []adminapi.Finding) {
	warn := func(n int, text string, err error) {
		if err != nil {
			all = append(all, adminapi.Finding{
				Kind: "broker", Severity: adminapi.SeverityWarning, Count: n,
				Text: fmt.Sprint(text, ": ", err),
			})
		}
	}
	n, err := t.shards.Refused(tenant)
	warn(n, "requests to shadows were refused", err)
	call := iot.Call{Context: context.Background(), Tenant: tenant}
	warn(1, "changes of things may be refused", t.shards.CheckRecordSpace(call))
	return all
}

// Metrics returns the counters of the requests.
func (t *Things) Metrics() []metrics.Metric {
	source := metrics.NewSource(func() bool { return t.opts.On })
	counter := func(name, help string, n *atomic.Int64) metrics.Metric {
		return source.Metric(metrics.Metric{Name: name, Kind: metrics.Counter, Help: help},
			func(on bool, add metrics.Adder) {
				if on {
					add(float64(n.Load()))
				}
			})
	}
	return []metrics.Metric{
		counter("unio_shadow_requests_total", "MQTT requests to shadows that this node has handled.",
			&t.shards.Requests),
		counter("unio_shadow_rejections_total", "Requests to shadows that got an error.",
			&t.Shadows.Rejected),
		counter("unio_things_unserved_requests_total",
			"MQTT requests on AWS's topics that Unio does not serve.", &t.unserved.count),
	}
}
