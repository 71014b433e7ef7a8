package unio

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/guard"
	"github.com/uniomq/unio/internal/aclrefresh"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/admin/learnapi"
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/bridge"
	bridges "github.com/uniomq/unio/internal/bridge/api"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/crash"
	"github.com/uniomq/unio/internal/engine/memlimit"
	"github.com/uniomq/unio/internal/exposure"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/alert"
	flows "github.com/uniomq/unio/internal/flow/api"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/limit"
	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/metrics/topiccount"
	"github.com/uniomq/unio/internal/observe/incident"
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
	"github.com/uniomq/unio/internal/stream/queue"
	"github.com/uniomq/unio/internal/stream/replay"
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

	crashes      *crash.Watch
	bridgeGate   bridge.Gate
	tenantClient func(t *broker.Tenant, id, user string) *broker.Client
	limiter      *limit.Limiter // set by its feature
	things       *things.Things
	learning     *learnapi.Feature
	machines     *fanout.Machines
	values       *sharded.Values
	bans         *guard.List
	retired      *retired.Keeper  // set by its feature
	flows        *flow.Flows      // set by its feature, like the next two
	catalog      *catalog.Catalog // has the definitions of streams and queues
	streams      *stream.Streams
}

// features lists the features, in the order in which they start. Tests add one.
var features = []func(*services) part.Part{
	func(v *services) part.Part {
		if v.crashes == nil {
			return part.List{}
		}
		return v.crashes // before the flows, which remove Go's reports
	},
	func(v *services) part.Part {
		if v.learning == nil {
			return part.List{}
		}
		return v.learning // before the flows and bridges whose requests it records
	},
	func(v *services) part.Part {
		if v.things == nil {
			return part.List{}
		}
		return v.things // before those that may publish requests
	},
	func(v *services) part.Part {
		v.retired = retired.New(v.log, v.broker)
		return retiredapi.New(v.retired, v.broker)
	},
	func(v *services) part.Part {
		return bridges.New(bridge.Options{
			Log: v.log, Broker: v.broker, Cluster: v.cluster, Shared: v.shared, Keys: v.keys,
			Alone: v.alone, Changed: v.refresh, Network: v.network, Retired: v.retired,
			Gate: &v.bridgeGate,
		})
	},
	func(v *services) part.Part {
		f := flows.New(flow.Options{
			Log: v.log, Broker: v.broker, Reasons: v.reasons, Shared: v.shared, Cluster: v.cluster,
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
		return f
	},
	func(v *services) part.Part {
		v.limiter = limit.New(v.broker, v.rules, v.tenants)
		if v.things != nil {
			v.limiter.CountStored(v.things.Shards)
			v.things.Shards.SetStoredLimit(v.limiter)
		}
		return v.limiter
	},
	func(v *services) part.Part {
		v.catalog = catalog.New(catalog.Options{
			Host: v.logHost(), Shared: v.shared, Tenants: v.tenants, Alone: v.alone,
			Limits: v.limiter.StreamLimits, ParseFile: flowfile.ParseLogs,
		})
		return v.catalog
	},
	func(v *services) part.Part {
		v.streams = stream.New(stream.Options{
			Catalog: v.catalog, Machines: v.machines, Home: v.cluster.Home,
		})
		return streams.Feature{
			Streams: v.streams, Compile: v.flows.CompileQuery, Tenants: v.tenants,
		}
	},
	func(v *services) part.Part { return feed.Feature{Streams: v.streams} },
	func(v *services) part.Part { return queue.New(v.catalog, v.cluster.Home) },
	func(v *services) part.Part {
		return delayed.New(delayed.Options{
			Host: v.logHost(), Values: v.values, Tenants: v.tenants, Limit: v.limiter.DelayedLimit,
			Banned: func(tenant, id, user string) bool {
				return v.bans.Find(auth.Login{Tenant: tenant, Client: id, User: user}) != nil
			},
		})
	},
	func(v *services) part.Part {
		return replay.New(replay.Options{
			Log: v.log, Broker: v.broker, Streams: v.streams, Tenants: v.tenants,
			Allowance: func(t *broker.Tenant, id string) broker.Allowance {
				return v.limiter.Allowance(v.tenantClient(t, id, ""), broker.TenantPrefix(t.Name))
			},
		})
	},
	func(v *services) part.Part { return &v.bridgeGate },
	func(v *services) part.Part {
		return alert.New(alert.Options{
			Log: v.log, Broker: v.broker, Cluster: v.cluster, Flows: v.flows,
			Latest:  v.latestProblems,
			Failure: v.crashes.Failure,
			Crashes: func() []api.Finding { return v.crashes.Problems(new(admin.Caller)) },
		})
	},
	func(v *services) part.Part {
		return exposure.New(exposure.Options{
			Broker: v.broker, Shared: v.shared, Upgraded: v.logHost().UpgradedFully,
		})
	},
	func(v *services) part.Part { return aclrefresh.New(v.log, v.broker) },
	func(v *services) part.Part { return presence.New(v.broker, v.reasons) },
	func(*services) part.Part { return new(topiccount.Part) },
}

func (v *services) logHost() logset.Host {
	return logset.Host{
		Log: v.log, Broker: v.broker, Cluster: v.cluster, Machines: v.machines, Retired: v.retired,
	}
}

func newFeatures(v *services) (all part.List) {
	for _, f := range features {
		all = append(all, f(v))
	}
	return all
}

// A feature implements those of these interfaces that it needs.
type (
	withRoutes interface {
		Routes(*admin.API, *fanout.Machines)
	}
	withProblems interface {
		Problems(*admin.Caller) []api.Finding
	}
	// WatchesProblems reports whether the checks for problems must run often.
	withProblemWatch interface{ WatchesProblems() bool }
	// ResumeOutages is called once, when the features and the history of problems have started.
	withOutages interface{ ResumeOutages(*incident.Log) }
	// Pending describes the changes of a reload that are not in force yet.
	withPending   interface{ Pending() []string }
	withMetrics   interface{ Metrics() []metrics.Metric }
	withDocuments interface{ Documents() []documents.Kind }
	// AddHooks follows the hooks of an embedding program, and AddFirstHooks precedes them.
	withHooks      interface{ AddHooks(*broker.Options) }
	withFirstHooks interface {
		AddFirstHooks(*config.Config, *broker.Options)
	}
	// Joined gets the identity of the cluster before the broker starts.
	withIdentity interface{ Joined(identity string) }
	// TakeKeys answers cluster.Part.ShareKeys of another node.
	withKeys interface{ TakeKeys(keys []string) []string }
	// Answers are what other processes may ask by way of the store: see disk.Options.
	withAnswers interface {
		Answers() map[string]func(io.Writer) error
	}
	// Export returns what operators have made as configuration files, by name.
	withExport interface {
		Export() (map[string]string, error)
	}
	// Reserves reports whether operators must not publish to a topic.
	withTopics interface{ Reserves(topic string) bool }
	// Serves reports whether a topic prefix such as $delayed/ has its meaning now.
	withPrefixes interface{ Serves(prefix string) bool }
	// StoredByTenant returns the bytes that this node keeps for each tenant outside of its
	// sessions.
	withStored interface{ StoredByTenant() map[string]int64 }
	// MemoryUsers returns what holds memory in amounts that depend on the traffic.
	withMemory interface{ MemoryUsers() []part.MemoryUser }
	// EffectsOf returns what a reload with a configuration would do to stored messages.
	withEffects interface {
		EffectsOf(context.Context, *config.Config) ([]retired.Effect, error)
	}
	// Redact removes from a line of the log what may quote a payload.
	withPayloadsInLog interface{ Redact(line string) string }
)

// having returns the features that implement an interface.
func having[T any](all part.List) (some []T) {
	for _, p := range all {
		if f, ok := p.(T); ok {
			some = append(some, f)
		}
	}
	return some
}

func featureMetrics(features part.List) (all []metrics.Metric) {
	for _, f := range having[withMetrics](features) {
		all = append(all, f.Metrics()...)
	}
	return all
}

func memoryUsers(b *broker.Broker, features part.List) []part.MemoryUser {
	all := memlimit.UsersOf(b.Stats())
	for _, f := range having[withMemory](features) {
		all = append(all, f.MemoryUsers()...)
	}
	return all
}

func featureAnswers(features part.List) map[string]func(io.Writer) error {
	all := make(map[string]func(io.Writer) error)
	for _, f := range having[withAnswers](features) {
		maps.Copy(all, f.Answers())
	}
	return all
}

func (s *Server) takeKeys(keys []string) (answer []string) {
	for _, f := range having[withKeys](s.features) {
		answer = f.TakeKeys(keys) // only one feature has keys
	}
	return answer
}

// removalsOfReload returns the messages that a reload with a configuration would remove.
func removalsOfReload(
	ctx context.Context, features part.List, next *config.Config,
) ([]api.Removal, error) {
	var all []retired.Effect
	for _, f := range having[withEffects](features) {
		effects, err := f.EffectsOf(ctx, next)
		if err != nil {
			return nil, admin.NewProblem(http.StatusConflict, "mistakes", err.Error())
		}
		all = append(all, effects...)
	}
	return having[*retiredapi.Feature](features)[0].Preview(ctx, all)
}

func (s *Server) reserved(topic string) bool {
	return slices.ContainsFunc(having[withTopics](s.features),
		func(f withTopics) bool { return f.Reserves(topic) })
}

// servedBy returns a function that reports whether a topic prefix has its meaning for a tenant, or
// for "". A prefix that is for reading is reserved as soon as it has one.
func servedBy(features part.List) func(tenant, prefix string) bool {
	serving, reserving := having[withPrefixes](features), having[withTopics](features)
	return func(tenant, prefix string) bool {
		name := broker.TenantPrefix(tenant) + prefix
		reserves := func(f withTopics) bool { return f.Reserves(name) }
		return slices.ContainsFunc(reserving, reserves) ||
			slices.ContainsFunc(serving, func(f withPrefixes) bool { return f.Serves(prefix) })
	}
}

func (s *Server) redact(line string) string {
	for _, f := range having[withPayloadsInLog](s.features) {
		line = f.Redact(line)
	}
	return line
}

func (s *Server) problems(c *admin.Caller) (all []api.Finding) {
	for _, f := range having[withProblems](s.features) {
		all = append(all, f.Problems(c)...)
	}
	all = append(all, s.tenants.Problems(c)...)
	all = append(all, api.EventLogProblems(s.eventLog)...)
	for _, text := range s.pendingSettings() {
		all = append(all, api.Finding{
			Kind: "settings", Severity: api.SeverityWarning, Count: 1, Text: text, Subject: text,
		})
	}
	for _, text := range append(s.access.Authenticator.SkippedKeys(), s.admin.SkippedKeys()...) {
		all = append(all,
			api.Finding{Kind: "settings", Severity: api.SeverityInfo, Count: 1, Text: text})
	}
	for _, text := range s.access.Authenticator.Faults() {
		all = append(all, api.Finding{
			Kind: "broker", Severity: api.SeverityError, Count: 1, Text: text, NeedsLog: true,
		})
	}
	return append(all, new(s.sources()).ConsoleProblems()...)
}

// problemsWatchedBy returns a function that reports whether a feature watches the problems.
func problemsWatchedBy(features part.List) func() bool {
	watching := having[withProblemWatch](features)
	return func() bool { return slices.ContainsFunc(watching, withProblemWatch.WatchesProblems) }
}

func (s *Server) export() (map[string]string, error) {
	all := make(map[string]string)
	for _, f := range append(having[withExport](s.features), s.console) {
		some, err := f.Export()
		if err != nil {
			return nil, err
		}
		maps.Copy(all, some)
	}
	return all, nil
}

// resumeOutages lets the features continue the outages that lasted when the broker stopped.
func (s *Server) resumeOutages() error {
	for _, f := range having[withOutages](s.features) {
		f.ResumeOutages(s.incidents)
	}
	return nil
}
