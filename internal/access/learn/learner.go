package learn

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/part"
)

const (
	// saveEvery is how often a node saves its results while something runs.
	saveEvery = 5 * time.Minute
)

// Options are what a Learner needs of a server. A caller that only calls Prepare may leave them
// empty.
type Options struct {
	Log    *slog.Logger
	Broker *broker.Broker
	Shared files.Shared // It has the plans in a cluster.
	// WouldDeny adds an event to the timeline.
	WouldDeny func(q broker.Access, rule func() string)
	// Refresh makes the server ask for the hooks again. Alone calls it while no reload runs.
	Refresh func()
	Alone   func(func() error) error
}

// A Learner is the part of a server that learns and tries rules.
type Learner struct {
	o        Options
	document *state.Document
	created  time.Time
	secret   []byte // the key of fingerprints
	config   atomic.Pointer[config.Config]
	scopes   atomic.Pointer[map[string]scope] // by tenant; replaced, and never changed
	// running has the recorders and trials whose periods run. It is nil if none does.
	running atomic.Pointer[observers]
	file    resultsFile

	wake    chan struct{} // It tells the goroutine that the plans or a record have changed.
	stop    context.CancelFunc
	stopped sync.WaitGroup

	mu      sync.Mutex // It is held while the scopes change, and guards started.
	started bool
}

// A scope is the whole broker, or one tenant.
type scope struct {
	plan     Plan
	recorder *recorder // nil without a period of learning
	trial    *trial    // nil without a period of trial

	learningGaps, trialGaps []Gap
}

// New returns a Learner that does nothing yet.
func New(o Options) *Learner {
	l := &Learner{o: o, secret: []byte(rand.Text()), wake: make(chan struct{}, 1)}
	l.created = time.Now().UTC()
	local := state.Value{Store: o.Broker.Store, Table: format.ConsoleTable, Key: Document}
	l.document = state.New(o.Shared, state.Named(Document), local, l.use)
	l.scopes.Store(&map[string]scope{})
	return l
}

// Prepare implements part.Part.
func (l *Learner) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() { l.config.Store(cfg) }}, nil
}

// Config returns the configuration in force.
func (l *Learner) Config() *config.Config { return l.config.Load() }

// Start implements part.Part. It continues what was running when the broker stopped.
func (l *Learner) Start() error {
	l.file.open(l.Config(), l.o.Log)
	if err := l.o.Alone(l.resume); err != nil {
		return err
	}
	if len(*l.scopes.Load()) > 0 {
		if err := l.document.Share(); err != nil { // The broker may have been alone before.
			l.o.Log.Warn("Other nodes do not learn or try rules: " + err.Error() + ".")
		}
	}
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	l.stopped.Go(func() { l.run(ctx) })
	return nil
}

// resume puts the stored plans in force, with the results that this node has saved.
func (l *Learner) resume() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	text, err := l.document.Read()
	if err != nil {
		return fmt.Errorf("the periods of learning and trying rules: %w", err)
	}
	all, err := parsePlans(text)
	if err != nil {
		return err
	}
	l.started = true
	return l.replaceScopes(all, l.file.load())
}

// Close implements part.Part. It saves the results.
func (l *Learner) Close(context.Context) error {
	if l.stop != nil {
		l.stop()
		l.stopped.Wait()
		l.save(time.Time{})
	}
	return nil
}

// Documents returns the document with the plans.
func (l *Learner) Documents() []documents.Kind {
	return []documents.Kind{{
		Name: Document,
		Use:  func(_ *documents.File, text []byte, _ bool) error { return l.use(text) },
	}}
}

// use puts other plans in force. Before Start it only checks them, because Start reads them.
func (l *Learner) use(text []byte) error {
	all, err := parsePlans(text)
	if err != nil {
		return err
	}
	return l.o.Alone(func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if !l.started {
			return nil
		}
		return l.replaceScopes(all, nil)
	})
}

// replaceScopes makes the scopes follow the plans. It keeps the results of the periods that go on.
// The caller holds mu, and no reload runs.
func (l *Learner) replaceScopes(all plans, saved map[string]savedScope) error {
	next := map[string]scope{}
	for tenant, plan := range all.ByTenant {
		s, err := l.nextScope(tenant, plan, saved[tenant])
		if err != nil {
			return err
		}
		next[tenant] = s
	}
	l.scopes.Store(&next)
	l.observeRunning(time.Now())
	l.saveSoon()
	return nil
}

