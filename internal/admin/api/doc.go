// Package api has what operators see and do over the admin listener: clients and their sessions,
// messages, and everything else that the broker knows. [Mount] adds the operations to the API of
// package admin, which knows who asks and what they may do.
//
// While nobody asks, only the checks for the history of problems run. Lists are made from the
// sessions themselves, in one pass and without a copy of all. Only one such pass runs at a time,
// and each answer says when the next one is due so that passes take at most 1 % of a processor.
//
// In a cluster, operators see and change all machines from any of them: see package fanout.
package api

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/bulk"
	"github.com/uniomq/unio/internal/admin/direct"
	"github.com/uniomq/unio/internal/admin/topictree"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/eventlog"
	"github.com/uniomq/unio/internal/observe/incident"
	"github.com/uniomq/unio/internal/observe/logs"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/observe/trace"
	"github.com/uniomq/unio/internal/observe/unserved"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/transport"
)

// Cluster is what the operations need of a *cluster.Part.
type Cluster interface {
	Health() (h cluster.Health, ok bool)
	Nodes(ctx context.Context) []cluster.Node
	Drain(id uint64, over time.Duration) error
	Resume(id uint64) error
	Remove(ctx context.Context, id uint64) error
	Balance(ctx context.Context) error
}

// Sources are the parts of a server that the operations need.
type Sources struct {
	Logger   *slog.Logger
	Broker   *broker.Broker
	Reasons  *reason.Finder
	Timeline *timeline.Timeline
	EventLog *eventlog.Log
	Unserved *unserved.Uses
	Traces   *trace.Traces
	Access   *access.Access
	Console  *access.Console
	Remover  *removal.Remover
	// ImpactOfReload returns the recorded requests that a configuration would deny, or nil.
	ImpactOfReload func(context.Context, *config.Config) (*RulesImpact, error)
	Cluster        Cluster
	Files          *documents.Keeper // the files that the nodes of a cluster share
	Nodes          *fanout.Nodes     // nil: there is only this one
	// Direct sends a message to one client.
	Direct *direct.Sender
	// Incidents is the history of this node's problems.
	Incidents *incident.Log
	// Recent returns the numbers of the last seconds, as GET /history does.
	Recent func() any

	Version         func() string
	Listeners       func() []config.Listener
	CertificateEnds func(fn func(listener string, end time.Time))
	Certificates    func() []transport.Certificate
	// TenantClient returns a client of a tenant, for its limits.
	TenantClient func(t *broker.Tenant, id, user string) *broker.Client
	// TenantCreated returns when a tenant was created. Its error is one for the operator.
	TenantCreated func(ctx context.Context, name string) (time.Time, error)
	// RemovalsOfReload returns the messages that a configuration would remove. It may be nil.
	RemovalsOfReload func(context.Context, *config.Config) ([]Removal, error)
	// Reserved reports whether only a feature may publish to a topic.
	Reserved func(topic string) bool
	// Log returns the last lines of the log after the one with a number, at most limit of them.
	Log     func(after uint64, limit int) []logs.Line
	Explain func(url.Values) (*explain.Answer, error)
	// Backup writes everything that is stored. It is called only with persistence.
	Backup func(io.Writer) error
	// Control passes a request to an endpoint below $CONTROL. It returns false if there is none.
	Control func(operator *broker.Client, topic string, payload []byte) ([]byte, bool)

	// Visit lets an operator be an MQTT client of a listener. See transport.Listening.Visit.
	Visit func(
		w http.ResponseWriter, r *http.Request, listener string, client net.Addr,
	) (*transport.Visitor, error)
	// ChangeUsers changes a password file of the configuration, and uses it.
	ChangeUsers func(file string, change func(*auth.Editor) error) error

	Config     func() *config.Config // in force
	CheckFiles func(*config.Config) ([]config.Warning, error)
	// Read reads the configuration again, and Reload also uses it. See ErrFixed.
	Read   func() (*config.Config, error)
	Reload func() error
	// Export returns what operators have made as configuration files, by name.
	Export func() (map[string]string, error)
	// Pending returns the changes of the last reload that are not in force yet.
	Pending func() []string
	// Problems returns those of the features, as far as the caller may see them.
	Problems func(*admin.Caller) []Finding
	// ProblemsWatched reports whether flows select events about problems. It may be nil.
	ProblemsWatched func() bool

	// Ready returns why the broker does not serve clients now, or nil.
	Ready func() error
	// Fault is the error of Ready, unless the broker only starts, stops or is drained.
	Fault func() error
	// Damaged returns the damage that a backup has found in the store, or nil.
	Damaged func() error
	// SlowSync returns how long the last sync has taken if the disk is slow, or 0.
	SlowSync func() time.Duration
}

// Operations are all operations. They are a part of the server, because some of them do work that
// goes on after the answer.
type Operations struct {
	Sources
	list   *clients
	tree   *topictree.Tree
	runner *bulk.Runner
	undo   *bulk.Undo // nil before Start
	topics *topics
	traces *traces
	checks *problemChecks

	tenantTree *topictree.Tree // of the topics of all tenants, which # does not match
	forget     *fanout.Request[string, struct{}]
}

// Mount adds all operations to an API. The API must not serve before Start.
func Mount(a *admin.API, s Sources) *Operations {
	if s.Nodes == nil {
		s.Nodes = fanout.New(a, nil)
	}
	o := &Operations{
		Sources: s, tree: topictree.New(s.Broker), runner: bulk.New(bulk.Options{}),
		list:       &clients{Sources: s, turn: make(chan struct{}, 1)},
		tenantTree: topictree.OfTenants(s.Broker),
	}
	o.mountForget(a)
	mountHealth(a, s.Ready)
	o.list.mount(a)
	(&bulkOps{Operations: o}).mount(a)
	(&messages{Operations: o}).mount(a)
	o.topics = &topics{Operations: o}
	o.topics.mount(a)
	(&subscriptions{Operations: o}).mount(a)
	(&events{Operations: o}).mount(a)
	o.mountProblems(a)
	o.mountProblemHistory(a)
	o.mountLastSeen(a)
	o.mountAccess(a)
	o.mountUsers(a)
	o.mountRules(a)
	o.mountExport(a)
	o.mountOptions(a)
	bans{o}.mount(a)
	o.mountPublish(a)
	o.mountSetup(a)
	nodes{&o.Sources}.mount(a)
	settings{&o.Sources, make(chan struct{}, 1)}.mount(a)
	o.traces = &traces{Operations: o}
	o.traces.mount(a)
	(&streams{Operations: o, api: a}).mount()
	(&visits{o.Visit, a, make(chan struct{}, maxVisitors)}).mount()
	return o
}

// Prepare implements part.Part.
func (o *Operations) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		o.Timeline.SetMemoryLimit(cfg.MemoryLimit)
		o.tenantTree.SetMemoryLimit(cfg.MemoryLimit)
		o.Unserved.SetListeners(cfg.Listeners)
	}}, nil
}

// Start implements part.Part. The broker must have started.
func (o *Operations) Start() error {
	o.undo = bulk.NewUndo(o.Broker)
	o.Nodes.Start()
	o.checks.start()
	return nil
}

// Close implements part.Part. It cancels all jobs.
func (o *Operations) Close(context.Context) error {
	o.checks.close()
	o.endOutages()
	o.Nodes.Close()
	o.traces.close()
	o.runner.Close()
	o.tree.Close()
	o.tenantTree.Close()
	if o.undo != nil {
		o.undo.Close()
	}
	return nil
}
