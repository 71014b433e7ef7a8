// Package engine is the part of a server that is the broker itself, with the limits and the store
// that a configuration asks for.
package engine

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// Options say what an Engine is to work with.
type Options struct {
	Log    *slog.Logger
	Broker *broker.Broker // as broker.Make returns it
	// Hooks returns what the broker is told of a configuration, but for the limits and the store.
	Hooks func(*config.Config) broker.Options
	// Failed is told of a store that has failed.
	Failed func(error)
	// Cluster returns what a machine of a cluster needs, and nil otherwise. It may be nil. Opened
	// is told of the store then.
	Cluster func() (disk.Replicator, broker.Cluster, error)
	Opened  func(*disk.Store)
	// Answers are what other processes may ask, see disk.Options.
	Answers map[string]func(io.Writer) error
	// Progress is called from time to time while Start upgrades the store. It may be nil.
	Progress func(written, all int)
	// Machine has the disk of the store.
	Machine Machine
}

// Engine is the part of a server that is the broker itself, with its store.
type Engine struct {
	refreshing sync.Mutex // so that older hooks do not replace newer ones

	// OpenStore opens the store of a configuration, nil for one in memory. It may be replaced
	// before Start.
	OpenStore func(*config.Config) (store.Store, error)

	o       Options
	cfg     *config.Config // in force
	first   *config.Config // with which the store was opened
	started bool
	// hasMosquittoDB says that one was beside the store at the start: see ImportProblem.
	hasMosquittoDB atomic.Bool
	mosquittoSum   atomic.Pointer[checksum]
	store          *disk.Store      // nil: nothing is kept
	path           string           // of store
	memory         resources.Memory // by which store was sized
	// nil: the broker is alone
	replicator disk.Replicator
}

// New returns an engine that begins with Start.
func New(o Options) *Engine {
	e := &Engine{o: o}
	e.OpenStore = e.openStore
	return e
}

// Prepare implements part.Part.
func (e *Engine) Prepare(cfg *config.Config) (part.Prepared, error) {
	p := part.Prepared{Use: func() {
		e.cfg = cfg
		e.Refresh()
	}}
	if err := e.checkMemory(cfg); err != nil || !e.started {
		return p, err
	}
	if cfg.Persistence != e.first.Persistence || cfg.StorePath() != e.first.StorePath() {
		p.Restart = append(p.Restart, "persistence or persistence_location has changed")
	}
	if cfg.PersistenceSync != e.first.PersistenceSync || cfg.SyncInterval != e.first.SyncInterval {
		p.Restart = append(p.Restart, "persistence_sync has changed")
	}
	if cfg.PersistenceLazySync != e.first.PersistenceLazySync {
		p.Restart = append(p.Restart, "persistence_lazy_sync has changed")
	}
	if cfg.PersistenceReserve != e.first.PersistenceReserve {
		p.Restart = append(p.Restart, "persistence_reserve has changed")
	}
	return p, nil
}

// Refresh asks for the hooks again. It must not run at the same time as a reload.
func (e *Engine) Refresh() {
	e.refreshing.Lock()
	defer e.refreshing.Unlock()
	if e.started {
		e.o.Broker.Reconfigure(e.options())
	}
}

// options returns what the broker is told of the configuration in force, but for the store.
func (e *Engine) options() broker.Options {
	o := e.o.Hooks(e.cfg)
	o.Limits = limits(e.cfg)
	return o
}

// Start implements part.Part.
func (e *Engine) Start() error {
	o := e.options()
	var err error
	if e.o.Cluster != nil {
		if e.replicator, o.Cluster, err = e.o.Cluster(); err != nil {
			return err
		}
	}
	if o.Store, err = e.OpenStore(e.cfg); err != nil {
		return err
	}
	if e.replicator != nil {
		e.o.Opened(e.store)
	}
	if err := e.o.Broker.Start(o); err != nil {
		if o.Store != nil {
			err = errors.Join(err, o.Store.Close())
		}
		return err
	}
	e.first, e.started = e.cfg, true
	_, err = os.Stat(e.cfg.MosquittoDB())
	e.hasMosquittoDB.Store(err == nil && e.store != nil && e.replicator == nil)
	return nil
}

// Close implements part.Part. Until ctx ends, clients may take what is still to be written to them.
func (e *Engine) Close(ctx context.Context) error {
	if !e.started {
		return nil
	}
	return e.o.Broker.Shutdown(ctx)
}
