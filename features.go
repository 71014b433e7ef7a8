package unio

import (
	"log/slog"
	"os"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/guard"
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/aclrefresh"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/bulk"
	"github.com/uniomq/unio/internal/admin/crash"
	"github.com/uniomq/unio/internal/admin/exposure"
	"github.com/uniomq/unio/internal/admin/learnapi"
	"github.com/uniomq/unio/internal/bridge"
	bridges "github.com/uniomq/unio/internal/bridge/api"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/alert"
	flows "github.com/uniomq/unio/internal/flow/api"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/limit"
	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/metrics/topiccount"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/presence"
	"github.com/uniomq/unio/internal/retired"
	retiredapi "github.com/uniomq/unio/internal/retired/api"
	"github.com/uniomq/unio/internal/stream"
	streams "github.com/uniomq/unio/internal/stream/api"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/delayed"
	"github.com/uniomq/unio/internal/stream/feed"
	"github.com/uniomq/unio/internal/stream/logset"
	"github.com/uniomq/unio/internal/stream/pins"
	"github.com/uniomq/unio/internal/stream/queue"
	"github.com/uniomq/unio/internal/stream/replay"
	"github.com/uniomq/unio/internal/stream/seed"
	"github.com/uniomq/unio/internal/tenant"
	"github.com/uniomq/unio/internal/things"
)

// services are what a server offers its features. CheckFiles only calls Prepare, and offers none.
type services struct {
	log        *slog.Logger
	broker     *broker.Broker
	network    network.Network
	reasons    *reason.Finder
	cluster    *cluster.Part
	shared     files.Shared
	keys       *keyring.Ring
	authorizer broker.Authorizer
	checker    broker.Authorizer // for rights that are checked but not used
	rules      *acl.Authorizer
	tenants    *tenant.Tenants
	client     func(id, user string) (c *broker.Client, mountPoint string)
	alone      func(func() error) error // calls a function while no reload runs
	refresh    func()                   // asks for the hooks again
	// ownsProcess returns Server.OwnsProcess, which is set after the features are made.
	ownsProcess func() bool
	// latestProblems is api.Operations.LatestProblems, which is made after the features.
	latestProblems func() []api.Finding
	// operations returns those of the admin API, once it serves.
	operations func() *api.Operations
	// tpmFailures is transport.Listening.TPMFailures for all listeners.
	tpmFailures func(fn func(listener string, err error))

	crashes      *crash.Watch
	bridgeGate   bridge.Gate
	tenantClient func(t *broker.Tenant, id, user string) *broker.Client
	limiter      *limit.Limiter // set by its feature
	things       *things.Things
	learning     *learnapi.Feature
	nodes        *fanout.Nodes
	values       *sharded.Values
	budgets      *metering.Accounts
	bans         *guard.List
	remover      *removal.Remover
	retired      *retired.Keeper  // set by its feature
	flows        *flow.Flows      // set by its feature, like the next two
	catalog      *catalog.Catalog // has the definitions of streams and queues
	streams      *stream.Streams
}

// features lists the features, in the order in which they start. Tests add one.
var features = []func(*services) feature{
	crashFeature,    // It precedes the flows, which remove Go's reports.
	learningFeature, // It precedes the flows and bridges whose requests it records.
	thingsFeature,   // It precedes all that may publish requests.
	retiredFeature,
	bridgesFeature,
	flowsFeature,
	limitsFeature,
	catalogFeature,
	streamsFeature,
	seedFeature,
	feedsFeature,
	queuesFeature,
	delayedFeature,
	replayFeature,
	bridgeGateFeature,
	alertsFeature,
	exposureFeature,
	pinsFeature,
	aclRefreshFeature,
	presenceFeature,
	topicCountFeature,
	tpmFeature,
}

func crashFeature(v *services) feature {
	f := v.crashes
	if f == nil {
		return feature{Part: part.List{}}
	}
	return feature{Part: f, routes: f.Routes, problems: f.Problems}
}

func learningFeature(v *services) feature {
	f := v.learning
	if f == nil {
		return feature{Part: part.List{}}
	}
	return feature{
		Part:      f,
		routes:    f.Routes,
		problems:  f.Problems,
		documents: f.Documents,
		addHooks:  f.AddHooks,
	}
}

func thingsFeature(v *services) feature {
	f := v.things
	if f == nil {
		return feature{Part: part.List{}}
	}
	return feature{
		Part:           f,
		routes:         f.Routes,
		problems:       f.Problems,
		metrics:        f.Metrics,
		addHooks:       f.AddHooks,
		reserves:       f.Reserves,
		storedByTenant: f.StoredByTenant,
	}
}

