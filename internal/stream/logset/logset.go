// Package logset keeps a set of logs open, each on the node that owns it. Streams, queues and
// delayed messages each have a Set. It opens a log again after a failover or an error, and retires
// the logs that have left the set.
//
// Each node of a cluster should have the same Specs. But one may have another flow_file, so a
// Set retires a log only if it knows that no node needs it.
package logset

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/retired"
)

const (
	openRetry = time.Second
	// openPatience is how long Update waits for a log. A log has its filters long before a large
	// one is open. Update waits longer only for those, which takes some writes on a slow disk.
	openPatience, filtersPatience = time.Second, 30 * time.Second
	filtersPoll                   = 100 * time.Millisecond
	// checkPeriod is how often a node of a cluster looks for logs that it has gained and must
	// remove, and for logs that their owners do not know.
	checkPeriod = 10 * time.Second
)

// Cluster is what logs need of a cluster.Part.
type Cluster interface {
	ShareFull(o broker.MailboxOptions, full func() bool) (stop func())
	Filled()
	RefuseUntil(ctx context.Context, o broker.MailboxOptions)
	AwaitsMailbox() bool
	Home(id string) string
	Runs(ctx context.Context, id string) (bool, error)
	Identity() string
	Level() int
	LastOutOfReach() time.Time
	Grace() time.Duration
}

// Host is the server that has the logs.
type Host struct {
	Log     *slog.Logger
	Broker  *broker.Broker
	Cluster Cluster
	// Machines is nil for a caller that only prepares parts.
	Nodes   *fanout.Nodes
	Retired *retired.Keeper
}

// Clustered reports whether the broker is in a cluster. The broker must have started.
func (h Host) Clustered() bool { return h.Broker.InCluster() }

// TakesMessages reports whether the broker has room, and no mailbox waits for the store.
func (h Host) TakesMessages() bool {
	return h.Broker.HasRoom() && (h.Cluster == nil || !h.Cluster.AwaitsMailbox())
}

// A Spec describes one log of a Set.
type Spec struct {
	// Options.Filled is set by the Set.
	Options broker.LogOptions
	// Version must change with everything that Options and Run depend on. Then the log is opened
	// again. It keeps its messages, and misses none meanwhile. It must be comparable.
	Version any
	// Shared says that the cluster replicates the definition, so the owner of the log has it, too.
	Shared bool
	// CoveredBy names this run of the broker if the log is asked about the past. Its record then
	// has the run that has created it, and its earlier filters.
	CoveredBy string
	// Run is called when this node has opened the log, and must return when ctx ends. After any
	// other return the log is closed, and opened again a second later.
	Run func(ctx context.Context, l *broker.Log) error
}

// A Set has all logs whose ids begin with one prefix. Call Update only after the broker's start.
type Set struct {
	Host
	prefix    string
	ownerOf   func(id string) retired.Owner
	states    *fanout.Request[stateQuestion, logState]
	estimates *fanout.Request[estimateQuestion, int64]
	presence  *fanout.Request[string, bool]
	sweeper   part.Periodic
	wantedBy  *fanout.Request[[]string, []string]
	updated   atomic.Bool

	// changing is held during Update, Close and each sweep, and guards the next three fields.
	changing sync.Mutex
	sweeping bool
	closed   bool
	obsolete func(id string) bool

	members atomic.Pointer[map[string]*member] // The map is replaced, and never changed.
	orphans atomic.Pointer[[]string]
}

// member is a Spec that is in force.
type member struct {
	Spec
	stop    func()
	tried   chan struct{} // It is closed after the first attempt to open the log.
	open    atomic.Pointer[broker.Log]
	err     atomic.Pointer[error]
	opening atomic.Bool
	// awaitsStore ends when the log is open or stopped, or fails although the store can write.
	awaitsStore context.Context
	// subscribed is true once all nodes know the filters of the log, and this node has seen that.
	subscribed atomic.Bool
	// unopened counts the checks in a row at which the owner had not opened the log.
	unopened atomic.Int64
}