// saveSoon wakes the goroutine, which saves the results.
func (l *Learner) saveSoon() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (l *Learner) nextScope(tenant string, plan Plan, saved savedScope) (scope, error) {
	old, next, size := l.scopeOf(tenant), scope{plan: plan}, brokerLimits
	if tenant != "" {
		size = tenantLimits
	}
	switch began := plan.Learning.Began; {
	case began.IsZero():
	case began.Equal(old.plan.Learning.Began):
		next.recorder, next.learningGaps = old.recorder, old.learningGaps
	default:
		next.recorder = newRecorder(size, l.mountPointOf)
		next.learningGaps = l.gapsOf(plan.Learning, &saved, saved.LearningBegan, saved.Record.Gaps)
		if began.Equal(saved.LearningBegan) {
			next.recorder.restore(saved.Record, tenant)
		}
	}
	switch began := plan.Trial.Began; {
	case began.IsZero():
	case began.Equal(old.plan.Trial.Began):
		next.trial, next.trialGaps = old.trial, old.trialGaps
	default:
		file, err := acl.ParseRules(TrialFile, []byte(plan.Text))
		if err != nil {
			return next, fmt.Errorf("the rules on trial: %w", err)
		}
		next.trial = newTrial(file.Compile(), size, l.o.WouldDeny)
		next.trialGaps = l.gapsOf(plan.Trial, &saved, saved.TrialBegan, saved.Trial.Gaps)
		if began.Equal(saved.TrialBegan) {
			next.trial.restore(saved.Trial)
		}
	}
	return next, nil
}

func (l *Learner) scopeOf(tenant string) scope { return (*l.scopes.Load())[tenant] }

func (l *Learner) mountPointOf(listener string) string {
	all := l.Config().Listeners
	for i := range all {
		if all[i].MountPoint != "" && all[i].Name() == listener {
			return all[i].MountPoint
		}
	}
	return ""
}

// run advances the clock of the recorders, ends the periods and saves the results. It sleeps while
// no period runs.
func (l *Learner) run(ctx context.Context) {
	lastSave := time.Now()
	for {
		var tick <-chan time.Time
		if l.running.Load() != nil {
			tick = time.After(time.Second)
		}
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case now := <-tick:
			ended := l.advance(now)
			if !ended && now.Sub(lastSave) < saveEvery {
				continue
			}
		}
		l.clearCaches()
		l.save(time.Now().UTC())
		lastSave = time.Now()
	}
}

// clearCaches keeps the caches from holding the clients that have left.
func (l *Learner) clearCaches() {
	for _, s := range *l.scopes.Load() {
		if s.recorder != nil {
			s.recorder.clearCache()
		}
		if s.trial != nil {
			s.trial.clearCache()
		}
	}
}

// advance sets the clocks, and reports whether a period has ended.
func (l *Learner) advance(now time.Time) (ended bool) {
	for _, s := range *l.scopes.Load() {
		if s.recorder != nil {
			s.recorder.now.Store(now.Unix())
		}
	}
	if running := l.running.Load(); running == nil || now.Before(running.firstEnd) {
		return false
	}
	_ = l.o.Alone(func() error { // It fails only if the server is shutting down.
		l.mu.Lock()
		defer l.mu.Unlock()
		l.observeRunning(now)
		return nil
	})
	return true
}

// RecordScope returns whose record a tenant's operators see: the tenant's own, or else their part
// of that of the whole broker.
func (l *Learner) RecordScope(tenant string) string {
	if l.Plan(tenant).Learning.Exists() {
		return tenant
	}
	return ""
}

// Record returns what this node has recorded of a tenant's clients, or of all clients for "".
func (l *Learner) Record(tenant string) Record {
	s := l.scopeOf(l.RecordScope(tenant))
	if s.recorder == nil {
		return Record{}
	}
	record := s.recorder.export(tenant)
	record.Gaps = s.learningGaps
	return record
}

// TrialResult returns what the rules on trial in a scope would have denied on this node.
func (l *Learner) TrialResult(tenant string) TrialResult {
	s := l.scopeOf(tenant)
	if s.trial == nil {
		return TrialResult{}
	}
	result := s.trial.export()
	result.Gaps = s.trialGaps
	return result
}
