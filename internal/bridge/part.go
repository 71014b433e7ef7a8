package bridge

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge/deadletter"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/lib/reach"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// Options are what bridges need of a server. A caller that only calls Prepare may leave them empty.
type Options struct {
	Log     *slog.Logger
	Broker  *broker.Broker
	Cluster Cluster      // nil: there are no other nodes
	Shared  files.Shared // nil: the store has the Document
	Keys    *keyring.Ring
	// Alone calls a function while no reload runs.
	Alone func(func() error) error
	// Changed is called when the result of HasMade has changed.
	Changed func()
	// Network opens the connections of the bridges.
	Network network.Network
	// Retired keeps the queues of bridges that have left the configuration. It may be nil.
	Retired *retired.Keeper
	Gate    *Gate // It may be nil.
	// KeepsIDs makes the default client ids of bridges outlast a change of the host name.
	KeepsIDs bool
}

// settings are all that a bridge runs with.
type settings struct {
	config.Bridge
	room    room
	network network.Network

	// These are for a bridge that an operator has made.
	reach  reach.Policy
	files  map[string]string
	locked bool // its secrets are stand-ins
	// hasWeakSuites says that bridge_ciphers names some.
	hasWeakSuites bool
}

// Bridges is the part of a server that consists of all its bridges.
type Bridges struct {
	// Loops must be one of the broker's Interceptors.
	Loops *Loops

	o         Options
	document  *state.Document
	hasMade   atomic.Bool
	log       *slog.Logger
	broker    *broker.Broker
	started   bool
	clustered bool               // the broker is in a cluster
	stop      context.CancelFunc // ends the goroutine that publishes the numbers
	done      sync.WaitGroup
	unwanted  Unwanted // It is nil without the admin API.
	orphans   part.Periodic

	// the running bridges by their local client ids; never changed, but replaced
	byID atomic.Pointer[map[string]*bridge]

	mu       sync.Mutex
	cfg      *config.Config
	managed  map[string]stored
	inactive map[string]error // of made
	wanted   []*settings      // of cfg and made
	running  map[string]*bridge
	// configured has the bridges of cfg, with the passwords from their files.
	configured []config.Bridge
	// earlierIDs has, by default local client id, the one under which the bridge has its queue.
	// Only Start sets it.
	earlierIDs map[string]string
	// firstHost is the host name in default client ids. It is empty if they follow the host.
	firstHost         string
	isFirstHostStored bool
	changed           bool // a connected bridge will get another configuration after its connection
}

// New returns the bridges of a server.
func New(o Options) *Bridges {
	s := &Bridges{
		Loops: NewLoops(), o: o, log: o.Log, broker: o.Broker, running: make(map[string]*bridge),
	}
	local := state.Value{Store: o.Broker.Store, Table: format.ConsoleTable, Key: Document}
	s.document = state.New(o.Shared, state.Named(Document), local, s.Use)
	o.Retired.AfterDelete(retired.Bridge, func(id string) {
		_ = remember(s.broker.Store(), id, "", false) // The next start tries again.
	})
	o.Retired.CountAlso(retired.Bridge,
		func(id string) int64 { return deadletter.Count(s.broker.Store(), id) })
	return s
}

// Prepare implements part.Part.
func (s *Bridges) Prepare(cfg *config.Config) (part.Prepared, error) {
	warnings, err := check(cfg)
	if err != nil {
		return part.Prepared{}, err
	}
	s.mu.Lock()
	inForce := s.configured
	s.mu.Unlock()
	configured, unread, err := withPasswords(cfg, inForce)
	warnings = append(warnings, unread...)
	use := func() {
		if s.cfg == nil { // later it cannot change
			s.clustered = cfg.Cluster.Name != ""
		}
		s.cfg, s.configured = cfg, configured
		s.o.Gate.shut()
	}
	return part.Prepared{Warnings: warnings, Use: func() { s.change(use) }}, err
}

// HasMade reports whether operators have made bridges.
func (s *Bridges) HasMade() bool { return s.hasMade.Load() }

// change calls edit, and then starts, ends and changes bridges. Those that have not changed go on.
func (s *Bridges) change(edit func()) {
	keys := s.o.Keys.All()
	s.mu.Lock()
	defer s.mu.Unlock()
	edit()
	s.wanted = nil
	for i, b := range s.configured {
		s.useFirstHost(&b, i)
		b.LocalClientID = s.queueOf(&b)
		s.wanted = append(s.wanted, &settings{Bridge: b, room: roomOf(&b, s.cfg)})
	}
	s.planManaged(keys)
	for _, cfg := range s.wanted {
		cfg.network = s.o.Network
	}
	s.watch()
	if s.started {
		s.reapply()
	}
}

// reapply is apply for a server that runs. It logs what fails. mu is held.
func (s *Bridges) reapply() {
	if err := s.apply(); err != nil {
		s.log.Error(err.Error())
	}
}

// watch makes Loops concern the topics of the bridges that are set to MQTT 5.0. Other bridges mark
// nothing, because subscribers see the mark, and one that republishes it loses its message.
func (s *Bridges) watch() {
	var filters []string
	for _, b := range s.wanted {
		if mqtt.Version(b.Version) < mqtt.V5 || b.NegotiatesVersion {
			continue
		}
		for _, l := range newTopics(b.Topics) {
			filters = append(filters, l.Local+l.Pattern)
		}
	}
	if len(filters) == 0 {
		s.Loops.concerns.Store(nil)
		return
	}
	concerns := func(name string) bool {
		return slices.ContainsFunc(filters, func(f string) bool { return topic.Match(f, name) })
	}
	s.Loops.concerns.Store(&concerns)
}

