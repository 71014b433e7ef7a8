// Package unio is the whole Unio server as a library: everything that unio.conf can configure,
// including access rules, bridges, flows, clustering and the web console. If your program needs
// only an MQTT engine, embed the smaller package broker instead.
//
//	cfg, err := config.Load("unio.conf")
//	s, err := unio.New(cfg, slog.Default())
//	err = s.Run(ctx) // until ctx ends
//
// # Common tasks
//
// docs/guides/embedding.md goes through these in the same order. A configuration need not be a
// file: [config.Parse] reads one from a string, and [config.Default] returns one to fill in.
//
//  1. Start and stop: [New] and [Server.Run], or [Server.Start] and [Server.Shutdown].
//  2. Serve a socket that your program has opened: Server.Sockets.
//  3. Serve WebSocket: the option "protocol websockets" of a listener.
//  4. Serve TLS: the options certfile and keyfile of a listener.
//  5. Check passwords: a [broker.AuthenticatorFunc] in [Hooks], or the option password_file.
//  6. Decide who may use which topics: a [broker.Authorizer] in Hooks, or the option acl_file.
//  7. Publish and subscribe inside the process: the methods Publish and Consume of [Server.Broker].
//  8. React to connects and messages: the Events, Interceptors and Deliveries of Hooks.
//  9. Keep sessions and messages across restarts: the options persistence and
//     persistence_location.
//  10. Log and export metrics: pass any [slog.Logger] to New, or that of [OpenLog], which follows
//     the log options. The option admin_listener serves metrics for Prometheus.
//
// [Server.Reload] applies a changed configuration while clients stay connected.
//
// # What the server leaves to your program
//
// The package handles no signals, and does not change the user of the process. It writes only the
// logs, the store, and the files that configured features keep, such as those of dynamic security
// and ACME. Shutdown ends all goroutines of the server. A [Log] has one goroutine for each
// destination, until Log.Close.
//
// # Plumbing
//
// These names are exported for the unio command. They may change in any release, and a program that
// embeds the server can ignore them:
//
//   - Checks without a running server: [CheckFiles], [Explain], [ParseQuestion], [ListenerName] and
//     [StoreSync], with the types [Question], [Answer], [Explanation], [NearMiss], [Replacement]
//     and [RuleReference].
//   - Dropping root privileges: [Server.Listen], [Server.Folders], [Server.MadeFiles] and
//     [Server.GiveAuditTo].
//   - Signals and service managers: [Server.Save], [Server.ReopenAudit], [Server.ReloadRefused],
//     [Server.PrintSubscriptions], and the fields KeyLog, Progress and HoldLogin of [Server].
//   - What the start has found in the store: [Server.Loaded], with the type [Loaded].
//   - The first start without a configuration: the field Installer of [Server].
package unio

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/control"
	"github.com/uniomq/unio/internal/access/learn"
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/crash"
	"github.com/uniomq/unio/internal/admin/direct"
	"github.com/uniomq/unio/internal/admin/firstlogin"
	"github.com/uniomq/unio/internal/admin/learnapi"
	"github.com/uniomq/unio/internal/admin/newdevice"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/brokerpart/memlimit"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/flow/sparkplug"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/observe/eventlog"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/incident"
	"github.com/uniomq/unio/internal/observe/logs"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/internal/observe/otlp"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/observe/trace"
	"github.com/uniomq/unio/internal/observe/unserved"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/tenant"
	"github.com/uniomq/unio/internal/things"
	"github.com/uniomq/unio/internal/transport"
	"github.com/uniomq/unio/internal/transport/httpapi"
	"github.com/uniomq/unio/store/disk"
)

// ShutdownTimeout is how long Run waits for clients and for the store when it ends.
const ShutdownTimeout = 10 * time.Second

// ListenError says on which address the server could not listen, and why.
type ListenError = transport.Error

// Installer is how the unio command sets up a broker that was started without a configuration.
type Installer = admin.Installer

