package bridge

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// Bridges is the part of a server that consists of all its bridges.
type Bridges struct {
	// Loops must be one of the broker's Interceptors.
	Loops *Loops

	cluster   Cluster // nil: there are no other nodes
	log       *slog.Logger
	broker    *broker.Broker
	started   bool
	clustered bool               // the broker is in a cluster
	stop      context.CancelFunc // ends the goroutine that publishes the numbers
	done      sync.WaitGroup

	// the running bridges by their local client ids; never changed, but replaced
	byID atomic.Pointer[map[string]*bridge]

	mu      sync.Mutex
	wanted  []config.Bridge // of the configuration in force
	rooms   map[string]room // of these bridges, by name
	running map[string]*bridge
	changed bool          // a connected bridge will get another configuration after its connection
	refresh time.Duration // sys_interval
}

// New returns the bridges of a server.
func New(log *slog.Logger, b *broker.Broker, c Cluster) *Bridges {
	return &Bridges{
		Loops: NewLoops(), cluster: c, log: log, broker: b, running: make(map[string]*bridge),
	}
}

// Prepare implements part.Part.
func (s *Bridges) Prepare(cfg *config.Config) (part.Prepared, error) {
	warnings, err := check(cfg)
	return part.Prepared{Warnings: warnings, Use: func() { s.use(cfg) }}, err
}

// use starts, ends and changes bridges, as the new configuration asks. Bridges that have not
// changed go on.
func (s *Bridges) use(cfg *config.Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted, s.refresh = cfg.Bridges, cfg.SysInterval
	s.rooms = make(map[string]room, len(cfg.Bridges))
	for i := range cfg.Bridges {
		s.rooms[cfg.Bridges[i].Name] = roomOf(&cfg.Bridges[i], cfg)
	}
	if !s.started { // later it cannot change
		s.clustered = cfg.Cluster.Name != ""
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

// watch makes Loops concern the topics of all bridges that can carry its mark.
func (s *Bridges) watch() {
	var filters []string
	for _, b := range s.wanted {
		if mqtt.Version(b.Version) < mqtt.V5 {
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
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = true
	if err := s.forgetOld(); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.done.Go(func() { s.report(ctx) })
	return s.apply()
}

// Close implements part.Part.
func (s *Bridges) Close(context.Context) error {
	if s.stop != nil {
		s.stop()
		s.done.Wait()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var all sync.WaitGroup
	for _, b := range s.running {
		all.Go(func() { _ = b.end(false) }) // without an error, because it forgets nothing
	}
	all.Wait()
	clear(s.running)
	return nil
}

// apply makes the running bridges those of the configuration. mu is held.
func (s *Bridges) apply() error {
	var errs []error
	s.changed = false
	next := make(map[string]*config.Bridge, len(s.wanted))
	for i := range s.wanted {
		next[s.wanted[i].Name] = &s.wanted[i]
	}
	for name, b := range s.running {
		switch cfg := next[name]; {
		case cfg == nil:
			errs = append(errs, b.end(true))
			delete(s.running, name)
		case reflect.DeepEqual(cfg, b.cfg) && s.rooms[name] == b.room:
		case cfg.ReloadNow || b.status.now() != Connected:
			errs = append(errs, b.end(cfg.LocalClientID != b.cfg.LocalClientID))
			delete(s.running, name)
		default:
			s.changed = true // report applies it when the connection has ended
		}
	}
	for name, cfg := range next {
		if s.running[name] != nil {
			continue
		}
		b := &bridge{
			log: s.log, broker: s.broker, cfg: cfg, topics: newTopics(cfg.Topics),
			room: s.rooms[name],
		}
		if s.clustered {
			b.cluster = s.cluster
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

// Dropped is for broker.Events. It counts the messages that bridges do not get.
func (s *Bridges) Dropped(clientID string, cause broker.DropCause, name string) {
	if all := s.byID.Load(); all != nil {
		if b := (*all)[clientID]; b != nil {
			b.status.dropped[cause].add(name)
		}
	}
}

// List returns the state of all bridges, in the order of the configuration.
func (s *Bridges) List() []Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]Status, 0, len(s.wanted))
	for _, cfg := range s.wanted {
		if b := s.running[cfg.Name]; b != nil {
			all = append(all, b.report())
		}
	}
	return all
}