func retiredFeature(v *services) feature {
	v.retired = retired.New(v.log, v.broker)
	f := retiredapi.New(v.retired, v.broker)
	return feature{Part: f, routes: f.Routes, problems: f.Problems, previewRemovals: f.Preview}
}

func bridgesFeature(v *services) feature {
	f := bridges.New(bridge.Options{
		Log: v.log, Broker: v.broker, Cluster: v.cluster, Shared: v.shared, Keys: v.keys,
		Alone: v.alone, Changed: v.refresh, Network: v.network, Retired: v.retired,
		Gate: &v.bridgeGate, KeepsIDs: os.Getenv(bridge.KeepIDsVariable) != "",
	})
	return feature{
		Part:          f,
		routes:        f.Routes,
		problems:      f.Problems,
		resumeOutages: f.ResumeOutages,
		pending:       f.Pending,
		metrics:       f.Metrics,
		documents:     f.Documents,
		addFirstHooks: f.AddFirstHooks,
		joined:        f.Joined,
		answers:       f.Answers,
		export:        f.Export,
		effectsOf:     f.EffectsOf,
	}
}

func flowsFeature(v *services) feature {
	f := flows.New(flow.Options{
		Budgets: v.budgets,
		Log:     v.log, Broker: v.broker, Reasons: v.reasons, Shared: v.shared, Cluster: v.cluster,
		Client: v.client, Authorizer: v.authorizer, Alone: v.alone, Changed: v.refresh,
		MayReceive: v.rules.MayReceiveAny, Keys: v.keys, OwnsProcess: v.ownsProcess,
		Tenants: v.tenants, TenantClient: v.tenantClient, Shadow: v.things.Shadow,
		Checker: v.checker, Network: v.network, Retired: v.retired,
		Streams: func() *stream.Streams { return v.streams },
		Allowance: func(c *broker.Client, mountPoint string) broker.Allowance {
			return v.limiter.Allowance(c, mountPoint)
		},
	})
	v.flows = f.Flows
	if v.things != nil {
		v.things.Rules.Store = f.TopicRules()
	}
	if v.learning != nil {
		v.learning.NeedsOfFlows = f.Needs
	}
	return feature{
		Part:          f,
		routes:        f.Routes,
		problems:      f.Problems,
		beforeStop:    f.BeforeStop,
		resumeOutages: f.ResumeOutages,
		metrics:       f.Metrics,
		documents:     f.Documents,
		addHooks:      f.AddHooks,
		takeKeys:      f.TakeKeys,
		export:        f.Export,
		reserves:      f.Reserves,
		memoryUsers:   f.MemoryUsers,
		effectsOf:     f.EffectsOf,
	}
}

func limitsFeature(v *services) feature {
	f := limit.New(v.broker, v.rules, v.tenants, v.budgets)
	v.limiter = f
	if v.budgets != nil {
		v.budgets.CPUsOf = f.CPUsOf
	}
	if v.things != nil {
		f.CountStored(v.things.Shards)
		v.things.Shards.SetStoredLimit(f)
	}
	return feature{
		Part:     f,
		routes:   f.Routes,
		problems: f.Problems,
		metrics:  f.Metrics,
		addHooks: f.AddHooks,
	}
}

func catalogFeature(v *services) feature {
	f := catalog.New(catalog.Options{
		Host: v.logHost(), Shared: v.shared, Tenants: v.tenants, Alone: v.alone,
		Limits: v.limiter.StreamLimits, ParseFile: flowfile.ParseLogs,
	})
	v.catalog = f
	return feature{Part: f, documents: f.Documents, export: f.Export}
}

func streamsFeature(v *services) feature {
	v.streams = stream.New(stream.Options{
		Catalog: v.catalog, Nodes: v.nodes, Budgets: v.budgets,
	})
	f := streams.Feature{
		Streams: v.streams, Compile: v.flows.CompileQuery, Tenants: v.tenants,
		Deletions:       func() *bulk.Undo { return v.operations().Deletions() },
		EraseLastValues: func(filter string) { v.operations().EraseLastValues(filter) },
	}
	return feature{
		Part:           f,
		stopped:        f.Stopped,
		routes:         f.Routes,
		problems:       f.Problems,
		metrics:        f.Metrics,
		addHooks:       f.AddHooks,
		storedByTenant: f.StoredByTenant,
		effectsOf:      f.EffectsOf,
	}
}

func seedFeature(v *services) feature {
	return feature{Part: &seed.Part{Catalog: v.catalog, Log: v.log}}
}

func feedsFeature(v *services) feature {
	f := feed.Feature{Streams: v.streams}
	return feature{Part: f, addHooks: f.AddHooks, reserves: f.Reserves}
}

