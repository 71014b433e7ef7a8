package unio

import (
	"context"
	"io"
	"maps"
	"net/http"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/observe/incident"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/tenant"
)

// A feature is a part of a server, with what it brings to the other parts. Its function in
// features.go sets the fields that it needs, so the compiler checks their names and types.
type feature struct {
	part.Part

	routes   func(*admin.API, *fanout.Nodes)
	problems func(*admin.Caller) []api.Finding
	// watchesProblems reports whether the checks for problems must run often.
	watchesProblems func() bool
	// resumeOutages is called once, when the features and the history of problems have started.
	resumeOutages func(*incident.Log)
	// beforeStop is called at a shutdown, before any part is closed.
	beforeStop func(context.Context)
	// stopped is called when all parts of the server were closed without an error.
	stopped func()
	// pending describes the changes of a reload that are not in force yet.
	pending   func() []string
	metrics   func() []metrics.Metric
	documents func() []documents.Kind
	// addHooks follows the hooks of an embedding program, and addFirstHooks precedes them.
	addHooks      func(*broker.Options)
	addFirstHooks func(*config.Config, *broker.Options)
	// joined gets the identity of the cluster before the broker starts.
	joined func(identity string)
	// takeKeys answers cluster.Part.ShareKeys of another node. Only one feature has it.
	takeKeys func(keys []string) []string
	// answers are what other processes may ask by way of the store: see disk.Options.
	answers func() map[string]func(io.Writer) error
	// export returns what operators have made as configuration files, by name.
	export func() (map[string]string, error)
	// reserves reports whether operators must not publish to a topic.
	reserves func(topic string) bool
	// serves reports whether a topic prefix such as $delayed/ has its meaning now.
	serves func(prefix string) bool
	// storedByTenant returns the bytes that this node keeps for each tenant outside of its
	// sessions.
	storedByTenant func() map[string]int64
	// memoryUsers returns what holds memory in amounts that depend on the traffic.
	memoryUsers func() []part.MemoryUser
	// effectsOf returns what a reload with a configuration would do to stored messages.
	effectsOf func(context.Context, *config.Config) ([]retired.Effect, error)
	// previewRemovals counts the messages that such effects remove. Only one feature has it.
	previewRemovals func(context.Context, []retired.Effect) ([]api.Removal, error)
}

// A featureList has the features of a server. A method with the name of a feature's field calls
// that function of each feature that has it, in order.
type featureList []feature

func newFeatures(v *services) (all featureList) {
	for _, newFeature := range features {
		all = append(all, newFeature(v))
	}
	return all
}

func (l featureList) parts() (all part.List) {
	for _, f := range l {
		all = append(all, f.Part)
	}
	return all
}

func (l featureList) routes(a *admin.API, m *fanout.Nodes) {
	for _, f := range l {
		if f.routes != nil {
			f.routes(a, m)
		}
	}
}

func (l featureList) problems(c *admin.Caller) (all []api.Finding) {
	for _, f := range l {
		if f.problems != nil {
			all = append(all, f.problems(c)...)
		}
	}
	return all
}

func (l featureList) watchesProblems() bool {
	return slices.ContainsFunc(l, func(f feature) bool {
		return f.watchesProblems != nil && f.watchesProblems()
	})
}

func (l featureList) resumeOutages(history *incident.Log) {
	for _, f := range l {
		if f.resumeOutages != nil {
			f.resumeOutages(history)
		}
	}
}

func (l featureList) beforeStop(ctx context.Context) {
	for _, f := range l {
		if f.beforeStop != nil {
			f.beforeStop(ctx)
		}
	}
}

func (l featureList) stopped() {
	for _, f := range l {
		if f.stopped != nil {
			f.stopped()
		}
	}
}

func (l featureList) pending() (all []string) {
	for _, f := range l {
		if f.pending != nil {
			all = append(all, f.pending()...)
		}
	}
	return all
}

func (l featureList) metrics() (all []metrics.Metric) {
	for _, f := range l {
		if f.metrics != nil {
			all = append(all, f.metrics()...)
		}
	}
	return all
}

func (l featureList) documents() (all []documents.Kind) {
	for _, f := range l {
		if f.documents != nil {
			all = append(all, f.documents()...)
		}
	}
	return all
}

func (l featureList) addHooks(o *broker.Options) {
	for _, f := range l {
		if f.addHooks != nil {
			f.addHooks(o)
		}
	}
}

func (l featureList) addFirstHooks(cfg *config.Config, o *broker.Options) {
	for _, f := range l {
		if f.addFirstHooks != nil {
			f.addFirstHooks(cfg, o)
		}
	}
}

func (l featureList) joined(identity string) {
	for _, f := range l {
		if f.joined != nil {
			f.joined(identity)
		}
	}
}

func (l featureList) takeKeys(keys []string) []string {
	for _, f := range l {
		if f.takeKeys != nil {
			return f.takeKeys(keys)
		}
	}
	return nil
}

func (l featureList) answers() map[string]func(io.Writer) error {
	all := make(map[string]func(io.Writer) error)
	for _, f := range l {
		if f.answers != nil {
			maps.Copy(all, f.answers())
		}
	}
	return all
}

func (l featureList) export() (map[string]string, error) {
	all := make(map[string]string)
	for _, f := range l {
		if f.export == nil {
			continue
		}
		some, err := f.export()
		if err != nil {
			return nil, err
		}
		maps.Copy(all, some)
	}
	return all, nil
}

func (l featureList) reserves(topic string) bool {
	return slices.ContainsFunc(l, func(f feature) bool {
		return f.reserves != nil && f.reserves(topic)
	})
}

func (l featureList) serves(prefix string) bool {
	return slices.ContainsFunc(l, func(f feature) bool {
		return f.serves != nil && f.serves(prefix)
	})
}

// servesFor reports whether a topic prefix has its meaning for a tenant, or for "". A prefix that
// is for reading is reserved as soon as it has one.
func (l featureList) servesFor(tenant, prefix string) bool {
	return l.reserves(broker.TenantPrefix(tenant)+prefix) || l.serves(prefix)
}

func (l featureList) countStored(tenants *tenant.Tenants) {
	for _, f := range l {
		if f.storedByTenant != nil {
			tenants.CountStored(f.storedByTenant)
		}
	}
}

func (l featureList) memoryUsers() (all []part.MemoryUser) {
	for _, f := range l {
		if f.memoryUsers != nil {
			all = append(all, f.memoryUsers()...)
		}
	}
	return all
}

// removalsOfReload returns the messages that a reload with a configuration would remove.
func (l featureList) removalsOfReload(
	ctx context.Context, next *config.Config,
) ([]api.Removal, error) {
	var all []retired.Effect
	for _, f := range l {
		if f.effectsOf == nil {
			continue
		}
		effects, err := f.effectsOf(ctx, next)
		if err != nil {
			return nil, admin.NewProblem(http.StatusConflict, "mistakes", err.Error())
		}
		all = append(all, effects...)
	}
	i := slices.IndexFunc(l, func(f feature) bool { return f.previewRemovals != nil })
	return l[i].previewRemovals(ctx, all)
}