// Server is one broker with its listeners.
type Server struct {
	// Version is published on $SYS/broker/version. Set it before Start.
	Version string
	// Manual is served at /manual of the admin listener, where the console links to it. Package
	// docs has one. With nil those links lead to the manual on the web. Set it before Start.
	Manual http.Handler
	// KeyLog gets the secrets of TLS connections, in the format of SSLKEYLOGFILE. With nil they are
	// not written. Set it before Listen.
	KeyLog io.Writer
	// Sockets were opened by a service manager, such as systemd. A listener of the configuration
	// uses the socket that has its address and port, or its path, and does not open one itself. If
	// no listener matches a socket, Listen returns an error. Set them before Listen. The server
	// closes them.
	Sockets []net.Listener
	// OwnsProcess says that the process runs nothing but this server. The server then sets Go's
	// memory limit (debug.SetMemoryLimit) from memory_limit, and collects garbage when it is idle.
	// It also has Go report a crash to a file (debug.SetCrashOutput), to pause the flow at fault.
	// Otherwise it does not change settings of the process. It still enforces memory_limit, for the
	// heap of the whole process. Set it before Start.
	OwnsProcess bool
	// Progress is called from time to time while Start upgrades the store, which may take longer
	// than a service manager waits. It may be nil. Set it before Start.
	Progress func()

	// ReadConfig reads the configuration again, for operators who ask what a reload would change.
	// ReloadConfig reads and uses it: it must call Reload. Without them operators cannot do so. Set
	// them before Start.
	ReadConfig   func() (*config.Config, error)
	ReloadConfig func() error
	// HoldLogin makes new clients wait for a reload that is about to come, see
	// broker.Options.HoldLogin. It may be nil. Set it before Start.
	HoldLogin func() <-chan struct{}
	// Installer lets the console write a first configuration. It may be nil. Set it before Start.
	Installer Installer

	machine    brokerpart.Machine
	log        *slog.Logger
	observer   *mosqlog.Observer
	broker     *broker.Broker
	control    *control.Endpoints
	timeline   *timeline.Timeline
	eventLog   *eventlog.Log
	crashes    *crash.Watch
	operations *api.Operations
	unserved   unserved.Uses
	reasons    *reason.Finder
	program    []Hooks

	// parts are all parts of the server, in the order in which they start. New makes the first
	// ones, and Listen adds those that serve clients. The fields below are some of them.
	parts      part.List
	access     *access.Access
	review     *access.Review
	console    *access.Console
	remover    *removal.Remover
	deviceIDs  *newdevice.ClientIDs
	learning   *learnapi.Feature
	brokerPart *brokerpart.Part
	cluster    *cluster.Part
	memory     *memlimit.Watch
	sys        *metrics.Part
	traces     *trace.Traces
	spans      *otlp.Spans
	tenants    *tenant.Tenants
	features   featureList
	listening  *transport.Listening
	admin      *admin.Part
	operators  *accounts.Accounts
	nodes      *fanout.Nodes
	direct     *direct.Sender
	incidents  *incident.Log

	failed  chan error  // the error of a listener that ended by itself, or of the store
	running atomic.Bool // Start has succeeded
	closed  atomic.Bool // Shutdown was called, or Start has failed

	changing chan struct{}                 // holds a value while change or Shutdown runs
	stopping chan struct{}                 // closed by Shutdown
	inForce  atomic.Pointer[config.Config] // the configuration that is in use; Reload replaces it
	first    *config.Config                // that of the start
	loaded   Loaded                        // what the start has found in the store
	pending  atomic.Pointer[[]string]      // what the last reload could not change
	// hasAuditedRefusal is set from a Reload that fails until the ReloadRefused that follows it.
	hasAuditedRefusal atomic.Bool
}

// New returns a server for a configuration. The server does not listen yet. New reads the password
// and ACL files. If there are mistakes in them, the error is a config.Errors. The server keeps cfg,
// and does not change it. With a nil log it logs nothing. If log is the Logger of a [Log], the
// server publishes its lines for log_dest topic. New returns an error if cfg has no listeners.
//
// A program that embeds the server may pass hooks. If there are several, they are asked in their
// order.
func New(cfg *config.Config, log *slog.Logger, hooks ...Hooks) (*Server, error) {
	return newOn(brokerpart.Machine{}, cfg, log, hooks)
}