// New returns an empty Set. prefix begins with broker.LogIDs. ownerOf returns the definition that
// a log has belonged to.
func New(h Host, prefix string, ownerOf func(id string) retired.Owner) *Set {
	s := &Set{Host: h, prefix: prefix, ownerOf: ownerOf}
	h.Retired.AfterDelete(ownerOf(prefix).Kind, func(id string) {
		_ = s.forget(id) // The next sweep tries again.
	})
	if h.Nodes != nil {
		kind := strings.Trim(strings.TrimPrefix(prefix, broker.LogIDs), "/")
		s.wantedBy = fanout.AddInternal(h.Nodes, kind+"-logs-wanted", s.wanted)
		s.states = fanout.AddInternal(h.Nodes, kind+"-log-state", s.stateHere)
		s.presence = fanout.AddInternal(h.Nodes, kind+"-log-exists", s.existsHere)
		s.estimates = fanout.AddInternal(h.Nodes, kind+"-log-estimate", s.estimateHere)
	}
	s.members.Store(new(map[string]*member))
	s.orphans.Store(new([]string))
	return s
}

// Update puts some Specs in force, and retires the other logs. A single broker retires those that
// no cluster has created. A cluster retires a log within checkPeriod after no node has its Spec.
// Both remove a log at once if obsolete, which may be nil, reports true for its id.
//
// Without a cluster, the logs get their messages from the time that Update returns.
func (s *Set) Update(specs []Spec, obsolete func(id string) bool) {
	s.changing.Lock()
	defer s.changing.Unlock()
	if s.closed {
		return
	}
	before, next := *s.members.Load(), make(map[string]*member, len(specs))
	var added []*member
	for _, spec := range specs {
		id := spec.Options.ID
		m := before[id]
		if m == nil || m.Version != spec.Version {
			isSubscribed := m != nil && m.subscribed.Load() &&
				slices.Equal(m.Options.Filters, spec.Options.Filters)
			m = &member{Spec: spec, tried: make(chan struct{})}
			m.subscribed.Store(isSubscribed)
			added = append(added, m)
		}
		next[id] = m
	}
	// A sweep reads the records of all logs, and finds nothing new if logs are only added.
	needsSweep := !s.updated.Load() || len(s.Orphans()) > 0
	for id, m := range before {
		if next[id] != m {
			m.stop()
			needsSweep = true
		}
	}
	for _, m := range added {
		s.start(m)
	}
	s.members.Store(&next)
	s.obsolete = obsolete
	s.updated.Store(true)
	isFinished := !needsSweep || s.sweep(nil)
	if !s.Clustered() {
		awaitFirstAttempts(added)
		s.awaitFilters(added)
		s.refuseUnopened(added)
	}
	if !s.sweeping && (s.Clustered() || !isFinished) {
		s.sweeping = true
		s.sweeper.Start(checkPeriod, s.check)
	}
}

func awaitFirstAttempts(all []*member) {
	ctx, cancel := context.WithTimeout(context.Background(), openPatience)
	defer cancel()
	for _, m := range all {
		select {
		case <-m.tried:
		case <-ctx.Done():
		}
	}
}

// awaitFilters waits until the logs get their messages, or have an error that Err shows.
func (s *Set) awaitFilters(all []*member) {
	ctx, cancel := context.WithTimeout(context.Background(), filtersPatience)
	defer cancel()
	for _, m := range all {
		clock.Poll(ctx, filtersPoll, func() bool {
			select {
			case <-m.tried:
				return true
			default:
				return s.Broker.Stalled() != nil || s.hasFilters(m.Options)
			}
		})
	}
}

// refuseUnopened makes the broker refuse what the logs would miss while they wait for the store.
func (s *Set) refuseUnopened(all []*member) {
	for _, m := range all {
		if s.Cluster != nil && !m.Options.DropOnFullStore {
			s.Cluster.RefuseUntil(m.awaitsStore, m.Options.Mailbox())
		}
	}
}

