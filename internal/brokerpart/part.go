// Package brokerpart is the part of a server that is the broker itself, with the limits and the
// store that a configuration asks for.
package brokerpart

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

// Options say what a Part is to work with.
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

// Part is the part of a server that is the broker itself, with its store.
type Part struct {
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

// New returns a Part that begins with Start.
func New(o Options) *Part {
	bp := &Part{o: o}
	bp.OpenStore = bp.openStore
	return bp
}

// Prepare implements part.Part.
func (bp *Part) Prepare(cfg *config.Config) (part.Prepared, error) {
	p := part.Prepared{Use: func() {
		bp.cfg = cfg
		bp.Refresh()
	}}
	var err error
	if p.Warnings, err = checkWithoutStore(cfg); err != nil {
		return p, err
	}
	if err := bp.checkMemory(cfg); err != nil || !bp.started {
		return p, err
	}
	if cfg.Persistence != bp.first.Persistence || cfg.StorePath() != bp.first.StorePath() {
		p.Restart = append(p.Restart, "persistence or persistence_location has changed")
	}
	if cfg.PersistenceSync != bp.first.PersistenceSync ||
		cfg.SyncInterval != bp.first.SyncInterval {
		p.Restart = append(p.Restart, "persistence_sync has changed")
	}
	if cfg.PersistenceLazySync != bp.first.PersistenceLazySync {
		p.Restart = append(p.Restart, "persistence_lazy_sync has changed")
	}
	if cfg.PersistenceReserve != bp.first.PersistenceReserve {
		p.Restart = append(p.Restart, "persistence_reserve has changed")
	}
	return p, nil
}

// Refresh asks for the hooks again. It must not run at the same time as a reload.
func (bp *Part) Refresh() {
	bp.refreshing.Lock()
	defer bp.refreshing.Unlock()
	if bp.started {
		bp.o.Broker.Reconfigure(bp.options())
	}
}

// options returns what the broker is told of the configuration in force, but for the store.
func (bp *Part) options() broker.Options {
	o := bp.o.Hooks(bp.cfg)
	o.Limits = limits(bp.cfg)
	return o
}

// Start implements part.Part.
func (bp *Part) Start() error {
	o := bp.options()
	var err error
	if bp.o.Cluster != nil {
		if bp.replicator, o.Cluster, err = bp.o.Cluster(); err != nil {
			return err
		}
	}
	if o.Store, err = bp.OpenStore(bp.cfg); err != nil {
		return err
	}
	if bp.replicator != nil {
		bp.o.Opened(bp.store)
	}
	if err := bp.o.Broker.Start(o); err != nil {
		if o.Store != nil {
			err = errors.Join(err, o.Store.Close())
		}
		return err
	}
	bp.first, bp.started = bp.cfg, true
	_, err = os.Stat(bp.cfg.MosquittoDB())
	bp.hasMosquittoDB.Store(err == nil && bp.store != nil && bp.replicator == nil)
	return nil
}

// Close implements part.Part. Until ctx ends, clients may take what is still to be written to them.
func (bp *Part) Close(ctx context.Context) error {
	if !bp.started {
		return nil
	}
	return bp.o.Broker.Shutdown(ctx)
}