// newOn is New for a server on a certain machine.
func newOn(
	m brokerpart.Machine, cfg *config.Config, log *slog.Logger, hooks []Hooks,
) (*Server, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	if len(cfg.Listeners) == 0 {
		return nil, errors.New("unio: the configuration has no listeners")
	}
	find := reason.New(cfg)
	s := &Server{
		log: log, reasons: find, observer: mosqlog.NewObserver(log, find, cfg.ConnectionMessages),
		broker: broker.Make(), timeline: timeline.New(), failed: make(chan error, 1),
		program: hooks, changing: make(chan struct{}, 1), stopping: make(chan struct{}),
		first: cfg, machine: m,
	}
	find.Broker, find.ForTenant = s.broker, tenant.ExplainRefusal
	s.pending.Store(new([]string))
	s.make()
	s.cluster.Recall(cfg, s.documents())
	p, err := s.parts.Prepare(cfg)
	if err != nil {
		return nil, err
	}
	for _, w := range p.Warnings {
		log.Warn(w.String())
	}
	s.inForce.Store(cfg)
	p.Use()
	return s, nil
}

// make makes the parts.
func (s *Server) make() {
	log, b := s.log, s.broker
	s.control, s.eventLog = control.New(b), newEventLog(s)
	s.incidents = incident.New(log)
	s.cluster = cluster.New(log, b, cluster.Handlers{
		Describe: func() any { return new(s.sources()).Describe() },
		Answer:   func(c net.Conn) { s.nodes.Serve(c) }, Failed: s.fail,
		Drained:  func(ctx context.Context) error { return s.operations.HandOverRoster(ctx) },
		TakeKeys: func(keys []string) []string { return s.features.takeKeys(keys) },
	})
	s.cluster.Network, s.cluster.FS = s.machine.Network, s.machine.FS
	s.cluster.KnownLevel = s.machine.Level
	s.crashes = crash.New(crash.Options{
		Log: log, Broker: b, Timeline: s.timeline, EventLog: s.eventLog,
	})
	s.access = access.New(log, b, s.control, s.cluster.Files)
	for i := range s.program {
		s.access.Embed(s.program[i].Authenticator, s.program[i].Authorizer)
	}
	s.review = access.NewReview(log, b, s.access)
	s.console = access.NewConsole(s.review, s.alone)
	s.console.Level, s.access.Screen = s.cluster.Level, s.console
	s.observer.TellDenials(s.access.Why)
	s.operators = accounts.New(s.access.UseOperators, s.cluster.Files)
	budgets := new(metering.Accounts)
	s.access.Gate.Budgets = budgets
	s.admin = admin.NewPart(admin.Options{
		Budgets:  budgets,
		Accounts: s.operators, Login: s.access.Operators.Authenticate, Gate: s.access.Gate,
		Log: log, Audit: s.access.Audit.Write, Version: s.version,
		Manual: func() http.Handler { return s.Manual }, Network: s.machine.Network,
		Installer: func() Installer { return s.Installer },
	}, b, s.fail)
	s.nodes = fanout.New(s.admin.API, s.cluster)
	s.direct = direct.New(b, s.nodes)
	pernode.ShareSessions(s.admin.API, s.nodes)
	s.deviceIDs = newdevice.NewClientIDs(newdevice.ClientIDOptions{
		Broker: b, Nodes: s.nodes, Roster: s.eventLog.Roster, IsDevice: s.console.IsDevice,
		Rules: s.access.Authorizer,
	})
	values, keys := sharded.New(b, s.nodes), &keyring.Ring{Cluster: s.cluster}
	s.remover = removal.New(removal.Options{
		Broker: b, Nodes: s.nodes, Values: values, WithoutLogin: s.withoutLogin,
	})
	s.access.OnDeletedClients(s.endDeletedClients)
	s.tenants = tenant.New(tenant.Options{
		Log: log, Broker: b, Authorizer: s.access.Judge(), Gate: s.access.Gate,
		Nodes: s.nodes, Disown: s.admin.DeleteTenant, PasswordSet: s.access.PasswordSet,
		Values: values, Remover: s.remover,
	})
	s.access.Tenants = s.tenants
	devices := things.New(things.Options{
		Budgets: budgets,
		On:      s.first.Things, Log: log, Broker: b, Access: s.access, Nodes: s.nodes,
		Values: values, Tenants: s.tenants, Keys: keys,
		TenantClient: s.tenantClientOf, Direct: s.direct,
	})
	s.learning = newLearning(s)
	s.tenants.OnDelete(s.learning.ForgetTenant)
	s.features = newFeatures(&services{
		budgets: budgets,
		log:     log, broker: b, reasons: s.reasons, cluster: s.cluster, shared: s.cluster.Files,
		authorizer: s.learning.Observing(s.access.Judge()), client: s.clientOf, alone: s.alone,
		refresh: func() { s.brokerPart.Refresh() }, rules: s.access.Authorizer,
		keys: keys, tenants: s.tenants, tenantClient: s.tenantClientOf, things: devices,
		ownsProcess: func() bool { return s.OwnsProcess }, nodes: s.nodes,
		values: values, bans: s.access.Imposed, learning: s.learning, network: s.machine.Network,
		crashes:        s.crashes,
		remover:        s.remover,
		tpmFailures:    s.tpmFailures,
		checker:        s.learning.Trying(s.access.Judge()),
		latestProblems: func() []api.Finding { return s.operations.LatestProblems() },
		operations:     func() *api.Operations { return s.operations },
	})
	s.unserved.Served = s.features.servesFor
	s.features.countStored(s.tenants)
	s.brokerPart = brokerpart.New(brokerpart.Options{
		Log: log, Broker: b, Hooks: s.hooks, Failed: s.fail, Answers: s.features.answers(),
		Cluster: s.openCluster, Opened: s.cluster.Use, Machine: s.machine,
		Progress: func(int, int) {
			if s.Progress != nil {
				s.Progress()
			}
		},
	})
	s.memory = memlimit.New(log, b, s.access.Gate.Held, func() bool { return s.OwnsProcess })
	s.memory.Users = func() []part.MemoryUser {
		return append(memlimit.UsersOf(b.Stats()), s.features.memoryUsers()...)
	}
	s.spans = otlp.New(log, s.version)
	s.traces = trace.New(trace.Options{Broker: b, Why: s.access.Why, Reasons: s.reasons})
	s.sys = &metrics.Part{Log: log, Broker: b, Version: s.version, Sources: metrics.Sources{
		Store:           s.brokerPart.StoreStats,
		Features:        append(s.features.metrics(), s.tenants.Metrics()...),
		CertificateEnds: s.certificateEnds,
		Authentications: s.access.Authentications, Spans: s.spans.Counts,
		Cluster: s.cluster.Counts, Differences: s.cluster.Differences, Health: s.cluster.Health,
		Gaps: s.cluster.Gaps, State: s.cluster.State,
	}}
	s.listening = transport.New(transport.Options{
		Log: log, Broker: b, Failed: s.fail, Endpoints: s.endpoints, Shared: s.cluster.Files,
		AWS: devices.Server, Network: s.machine.Network,
		API: httpapi.Options{
			Authenticator: s.access.Authenticator, Vouched: auth.Vouched,
			Authorizer: s.learning.Observing(s.access.Authorizer), Log: log, Broker: b,
			Denied: func(a broker.Access) { s.observer.Events(false).Denied(a) },
		},
	})
	s.sys.Routes(s.admin.API, s.nodes)
	s.tenants.Routes(s.admin.API)
	newdevice.Mount(s.admin.API, s.sources(), s.deviceIDs, s.Explain)
	s.operations = api.Mount(s.admin.API, s.sources())
	s.admin.UseTenants(tenantsOfOperators{s.tenants})
	s.tenants.OnDelete(s.operations.ForgetTenant)
	s.features.routes(s.admin.API, s.nodes)
	s.parts = part.List{
		// These close last, when all clients have left.
		s.eventLog, part.Closer(s.sys.RecordLateDrops),
		s.access, s.access.Audit, part.Setting(s.observe), s.spans, s.brokerPart,
		s.cluster, part.Starter(s.countLoaded), s.memory,
		part.Starter(s.eventLog.BeginSaving),
		s.sys, s.traces, part.Setting(s.enableControl), s.review.LoadBans(), s.console, s.tenants,
		firstlogin.New(log, s.console, s.operators),
		s.features.parts(), s.incidents, part.Starter(s.resumeOutages), s.operations,
	}
}

