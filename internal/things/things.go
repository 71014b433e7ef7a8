// Package things has the device services of AWS IoT. It joins its subpackages, and guards their
// topics. See docs/things.md and ADR 108.
package things

import (
	"cmp"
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
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/keyring"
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
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/internal/things/shard"
)

// Options are what Things work with.
type Options struct {
	On       bool // the option things
	Log      *slog.Logger
	Broker   *broker.Broker
	Access   *access.Access
	Machines *fanout.Machines
	Values   *sharded.Values
	Tenants  *tenant.Tenants
	Keys     *keyring.Ring
	// TenantClient returns a client of a tenant, whose limits apply to the tenant's operators.
	TenantClient func(t *broker.Tenant, id, user string) *broker.Client
	// Upgraded returns an error while a node of the cluster knows no things.
	Upgraded func() error
}

// Things is the part of a server with the device services.
type Things struct {
	awsapi.Services
	o         Options
	shards    *shard.Service
	logins    *login.Logins
	mailboxes *broker.Service
	inForce   atomic.Pointer[config.Config]
	upgraded  atomic.Bool
	enabled   *fanout.Question[struct{}, bool]
	lack      atomic.Pointer[error] // see watchPeers
	stop      context.CancelFunc
	running   sync.WaitGroup
}

// New returns the Things of a server. Call it before the Access prepares a configuration.
func New(o Options) *Things {
	s := shard.New(o.Log, o.Broker, o.Values)
	t := &Things{o: o, shards: s, stop: func() {}}
	r, shadows := registry.New(s, o.Keys), shadow.New(s)
	t.Services = awsapi.Services{
		Log: o.Log, Audit: o.Access.Audit.Write, Authenticator: o.Access.Authenticator,
		Broker: o.Broker, Ready: t.available, Registry: r, Shadows: shadows, Jobs: jobs.New(s, r),
		Provisioning: provision.New(o.Log, s, r, t.reach),
		Fleet:        fleet.New(o.Broker, s, shadows, o.Machines),
		Shards:       s,
	}
	t.logins = login.New(o.Broker, s, r, o.Machines, t.ready)
	t.enabled = fanout.Add(o.Machines, "things-enabled",
		func(context.Context, struct{}) (bool, error) { return o.On, nil })
	o.Tenants.OnDelete(t.purge)
	if o.On {
		t.mailboxes = broker.NewService("things", shadow.ShardOf)
		o.Access.UsePolicies(t.logins)
		o.Access.Reserved = refused
	}
	return t
}

func (t *Things) ready() (err error) {
	if !t.upgraded.Load() {
		err = t.o.Upgraded()
		t.upgraded.CompareAndSwap(false, err == nil)
	}
	return err
}

func (t *Things) reach(tenant string) reach.Policy {
	cfg := t.inForce.Load()
	if tenant == "" {
		return reach.Policy{Confined: true, Hosts: cfg.FlowAllowHosts}
	}
	return reach.Policy{Confined: true, Hosts: cfg.TenantAllowHosts, OfTenant: true}
}

// purge removes the things of a tenant, also while the option is off.
func (t *Things) purge(ctx context.Context, tenant string) error {
	c := iot.Call{Context: ctx, Tenant: tenant}
	if t.o.On {
		if err := t.shards.Drained(ctx); err != nil {
			return err
		}
	}
	defer t.shards.ForgetTenant(tenant)
	return cmp.Or(t.Jobs.Purge(c), t.Registry.Purge(c), t.Shadows.Purge(c), t.Provisioning.Purge(c))
}

// Prepare implements part.Part.
func (t *Things) Prepare(cfg *config.Config) (p part.Prepared, _ error) {
	if cfg.Things != t.o.On {
		p.Restart = []string{"things has changed"}
	}
	p.Use = func() {
		t.inForce.Store(cfg)
		t.shards.SetMemoryLimit(cfg.MemoryLimit, cfg.Persistence)
	}
	return p, nil
}

// Start implements part.Part.
func (t *Things) Start() error {
	if t.o.On {
		var ctx context.Context
		ctx, t.stop = context.WithCancel(context.Background())
		t.shards.Start(t.mailboxes, t.Shadows.Handle, t.ready)
		t.running.Go(func() { t.logins.Run(ctx) })
		if _, clustered := t.o.Broker.Shards(); clustered != 0 {
			t.running.Go(func() { t.watchPeers(ctx) })
		}
	}
	return nil
}

// Close implements part.Part.
func (t *Things) Close(context.Context) error {
	t.stop()
	t.shards.Close()
	t.running.Wait()
	return nil
}

// AddHooks passes the requests to the services.
func (t *Things) AddHooks(o *broker.Options) {
	if t.o.On {
		o.Services = append(o.Services, t.mailboxes)
		o.Interceptors = append(o.Interceptors, responder{t}, guard{t})
		o.Events = broker.Tee(o.Events, t.logins.Events())
	}
}

// Shadow is flow.Options.Shadow.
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

// Routes adds the operations of the admin API.
func (t *Things) Routes(a *admin.API, _ *fanout.Machines) {
	api.Mount(a, api.Sources{
		Services: &t.Services, On: t.o.On, Tenants: t.o.Tenants, TenantClient: t.o.TenantClient,
	})
}

// Problems returns the work that is stuck.
func (t *Things) Problems(c *admin.Caller) (all []adminapi.Finding) {
	add := func(severity string, n int, text string, err error) {
		if err != nil && t.o.On {
			all = append(all, adminapi.Finding{
				Kind: "broker", Severity: severity, Count: n, Text: fmt.Sprint(text, ": ", err),
			})
		}
	}
	if c.Tenant != "" {
		return t.problemsOf(c.Tenant)
	}
	add(adminapi.SeverityError, 1, "things are not available", t.available())
	n, err := t.shards.Faults()
	add(adminapi.SeverityError, n, "shadows or jobs of some things wait", err)
	n, err = t.logins.Stale()
	add(adminapi.SeverityWarning, n, "clients keep their old policies for now", err)
	if n := t.Registry.Locked(); n > 0 {
		add(adminapi.SeverityError, n, "requests are refused", registry.ErrLocked)
	}
	for _, f := range t.Provisioning.HookFaults() {
		of := f.Template
		if f.Tenant != "" {
			of += " in the tenant " + f.Tenant
		}
		add(adminapi.SeverityWarning, f.Count, "the provisioning hook of "+of+" fails", f.Err)
	}
	return all
}

// problemsOf returns the limits that a tenant has reached.
func (t *Things) problemsOf(tenant string) (all []adminapi.Finding) {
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
	warn(1, "changes of things may be refused", t.shards.RecordsFull(tenant))
	return all
}

// Metrics returns the counters of the shadows.
func (t *Things) Metrics() []metrics.Metric {
	source := metrics.NewSource(func() bool { return t.o.On })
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
	}
}