// Start implements part.Part.
func (s *Bridges) Start() error {
	if err := s.recallFirstHost(); err != nil {
		return err
	}
	if err := s.recall(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = true
	if err := s.findEarlierIDs(); err != nil {
		return err
	}
	if err := s.forgetOld(); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.done.Go(func() { s.report(ctx) })
	if s.clustered && s.unwanted != nil {
		s.orphans.Start(orphanPeriod, s.retireOrphans)
	}
	return s.apply()
}

// Close implements part.Part.
func (s *Bridges) Close(context.Context) error {
	s.orphans.Stop()
	if s.stop != nil {
		s.stop()
		s.done.Wait()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var all sync.WaitGroup
	for _, b := range s.running {
		all.Go(func() { _ = b.end(queueStays) }) // without an error, because it forgets nothing
	}
	all.Wait()
	clear(s.running)
	s.started = false
	return nil
}

// apply makes the running bridges those of the configuration. mu is held.
func (s *Bridges) apply() error {
	var errs []error
	s.changed = false
	s.storeFirstHost()
	if has := len(s.managed) > 0; s.hasMade.Swap(has) != has {
		s.o.Changed()
	}
	next, needed := make(map[string]*settings, len(s.wanted)), s.sessions()
	for _, b := range s.wanted {
		next[b.Name] = b
	}
	before := maps.Clone(s.running)
	for name, b := range s.running {
		switch cfg := next[name]; {
		case reflect.DeepEqual(cfg, b.cfg):
			b.outdated.Store(false)
		case cfg == nil || cfg.ReloadNow || b.cfg.reach.Confined || b.status.now() != Connected:
			errs = append(errs, b.end(b.cfg.fateAmong(needed, s.clustered)))
			delete(s.running, name)
		default:
			b.outdated.Store(true)
			s.changed = true // report applies it when the connection has ended
		}
	}
	for name, cfg := range next {
		if s.running[name] != nil {
			continue
		}
		b := &bridge{
			log: s.log, broker: s.broker, cfg: cfg, topics: newTopics(cfg.Topics),
			retired: s.o.Retired, gate: s.o.Gate, loops: s.Loops,
		}
		if old := before[name]; old != nil {
			b.status.inherit(&old.status)
			s.log.Info("Bridge " + name + " has its new settings.")
		}
		if s.clustered {
			b.cluster = s.o.Cluster
		}
		if err := b.start(); err != nil {
			errs = append(errs, fmt.Errorf("bridge %s: %w", name, err))
			continue
		}
		s.running[name] = b
	}
	byID := make(map[string]*bridge, len(s.running))
	for _, b := range s.running {
		byID[b.cfg.LocalClientID] = b
	}
	s.byID.Store(&byID)
	return errors.Join(errs...)
}

// PendingAdvice says why a bridge whose Status is Pending has its old settings, and what to do.
const PendingAdvice = "keeps its old settings until its connection ends. To apply the new ones " +
	"now, add 'bridge_reload_type immediate' to the bridge, and reload"

// Pending describes the bridges whose changes are not in force yet.
func (s *Bridges) Pending() (all []string) {
	for _, b := range s.List() {
		if b.Pending {
			all = append(all, "bridge "+b.Name+" "+PendingAdvice)
		}
	}
	return all
}

// ResumeOutage tells a bridge that it was down when the broker stopped. Its Status says so until it
// has connected.
func (s *Bridges) ResumeOutage(name string, since time.Time, cause string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.running[name]; b != nil {
		b.status.resumeOutage(since, errors.New(cause))
	}
}

// Dropped is for broker.Events. It counts the messages that bridges do not get.
func (s *Bridges) Dropped(clientID string, cause broker.DropCause, name string) {
	if all := s.byID.Load(); all != nil {
		if b := (*all)[clientID]; b != nil {
			b.status.dropped[cause].add(name)
		}
	}
}

// The errors of DropOldest.
var (
	ErrNotHere   = errors.New("there is no bridge with this name, or no node runs it")
	ErrNotOldest = errors.New("this is not the oldest message of the bridge any more")
)

// DropOldest drops the oldest message of a bridge that runs here, if it has this id.
func (s *Bridges) DropOldest(ctx context.Context, name string, id uint64) error {
	s.mu.Lock()
	b := s.running[name]
	s.mu.Unlock()
	if b == nil {
		return ErrNotHere
	}
	l := b.link.Load()
	if l == nil {
		return ErrNotHere
	}
	dropped, err := l.DropOldest(ctx, id)
	if err == nil && !dropped {
		return ErrNotOldest
	}
	return err
}

// List returns the state of all bridges, in the order of the configuration.
func (s *Bridges) List() []Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]Status, 0, len(s.wanted))
	for _, cfg := range s.wanted {
		if b := s.running[cfg.Name]; b != nil {
			status := b.report()
			status.Session = b.cfg.LocalClientID
			all = append(all, status)
		}
	}
	return all
}
