package engine

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// openStore opens the store that the configuration asks for, nil for one in memory.
func (e *Engine) openStore(cfg *config.Config) (store.Store, error) {
	if !cfg.Persistence {
		return nil, nil
	}
	path := cfg.StorePath()
	var imported *importNote
	if e.o.Machine.FS == nil && isNew(path) {
		imported = e.takeOver(cfg)
	}
	st, err := disk.Open(path, disk.Options{
		Sync: StoreSync(cfg), Interval: cfg.SyncInterval, Log: e.o.Log, Failed: e.o.Failed,
		LazySync: time.Duration(cfg.PersistenceLazySync) * time.Second,
		Reserve:  uint64(cfg.PersistenceReserve), Answers: e.o.Answers,
		Replicator: e.replicator, MountPoints: MountPoints(cfg),
		Progress: e.o.Progress, MemoryLimit: cfg.MemoryLimit, Tables: format.Tables(),
		ManyValues: cfg.Things, FS: e.o.Machine.FS,
	})
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w; the broker's user must be able to write in %s: chown -R %d %[2]s, "+
			"or set persistence_location to another directory",
			err, path, os.Geteuid())
	}
	if err != nil {
		return nil, err // not a nil *disk.Store in an interface
	}
	e.store, e.path, e.memory = st, path, resources.Memory(cfg.MemoryLimit)
	if imported != nil {
		e.keepNote(cfg, imported)
	}
	if err := e.o.Machine.listenForBackups(st); err != nil {
		e.o.Log.Warn(err.Error() + "; unio db backup works only while the broker is stopped")
	}
	return st, nil
}

// Save forces what is stored to the disk, and says where that is; empty for an engine that keeps
// nothing.
func (e *Engine) Save() (path string, err error) {
	if e.store == nil {
		return "", nil
	}
	return e.path, e.store.Sync()
}

// StopWaiting makes commits fail that wait for room on the disk, so that all parts can close.
func (e *Engine) StopWaiting() {
	if e.store != nil {
		e.store.StopWaiting()
	}
}

// Damaged returns the damage that a backup has found in the store, or nil.
func (e *Engine) Damaged() error {
	if e.store == nil {
		return nil
	}
	return e.store.Damaged()
}

// SlowSync returns how long the last sync of the store has taken if its disk is slow, or 0.
func (e *Engine) SlowSync() time.Duration {
	if e.store == nil {
		return 0
	}
	return e.store.SlowSync()
}

// StoreStats returns the numbers of the store, and false if the engine keeps nothing.
func (e *Engine) StoreStats() (disk.Stats, bool) {
	if e.store == nil {
		return disk.Stats{}, false
	}
	return e.store.Stats(), true
}

// Backup writes everything that is stored. With persistence it may be called after Start.
func (e *Engine) Backup(w io.Writer) error { return e.store.Backup(w) }

// StoreSync is when the store of a configuration is forced to the disk.
func StoreSync(cfg *config.Config) disk.Sync {
	switch cfg.PersistenceSync {
	case config.SyncInterval:
		return disk.SyncInterval
	case config.SyncNever:
		return disk.SyncNever
	case config.SyncAlways:
	}
	return disk.SyncAlways
}

// CheckSpace returns a warning if the store of a configuration has no room on its volume.
func CheckSpace(cfg *config.Config) []config.Warning {
	if !cfg.Persistence {
		return nil
	}
	err := disk.CheckSpace(cfg.StorePath(), 0, uint64(cfg.PersistenceReserve))
	if err == nil {
		return nil
	}
	at := cfg.Origin("persistence", -1)
	return []config.Warning{{
		File: at.File, Line: at.Line, Option: "persistence",
		Msg: err.Error() + "; the broker will refuse what it must store. Free some space, set " +
			"persistence_location to another volume, or persistence_reserve to a lower value",
	}}
}

// MountPoints returns what the upgrade of a store needs to know of the listeners.
func MountPoints(cfg *config.Config) disk.MountPoints {
	m := disk.MountPoints{Listeners: make(map[string]string)}
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; l.Protocol < config.HTTPAPI {
			m.Listeners[l.Name()] = l.MountPoint
		}
	}
	return m
}

// CheckStore says what a start would do to the store of a configuration. The error is a
// config.Errors if the start would refuse the store. A broker may have the store open.
func CheckStore(cfg *config.Config) (warnings []config.Warning, _ error) {
	if !cfg.Persistence {
		return nil, nil
	}
	path, at := cfg.StorePath(), cfg.Origin("persistence", -1)
	notes, err := disk.Check(path, MountPoints(cfg), format.Tables())
	switch {
	case errors.Is(err, syscall.ENOTDIR): // the check of folders reports it
	case errors.Is(err, fs.ErrPermission):
		notes = []string{"its format was not checked: " + err.Error()}
	case err != nil:
		return nil, config.Errors{{
			File: at.File, Line: at.Line, Option: "persistence", Msg: path + ": " + err.Error(),
		}}
	}
	for _, note := range notes {
		warnings = append(warnings, config.Warning{
			File: at.File, Line: at.Line, Option: "persistence", Msg: path + ": " + note,
		})
	}
	return warnings, nil
}