func queuesFeature(v *services) feature {
	f := queue.New(v.catalog)
	return feature{
		Part:           f,
		routes:         f.Routes,
		problems:       f.Problems,
		metrics:        f.Metrics,
		addHooks:       f.AddHooks,
		reserves:       f.Reserves,
		storedByTenant: f.StoredByTenant,
		effectsOf:      f.EffectsOf,
	}
}

func delayedFeature(v *services) feature {
	f := delayed.New(delayed.Options{
		Host: v.logHost(), Values: v.values, Tenants: v.tenants, Limit: v.limiter.DelayedLimit,
		Banned: func(tenant, id, user string) bool {
			return v.bans.Find(auth.Login{Tenant: tenant, Client: id, User: user}) != nil
		},
	})
	if v.remover != nil {
		v.remover.CancelDelayed = f.CancelOfUsers
	}
	return feature{
		Part:           f,
		routes:         f.Routes,
		problems:       f.Problems,
		metrics:        f.Metrics,
		addFirstHooks:  f.AddFirstHooks,
		reserves:       f.Reserves,
		serves:         f.Serves,
		storedByTenant: f.StoredByTenant,
		effectsOf:      f.EffectsOf,
	}
}

func replayFeature(v *services) feature {
	f := replay.New(replay.Options{
		Log: v.log, Broker: v.broker, Streams: v.streams, Tenants: v.tenants,
		Allowance: func(t *broker.Tenant, id string) broker.Allowance {
			return v.limiter.Allowance(v.tenantClient(t, id, ""), broker.TenantPrefix(t.Name))
		},
	})
	return feature{Part: f, routes: f.Routes}
}

func bridgeGateFeature(v *services) feature { return feature{Part: &v.bridgeGate} }

func alertsFeature(v *services) feature {
	f := alert.New(alert.Options{
		Log: v.log, Broker: v.broker, Cluster: v.cluster, Flows: v.flows,
		Latest:  v.latestProblems,
		Failure: v.crashes.Failure,
		Crashes: func() []api.Finding { return v.crashes.Problems(new(admin.Caller)) },
	})
	return feature{
		Part:            f,
		routes:          f.Routes,
		problems:        f.Problems,
		watchesProblems: f.WatchesProblems,
		metrics:         f.Metrics,
	}
}

func exposureFeature(v *services) feature {
	f := exposure.New(exposure.Options{
		Broker: v.broker, Shared: v.shared,
	})
	return feature{Part: f, routes: f.Routes, problems: f.Problems, documents: f.Documents}
}

func pinsFeature(v *services) feature {
	f := pins.New(pins.Options{
		Broker: v.broker, Shared: v.shared,
	})
	return feature{Part: f, routes: f.Routes, documents: f.Documents}
}

func aclRefreshFeature(v *services) feature {
	f := aclrefresh.New(v.log, v.broker)
	failures := func() []metrics.Metric {
		return []metrics.Metric{metrics.NewSource(f.Failures).Metric(metrics.Metric{
			Name: "unio_acl_refresh_failures_total", Kind: metrics.Counter,
			Help: "Times that a client kept its old ACL because a backend failed.",
		}, func(n int64, add metrics.Adder) { add(float64(n)) })}
	}
	return feature{Part: f, routes: f.Routes, problems: f.Problems, metrics: failures}
}

func presenceFeature(v *services) feature {
	f := presence.New(v.broker)
	return feature{Part: f, routes: f.Routes, problems: f.Problems, addHooks: f.AddHooks}
}

func topicCountFeature(*services) feature {
	f := new(topiccount.Part)
	return feature{Part: f, metrics: f.Metrics, addFirstHooks: f.AddFirstHooks}
}

func tpmFeature(v *services) feature {
	// The first check makes each key try its TPM, before a client needs it.
	tryKeys := func() error {
		v.tpmFailures(func(string, error) {})
		return nil
	}
	problems := func(c *admin.Caller) (all []api.Finding) {
		if c.Tenant != "" {
			return nil
		}
		v.tpmFailures(func(listener string, err error) {
			all = append(all, api.Finding{
				Kind: "certificate", Severity: api.SeverityError, Name: listener, Count: 1,
				Subject: "tpm", Text: "TLS handshakes fail or wait for " + err.Error(),
			})
		})
		return all
	}
	return feature{Part: part.Starter(tryKeys), problems: problems}
}

func (v *services) logHost() logset.Host {
	return logset.Host{
		Log: v.log, Broker: v.broker, Cluster: v.cluster, Nodes: v.nodes, Retired: v.retired,
	}
}