// newEventLog returns the part that remembers clients across a restart.
func newEventLog(s *Server) *eventlog.Log {
	return eventlog.New(eventlog.Options{
		Log: s.log, Timeline: s.timeline, Heartbeat: metrics.HistoryFile,
		HasSession: func(key roster.Key) bool {
			_, ok := s.broker.Session(key.ID, key.MountPoint)
			return ok
		},
	})
}

// newLearning returns the feature that learns and tries rules.
func newLearning(s *Server) *learnapi.Feature {
	learner := learn.New(learn.Options{
		Log: s.log, Broker: s.broker, Shared: s.cluster.Files,
		WouldDeny: s.timeline.WouldDeny, Refresh: func() { s.brokerPart.Refresh() }, Alone: s.alone,
	})
	return learnapi.New(
		learnapi.Options{Learner: learner, Rules: s.access.Authorizer, Console: s.console})
}

// version lets the parts read Version late: a program sets it after New has made them.
func (s *Server) version() string { return s.Version }

// openCluster opens what the store and the broker need of the cluster.
func (s *Server) openCluster() (disk.Replicator, broker.Cluster, error) {
	r, c, err := s.cluster.Open()
	if id := s.cluster.Identity(); id != "" {
		s.features.joined(id)
	}
	return r, c, err
}

