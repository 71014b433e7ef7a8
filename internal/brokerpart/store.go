package brokerpart

import (
	"cmp"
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
func (bp *Part) openStore(cfg *config.Config) (store.Store, error) {
	if !cfg.Persistence {
		return nil, nil
	}
	path := cfg.StorePath()
	var imported *importNote
	if bp.o.Machine.FS == nil && isNew(path) {
		imported = bp.takeOver(cfg)
	}
	st, err := disk.Open(path, disk.Options{
		Sync: StoreSync(cfg), Interval: cfg.SyncInterval, Log: bp.o.Log, Failed: bp.o.Failed,
		LazySync: time.Duration(cfg.PersistenceLazySync) * time.Second,
		Reserve:  uint64(cfg.PersistenceReserve), Answers: bp.o.Answers,
		Replicator: bp.replicator, MountPoints: MountPoints(cfg),
		Progress: bp.o.Progress, MemoryLimit: cfg.MemoryLimit, Tables: format.Tables(),
		ManyValues: cfg.Things, FS: bp.o.Machine.FS,
	})
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w; the broker's user must be able to write in %s: chown -R %d %[2]s, "+
			"or set persistence_location to another directory",
			err, path, os.Geteuid())
	}
	if err != nil {
		return nil, err // not a nil *disk.Store in an interface
	}
	bp.store, bp.path, bp.memory = st, path, resources.Memory(cfg.MemoryLimit)
	if imported != nil {
		bp.keepNote(cfg, imported)
	}
	if err := bp.o.Machine.listenForBackups(st); err != nil {
		bp.o.Log.Warn(err.Error() + "; unio db backup works only while the broker is stopped")
	}
	return st, nil
}

// Save forces what is stored to the disk, and says where that is; empty for a Part that keeps
// nothing.
func (bp *Part) Save() (path string, err error) {
	if bp.store == nil {
		return "", nil
	}
	return bp.path, bp.store.Sync()
}

// StopWaiting makes commits fail that wait for room on the disk, so that all parts can close.
func (bp *Part) StopWaiting() {
	if bp.store != nil {
		bp.store.StopWaiting()
	}
}

// Damaged returns the damage that a backup has found in the store, or nil.
func (bp *Part) Damaged() error {
	if bp.store == nil {
		return nil
	}
	return bp.store.Damaged()
}

// SlowSync returns how long the last sync of the store has taken if its disk is slow, or 0.
func (bp *Part) SlowSync() time.Duration {
	if bp.store == nil {
		return 0
	}
	return bp.store.SlowSync()
}

// StoreStats returns the numbers of the store, and false if the engine keeps nothing.
func (bp *Part) StoreStats() (disk.Stats, bool) {
	if bp.store == nil {
		return disk.Stats{}, false
	}
	return bp.store.Stats(), true
}

// Backup writes everything that is stored. With persistence it may be called after Start.
func (bp *Part) Backup(w io.Writer) error { return bp.store.Backup(w) }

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
	at := originOfStore(cfg)
	return []config.Warning{{
		File: at.File, Line: at.Line, Option: "persistence",
		Msg: err.Error() + "; the broker will refuse what it must store. Free some space, set " +
			"persistence_location to another volume, or persistence_reserve to a lower value",
	}}
}

// originOfStore returns the line that asks for the store, or only the file if it has no such line.
func originOfStore(cfg *config.Config) config.Origin {
	return cmp.Or(cfg.Origin("persistence", -1), config.Origin{File: cfg.File()})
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
	path, at := cfg.StorePath(), originOfStore(cfg)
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
