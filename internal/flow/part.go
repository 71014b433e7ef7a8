// Package flow runs flows: it takes messages of the broker, makes of them what a statement says,
// and puts the results into other systems, or publishes them.
//
// Each action of a flow has a mailbox of its own in the store, see [broker.Consumer]. WHERE decides
// before a message is stored. So a message that the broker has acknowledged reaches the target at
// least once, also if the process is killed, or the target is away for days.
//
// An action has a goroutine that reads its mailbox (runner.go), and workers (worker.go) that send
// (send.go) and find out who is at fault for a refusal (blame.go). In a cluster, each machine has
// all flows, and each action runs on one machine: see broker.RunOnOne.
//
// Flows come from flow_file, or operators make them (managed.go), with connectors that are stored
// encrypted (secrets.go). The package also publishes the events that flows ask for (events.go), and
// validates messages before the broker routes them (validate.go). Only a few messages at a time may
// cause long work (slots.go). Tenants have flows of their own (tenant.go, tenancy.go), which get a
// share of the memory (bounds.go). An action that crashes the process is paused (crash.go).
//
// A flow with a mode has a stage before its actions, which keeps its state (stage.go, result.go).
//
// With the option things, all subscribers get the events of AWS IoT (lifecycle.go), devices can
// address one flow (ingest.go), and flows can read shadows (shadows.go). A topic rule of AWS's API
// becomes a flow (topicrules.go).
package flow

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/stream"
)

// Options are what flows need of a server. A caller that only calls Prepare may leave them empty.
type Options struct {
	// Budgets is charged for the CPU time of the flows of tenants. It may be nil.
	Budgets *metering.Accounts

	Log     *slog.Logger
	Broker  *broker.Broker
	Reasons *reason.Finder
	// Shared has the Document in a cluster; nil: the store has it.
	Shared files.Shared
	// Cluster is needed if the configuration has one, and to refuse messages on a full disk.
	Cluster Cluster
	// Keys are shared with other features. The flows configure them. They may be nil.
	Keys *keyring.Ring
	// Client returns a client of a user, as if it had logged in, and its mount point. Authorizer
	// is asked about the client.
	Client     func(id, user string) (c *broker.Client, mountPoint string)
	Authorizer broker.Authorizer
	// Checker is asked instead of Authorizer about rights that are checked but not used, such as
	// for a status. It must give the same answers. It may be nil.
	Checker broker.Authorizer
	// MayReceive reports false if the Authorizer denies every topic of a filter. It may be nil.
	MayReceive func(c *broker.Client, filter string) bool
	// The flows of tenants need Tenants, Client for a tenant's user, and the broker.Limiter.
	Tenants      Tenants
	TenantClient func(t *broker.Tenant, id, user string) *broker.Client
	Allowance    func(c *broker.Client, mountPoint string) broker.Allowance
	// Shadow returns the document of a thing's shadow, or nil if there is none. tenant and name
	// may be empty. It may wait. After an error it is called again. nil: flows cannot read shadows.
	Shadow func(ctx context.Context, tenant, thing, name string) (document []byte, _ error)
	// Streams returns the streams of the server, which are made after the flows.
	Streams func() *stream.Streams
	// Alone calls a function while no reload runs.
	Alone func(func() error) error
	// Changed is called when AddHooks would add other hooks than before.
	Changed func()
	// OwnsProcess reports whether the flows may have Go write its report of a crash to a file. It
	// may be nil.
	OwnsProcess func() bool
	// Network opens the connections of the connectors.
	Network network.Network
	// Retired keeps the queues of flows and actions that have left flow_file. It may be nil.
	Retired *retired.Keeper
}

// Flows is the part of a server that consists of all its flows. It decides which flows run, and
// shows them. Its parts do the rest, and each knows only the parts that are listed before it.
type Flows struct {
	*environment
	births    *birthIndex
	mailboxes *mailboxes
	executor  *executor
	compiler  *compiler
	*editor
	*trials

	crashes crashReports

	mu      sync.Mutex // It is held while what is in force changes.
	started bool
}

// source is a text with flows that was read.
type source struct {
	*flowfile.File
	sum [sha256.Size]byte // another one if the text has changed, or a file that it names
	// the owner of the flow, and its prefix; "": the broker
	tenant, mount string
	compiledBytes int64 // see lang.Quota
	isBlank       bool  // flow_file has nothing but white space
}