// certificateEnds calls fn for each listener with certificates, also for those of operators.
func (s *Server) certificateEnds(fn func(listener string, end time.Time)) {
	s.listening.CertificateEnds(fn)
	s.admin.CertificateEnds(fn)
}

// tpmFailures calls fn for each listener whose TPM fails, also for those of operators.
func (s *Server) tpmFailures(fn func(listener string, err error)) {
	s.listening.TPMFailures(fn)
	s.admin.TPMFailures(fn)
}

// observe sets whether the log reports connections, and which limits it names.
func (s *Server) observe(cfg *config.Config) {
	s.reasons.Use(cfg)
	s.observer.SetConnectionMessages(cfg.ConnectionMessages)
}

// hooks returns the hooks that other parts have for the engine.
func (s *Server) hooks(cfg *config.Config) broker.Options {
	o := broker.Options{
		Authenticator: s.access.Authenticator, Authorizer: s.access.Judge(), HoldLogin: s.HoldLogin,
		Interceptors: []broker.Interceptor{s.unserved.Beside(s.control)},
		Follower:     s.spans.Follower(),
		HoldTenant:   s.tenants.HoldForWill, Restored: s.console.Load,
		CheckClientID: s.deviceIDs.Check, LastRun: s.eventLog.LastAlive(),
		AutoSubscribe: s.access.Authorizer.SubscriptionsOf, SharedStrategies: cfg.SharedStrategies,
		TenantResponseTopics: cfg.TenantResponseTopics,
		Sender:               senderOptions(cfg),
		Events: broker.Tee(s.observer.Events(cfg.Log.Types&config.LogDebug != 0),
			broker.Events{
				Denied: s.access.Denied, ClockSet: s.access.Imposed.ClockSet,
				Subscribed: s.unserved.Subscribed,
			},
			s.tenants.Events(), s.timeline.Observe(s.reasons, s.access.Why)),
	}
	s.features.addFirstHooks(cfg, &o)
	if cfg.ExplainToClient {
		o.Explain = func(a broker.Access) string { return s.access.Why(a).Text }
	}
	if !cfg.RefuseDeniedWill {
		o.AcceptsDeniedWill = s.access.IsDeniedAsInMosquitto
	}
	for i := range s.program {
		s.program[i].addTo(&o)
	}
	s.features.addHooks(&o)
	if cfg.SparkplugAware {
		o.Interceptors = append(o.Interceptors, sparkplug.Births{Broker: s.broker})
	}
	return o
}