func (s *Set) hasFilters(o broker.LogOptions) bool {
	has := s.filtersOf(o.ID)
	return !slices.ContainsFunc(o.Filters, func(filter string) bool {
		_, found := slices.BinarySearch(has, filter)
		return !found
	})
}

// Close closes all logs. They go on to get messages.
func (s *Set) Close() {
	s.changing.Lock()
	s.closed = true
	s.updated.Store(false) // A node that stops has not given up its logs.
	for _, m := range *s.members.Swap(new(map[string]*member)) {
		m.stop()
	}
	s.changing.Unlock()
	s.sweeper.Stop()
}

// Err returns why this node cannot keep a log open, or that its owner does not open it.
func (s *Set) Err(id string) error {
	m := (*s.members.Load())[id]
	if m == nil {
		return nil
	}
	if err := m.err.Load(); err != nil {
		return *err
	}
	if err := s.Broker.Stalled(); err != nil && m.opening.Load() {
		return fmt.Errorf("it is opened once the store can write again: %w", err)
	}
	if m.unopened.Load() > 1 { // One check may fall into a failover.
		return s.whyUnopened(id)
	}
	return nil
}

// Orphans returns the ids of the logs that this node owns, has no Spec for, and may not remove.
// Nobody trims them.
func (s *Set) Orphans() []string { return *s.orphans.Load() }

// start begins to keep the log of a member open whenever this node owns it.
func (s *Set) start(m *member) {
	unshare := func() {}
	if box := m.Options.Mailbox(); box.Refuse && s.Clustered() {
		m.Options.Filled = s.Cluster.Filled
		unshare = s.Cluster.ShareFull(box, func() bool {
			l := m.open.Load()
			return l != nil && l.Full()
		})
	}
	ctx, cancel := context.WithCancel(context.Background())
	awaitsStore, hasStore := context.WithCancel(ctx)
	m.awaitsStore = awaitsStore
	var running sync.WaitGroup
	running.Go(func() {
		defer hasStore()
		triedOnce := sync.OnceFunc(func() { close(m.tried) })
		tried := func() {
			if m.open.Load() != nil || s.Broker.Stalled() == nil {
				hasStore()
			}
			triedOnce()
		}
		s.Broker.RunOnOne(ctx, m.Options.ID, func(owned context.Context) {
			s.keepOpen(owned, m, tried)
		})
	})
	m.stop = func() {
		cancel()
		running.Wait()
		unshare()
	}
}

// keepOpen opens the log of a member again and again, until ctx ends.
func (s *Set) keepOpen(ctx context.Context, m *member, tried func()) {
	defer m.err.Store(nil)
	for logged := ""; ; {
		err := s.openAndRun(ctx, m, tried)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			err = errors.New("it was closed")
		}
		m.err.Store(&err)
		if err.Error() != logged {
			logged = err.Error()
			s.Log.Warn("The log " + m.Options.ID + " is not open: " + logged + ".")
		}
		if !clock.Sleep(ctx, openRetry) {
			return
		}
	}
}

func (s *Set) openAndRun(ctx context.Context, m *member, tried func()) error {
	defer tried()
	l, err := s.openLog(ctx, m)
	if err != nil {
		return err
	}
	defer l.Close(false)
	m.err.Store(nil)
	m.open.Store(l)
	m.subscribed.Store(true)
	defer m.open.Store(nil)
	tried()
	return m.Run(ctx, l)
}

// openLog opens the log of a member. That needs a write, so it waits while the store is stalled.
func (s *Set) openLog(ctx context.Context, m *member) (*broker.Log, error) {
	m.opening.Store(true)
	defer m.opening.Store(false)
	retirement := s.Retired.Find(m.Options.ID)
	if err := s.Retired.Revive(m.Options.Mailbox()); err != nil {
		return nil, err
	}
	if err := s.remember(&m.Spec, retirement); err != nil {
		return nil, err
	}
	return broker.OpenLog(ctx, s.Broker, m.Options)
}