// New returns the flows of a server.
func New(o Options) *Flows {
	env := &environment{o: o}
	empty := &source{File: new(flowfile.File)}
	env.current.Store(&inForce{
		file: empty, base: empty, managed: new(managed),
		wanted: new(wanted),
	})

	s := &Flows{environment: env}
	s.births = &birthIndex{environment: env}
	s.mailboxes = &mailboxes{environment: env, births: s.births}
	o.Retired.AfterDelete(retired.Flow, s.mailboxes.forget)

	s.executor = &executor{
		environment: env, births: s.births, mailboxes: s.mailboxes,
		events: newEvents(env), slots: newWorkerSlots(),
	}
	s.executor.slots.budgets = o.Budgets
	s.compiler = &compiler{environment: env}

	s.editor = &editor{environment: env, executor: s.executor, compiler: s.compiler}
	s.tenantChanges.SetLimits(0, 1)
	s.tenantEdit.SetLimits(1, 0)
	local := state.Value{Store: o.Broker.Store, Table: managedTable, Key: Document}
	s.document = state.New(o.Shared, state.Named(Document), local, s.Use)
	s.secrets = &secrets{
		environment: env, edit: s.edit, change: s.change,
		keys: cmp.Or(o.Keys, new(keyring.Ring)), wake: make(chan struct{}, 1),
	}
	s.codec.secrets = s.secrets

	s.trials = &trials{environment: env, executor: s.executor}
	s.inProgress.SetLimits(0, tenantTrials)
	return s
}

// Prepare implements part.Part.
func (s *Flows) Prepare(cfg *config.Config) (p part.Prepared, err error) {
	at, now := cfg.Origin("flow_file", -1), s.current.Load()
	if p.Warnings, err = checkKeyFile(cfg); err != nil {
		return p, err
	}
	file, err := load(cfg.FlowFile, s.o.Network)
	if err != nil {
		return p, config.Errors{}.Add(err, at.File, at.Line, "flow_file")
	}
	things := cfg.Things
	if now.flows != nil { // the flows have started
		things = now.things
	}
	if err := s.checkShadows(file, things); err != nil {
		file.Close()
		return p, config.Errors{}.Add(err, at.File, at.Line, "flow_file")
	}
	if file.sum != now.file.sum {
		if err := now.breaks(now.managed, file); err != nil {
			file.Close()
			return p, config.Errors{}.Add(
				fmt.Errorf("in the console, first change or delete %w", err),
				at.File, at.Line, "flow_file")
		}
	}
	for _, m := range file.Warnings {
		p.Warnings = append(p.Warnings,
			config.Warning{File: m.File, Line: m.Line, Option: m.Option, Msg: m.Msg})
	}
	if cfg.FlowFile != "" && file.isBlank {
		p.Warnings = append(p.Warnings, config.Warning{
			File: at.File, Line: at.Line, Option: "flow_file",
			Msg: cfg.FlowFile + " is empty: if it has defined streams, queues or flows before, " +
				"they stop, and their messages are kept only for a day",
		})
	}
	if len(file.Flows) > 0 && !cfg.Persistence {
		p.Warnings = append(p.Warnings, config.Warning{
			File: at.File, Line: at.Line, Option: "flow_file",
			Msg: "without persistence true, messages are queued in memory, and are lost when the " +
				"broker stops",
		})
	}
	p.Discard, p.Use = file.Close, func() {
		bounds := tenantBounds{memoryLimit: cfg.MemoryLimit, memoryStore: !cfg.Persistence}
		s.executor.slots.resize(cfg.MemoryLimit)
		s.executor.largeResults.SetLimits(0, bounds.largeResults())
		s.executor.events.queued.ofTenants.SetSize(bounds.events())
		s.secrets.keys.Use(cfg.FlowKey())
		defer s.secrets.look()
		s.change(func(next *inForce) {
			if !s.started {
				s.clustered, s.presence = cfg.Cluster.Name != "", cfg.Presence
				s.secrets.keys.Clustered.Store(s.clustered)
				if cfg.Persistence {
					s.crashes.folder = cfg.StorePath()
				}
			}
			next.hosts = allowedHosts{cfg.FlowAllowHosts, cfg.TenantAllowHosts, s.o.Network}
			next.things, next.bounds = things, bounds
			next.sparkplugAware, next.maxPayload = cfg.SparkplugAware, maxPayloadOf(cfg)
			next.memory = cmp.Or(cfg.MemoryLimit, int64(resources.Available()))
			if file.sum == next.file.sum {
				file.Close()
			} else {
				next.file = file
			}
		})
	}
	return p, nil
}