// Listen opens all listeners. If it cannot open one, it closes the others, and returns a
// [*ListenError]. After Listen, clients can connect, but they wait until Start. Call it once.
func (s *Server) Listen() error {
	if s.listening.IsOpen() {
		return errors.New("unio: a server starts once")
	}
	if err := s.listening.Open(s.inForce.Load(), s.Sockets, s.KeyLog); err != nil {
		return err
	}
	if err := s.admin.Open(s.inForce.Load(), s.KeyLog); err != nil {
		return errors.Join(err, s.listening.Close(context.Background()))
	}
	s.parts = append(s.parts, s.listening, s.admin, logs.Publishing{Log: s.log, Broker: s.broker},
		s.review)
	return nil
}

// Start begins to serve clients, and returns. It calls Listen, unless you did. A Server can start
// only once. If Start returns an error, it has already shut the server down.
func (s *Server) Start() error {
	if s.running.Load() || s.closed.Load() {
		return errors.New("unio: a server starts once")
	}
	if err := s.start(); err != nil {
		return errors.Join(err, s.Shutdown(context.Background()))
	}
	return nil
}

// StartContext is Start, but waits for a cluster only until ctx ends. Its error then wraps that of
// ctx.
func (s *Server) StartContext(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { s.cluster.Abort(ctx.Err()) })()
	return s.Start()
}

func (s *Server) start() error {
	if !s.listening.IsOpen() {
		if err := s.Listen(); err != nil {
			return err
		}
	}
	started := s.admin.Starting(s.cluster.StartWait(), s.starts, s.cluster.AwaitsUpgrade)
	if err := s.parts.Start(); err != nil {
		return err
	}
	s.running.Store(true)
	started()
	return nil
}

// Addrs returns the addresses on which the server listens. If a listener has a host name with
// several addresses, each of them is listed. Before Listen, Addrs returns nil.
func (s *Server) Addrs() []net.Addr { return s.listening.Addrs() }

// Broker returns the engine, for programs that embed the server. Before Start it returns nil.
func (s *Server) Broker() *broker.Broker {
	if !s.running.Load() {
		return nil
	}
	return s.broker
}

// Wait waits until ctx ends, and returns nil. If a listener or the store fails before that, Wait
// returns the error at once.
func (s *Server) Wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case err := <-s.failed:
		return err
	}
}

// fail makes Wait return err, or Start if it waits for a cluster. Only the first error counts.
func (s *Server) fail(err error) {
	s.crashes.Fail(err)
	s.cluster.Abort(err)
	select {
	case s.failed <- err:
	default:
	}
}

// Shutdown closes the listeners and the connections, and waits for all goroutines, even after an
// error. When ctx ends, it does not wait for clients any more. Call it once, also for a server that
// was not started. Another call returns broker.ErrClosed.
func (s *Server) Shutdown(ctx context.Context) error {
	if !s.closed.CompareAndSwap(false, true) {
		if s.running.Load() {
			return broker.ErrClosed
		}
		return nil // Start has called Shutdown
	}
	close(s.stopping)
	s.changing <- struct{}{} // a reload that has begun ends first
	defer func() { <-s.changing }()
	s.features.beforeStop(ctx)
	s.timeline.BeginShutdown()
	s.cluster.BeginShutdown()
	s.brokerPart.StopWaiting()
	err := s.parts.Close(ctx)
	if err == nil {
		s.features.stopped()
	}
	return err
}

// Run calls StartContext, Wait and Shutdown.
func (s *Server) Run(ctx context.Context) error {
	if err := s.StartContext(ctx); err != nil {
		if errors.Is(err, ctx.Err()) {
			return nil // as from Wait
		}
		return err
	}
	err := s.Wait(ctx)
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), ShutdownTimeout)
	defer cancel()
	return errors.Join(err, s.Shutdown(last))
}

// resumeOutages lets the features continue the outages that lasted when the broker stopped.
func (s *Server) resumeOutages() error {
	s.features.resumeOutages(s.incidents)
	return nil
}