// load reads flow_file.
func load(name string, on network.Network) (*source, error) {
	if name == "" {
		return &source{File: new(flowfile.File)}, nil
	}
	text, err := files.Read(name, files.MaxText)
	if err != nil {
		return nil, err
	}
	f, err := new(flowfile.File).ExtendWith(name, text, flowfile.Options{
		Kinds: Kinds, Reach: sink.Reach{Network: on}, AroundConnector: labelConnectorsOf(""),
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(f.Uses)
	for _, name := range f.Uses {
		more, _ := files.Read(name, files.MaxText) // a connector has read it
		text = append(text, more...)
	}
	isBlank := len(bytes.TrimSpace(text)) == 0
	return &source{File: f, sum: sha256.Sum256(text), isBlank: isBlank}, nil
}

// Start implements part.Part.
func (s *Flows) Start() (err error) {
	s.executor.events.start()
	crashes := s.watchCrashes()
	s.change(func(next *inForce) {
		var m *managed
		if m, err = s.recall(); err == nil {
			next.managed, next.unrecorded, s.started = m, crashes, true
		}
	})
	if err != nil {
		return fmt.Errorf("the flows that operators created: %w", err)
	}
	if s.clustered && !s.document.Shared() {
		if m := s.current.Load().managed; !m.isEmpty() {
			// the broker was alone before, and the others need them, too
			// without one they are sealed later
			key, _ := s.secrets.keys.Key(context.Background())
			if err := s.edit(func(m *managed,
				_ *source,
			) error {
				return m.seal(key)
			}); err != nil {
				s.o.Log.Warn("Other nodes do not have the flows from the console: " + err.Error())
			}
		}
	}
	s.secrets.start()
	s.recordCrashes()
	return s.mailboxes.forgetOld()
}

// Close implements part.Part.
func (s *Flows) Close(context.Context) error {
	defer s.crashes.close()
	s.crashes.stopRecording()
	s.secrets.end()
	s.executor.events.end()
	s.births.birthWatches.stopAll()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = false
	now := s.current.Load()
	var ending sync.WaitGroup
	for _, f := range now.flows {
		ending.Go(func() { f.end(f) })
	}
	ending.Wait()
	for id := range now.runners {
		s.mailboxes.keepUnsent(id)
		s.mailboxes.closeMailbox(id)
	}
	now.file.Close()
	s.compiler.compiled.discard(allTenants)
	return nil
}

// change changes what is in force. Flows that stay as they are go on meanwhile.
func (s *Flows) change(edit func(next *inForce)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.current.Load()
	next := *old
	edit(&next)
	if next.file != old.file {
		defer old.file.Close()
	}
	s.planValidations(&next, old)
	if !s.started {
		s.current.Store(&next)
		return
	}
	s.plan(&next, old)
	var all sync.WaitGroup
	for name, f := range old.flows {
		if after := next.flows[name]; after != f {
			all.Go(func() { f.end(after) })
		}
	}
	all.Wait()
	s.current.Store(&next)
	s.o.Changed() // first, so that each message of a new flow has its address
	for name, f := range next.flows {
		if old.flows[name] != f {
			f.inherit(old.flows[name])
			f.prepareSeries(old.flows[name])
			f.inheritBirths(old.flows[name])
			all.Go(f.start)
		}
	}
	all.Wait()
	s.logCrashPauses(old, &next)
}

// plan replaces the flows of next by those that its file and its made flows ask for.
func (s *Flows) plan(next, old *inForce) {
	before := old.flows
	next.flows = make(map[string]*running, len(before))
	next.runners = make(map[string]*runner, len(old.runners))
	for name := range next.file.Flows {
		f := before[name]
		if f == nil || f.source != next.file {
			f = s.executor.newRunning(name, next.file, nil)
		}
		next.flows[name] = f
	}
	next.tenantActions = make(map[string]int64)
	hasSameSetting := next.hasSettingOf(old)
	for name, d := range next.managed.Flows {
		next.tenantActions[ownerOf(name)] += d.queues()
		if next.flows[name] != nil {
			s.o.Log.Warn("Flow " + name + " from the console is not running: flow_file has this " +
				"name.")
			continue
		}
		f := before[name]
		if !hasSameSetting || !old.runsAsManaged(name, d) {
			f = s.planManaged(next, name, f)
		}
		f.disabled.Store(next.managed.TopicRules[name].Rule.Disabled)
		next.flows[name] = f
	}
	for _, f := range next.flows {
		for _, r := range f.runners {
			next.runners[r.id] = r
		}
	}
	next.wanted = wantedBy(next.flows)
	if next.things {
		next.wanted.add("", 1<<ofAWS)
		next.wanted.add(allTenants, 1<<ofAWS)
	}
	if s.presence {
		next.wanted.add("", 1<<connected|1<<disconnected)
		next.wanted.add(allTenants, 1<<connected|1<<disconnected)
	}
}

// planManaged returns the flow with a name that an operator has made. That is before, which may be
// nil, if nothing has changed for it.
func (s *Flows) planManaged(next *inForce, name string, before *running) *running {
	c := new(compiledFlow)
	switch {
	case ownerOf(name) == "":
		c.inputs = next.inputsOfOwn(name)
		if before != nil && before.problem == nil && before.inputs == c.inputs {
			return before
		}
		c.from, c.err = s.compiler.compile(next.managed, name, next.base, next.hosts, 0)
	case before != nil && before.inputs == next.managed.inputsOf(name, next.hosts):
		return before
	default:
		c = s.compiler.takeCompiled(next.managed, name, next.hosts, 0)
	}
	d := next.managed.Flows[name]
	if c.err != nil {
		s.o.Log.Error("Flow " + name + " is not running: " + c.err.Error() + ".")
		return &running{
			s: s.executor, name: name, tenant: ownerOf(name), definition: &d, problem: c.err,
			inputs: c.inputs,
		}
	}
	if before != nil && before.source != nil && before.source.sum == c.from.sum &&
		before.inputs == c.inputs {
		c.close()
		return before
	}
	for _, m := range c.from.Warnings {
		s.o.Log.Warn("Flow " + name + ": " + m.Msg + ".")
	}
	f := s.executor.newRunning(name, c.from, &d)
	f.inputs, f.bounds = c.inputs, next.bounds
	return f
}

// AddHooks adds what the flows and the validations in force need of the broker.
func (s *Flows) AddHooks(o *broker.Options) {
	now := s.current.Load()
	for _, v := range now.validators {
		o.Interceptors = append(o.Interceptors, v)
	}
	if now.wanted.some.has(ofAWS) {
		o.Interceptors = append(o.Interceptors, lifecycleGuard{s.executor.events})
	}
	if now.wanted.some&aboutProblems != 0 {
		o.Interceptors = append(o.Interceptors, problemGuard{s.SelectsProblemsOf})
	}
	if now.things { // after the validations, which may change a topic
		o.Interceptors, o.Audience = append(o.Interceptors,
			ingestGuard{s.environment}), ingestAudience
	}
	o.KeepAddresses = o.KeepAddresses || len(now.flows)+len(now.file.Flows) > 0
	for _, f := range now.flows {
		if f.needsAttributes() {
			o.KeepAttributes = attributesJSON
		}
	}
	o.Events = broker.Tee(o.Events, broker.Events{Dropped: s.dropped})
	s.executor.events.addHooks(o, now.wanted)
}

// dropped counts the messages that flows do not get.
func (s *Flows) dropped(clientID string, cause broker.DropCause, _ string) {
	if r := s.current.Load().runners[clientID]; r != nil {
		r.status.dropped[cause].Add(1)
	}
}

// Use puts another Document in force.
func (s *Flows) Use(text []byte) error {
	m, err := s.codec.Decode(text)
	if err != nil {
		return err
	}
	s.compiler.compileAhead(m)
	return s.o.Alone(func() error {
		s.change(func(next *inForce) { next.managed = m })
		s.secrets.look()
		return nil
	})
}
