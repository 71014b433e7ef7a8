package homeassistant

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/store/disk"
)

// The Supervisor backs up /data file by file while the broker runs, so its copy of the store may be
// torn. Before that it runs `unio db backup`, which adds a consistent snapshot. The first start
// after a restore uses the snapshot if the copy of the store is damaged. A copy that passes the
// check has everything that was synced when the backup began: see package integrity.
//
// A backup of a stopped app gets no new snapshot, so each start and each stop removes the old one.

// These files are in /data. The first three are also named in deploy/home-assistant/config.yaml.
const (
	defaultStore = "mosquitto.db.unio"
	snapshotFile = "snapshot.tar"
	// startedFile is excluded from backups, so it is missing after a restore.
	startedFile = "started"
)

// The values of the option damaged_store.
const (
	stopOnDamage    = "stop"
	salvageOnDamage = "salvage"
	discardOnDamage = "discard"
)

// storeRepair replaces a damaged store.
type storeRepair struct {
	*app
	store       string
	replacement string // A new store is built here, and appears only when it is complete.
	damaged     string // The last damaged store is kept here.
	options     disk.NewFolder
}

// prepareStore makes the store usable, as far as the option damaged_store allows.
func (a *app) prepareStore(cfg *config.Config, onDamage string) error {
	if cfg.Persistence && cfg.Cluster.Name == "" {
		path := cfg.StorePath()
		r := storeRepair{
			app: a, store: path, replacement: path + ".new", damaged: path + ".damaged",
			options: disk.NewFolder{
				MountPoints: brokerpart.MountPoints(cfg), Tables: format.Tables(),
			},
		}
		if err := r.run(onDamage); err != nil {
			return err
		}
	}
	if err := a.allowSnapshots(cfg); err != nil {
		return err
	}
	if err := a.removeSnapshots(); err != nil {
		return err
	}
	return files.Replace(a.data(startedFile), nil)
}

// removeSnapshots removes the last snapshot, and those that were interrupted.
func (a *app) removeSnapshots() error {
	paths, err := filepath.Glob(a.data(snapshotFile + "*"))
	for _, path := range paths {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// allowSnapshots creates an empty store if customize moves the real one or turns it off. A snapshot
// that fails would fail the whole backup.
func (a *app) allowSnapshots(cfg *config.Config) error {
	path := a.data(defaultStore)
	isUsed := cfg.Persistence && cfg.StorePath() == path
	if cfg.Persistence && !isUsed {
		a.warn("backups have no consistent snapshot of the store, because the files of customize "+
			"move it to %s: remove persistence_location and persistence_file there",
			cfg.StorePath())
	}
	if isUsed || exists(path) {
		return nil
	}
	return createEmptyStore(path)
}

func createEmptyStore(path string) error {
	s, err := disk.Open(path, disk.Options{})
	if err != nil {
		return err
	}
	return s.Close()
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func (r *storeRepair) run(onDamage string) error {
	if !exists(r.store) && exists(r.replacement) { // The last repair was interrupted at its end.
		return os.Rename(r.replacement, r.store)
	}
	damage := r.findDamage()
	if damage == nil {
		return nil
	}
	if err := os.RemoveAll(r.replacement); err != nil {
		return err
	}
	if r.hasSnapshotOfBackup() {
		err := r.restoreSnapshot()
		if err == nil {
			return nil
		}
		fmt.Fprintf(r.log, "Warning: %s cannot be used: %v\n", r.data(snapshotFile), err)
	}
	fmt.Fprintf(r.log, "Warning: %s: %v\n", r.store, damage)
	switch onDamage {
	case salvageOnDamage:
		return r.salvage()
	case discardOnDamage:
		return r.discard()
	}
	return errors.New("the store is damaged: restore a backup of the app, or set the app's " +
		"option damaged_store to salvage, which keeps what is readable")
}

// findDamage returns why the store cannot be trusted. The broker reports all other errors.
func (r *storeRepair) findDamage() error {
	_, err := disk.Check(r.store, r.options.MountPoints, r.options.Tables)
	if errors.Is(err, disk.ErrDamaged) || errors.Is(err, disk.ErrForeign) {
		return err
	}
	if r.hasSnapshotOfBackup() && !exists(filepath.Join(r.store, integrity.ProgressName)) {
		return errors.New("the copy of the store is incomplete")
	}
	return nil
}

// hasSnapshotOfBackup reports whether /data has just been restored, with a snapshot of this store.
func (r *storeRepair) hasSnapshotOfBackup() bool {
	return !exists(r.data(startedFile)) && exists(r.data(snapshotFile)) &&
		r.store == r.data(defaultStore)
}

func (r *storeRepair) restoreSnapshot() error {
	snapshot, err := files.Open(r.data(snapshotFile))
	if err != nil {
		return err
	}
	defer func() { _ = snapshot.Close() }() // It was only read.
	manifest, err := disk.Restore(r.replacement, bufio.NewReader(snapshot), r.options)
	if err != nil {
		return err
	}
	fmt.Fprintf(r.log, "The store is restored from the backup's snapshot of %s.\n",
		manifest.Created.Local().Format(time.DateTime))
	return r.replace()
}

func (r *storeRepair) salvage() error {
	salvaged, err := disk.Salvage(r.store, r.replacement, r.options)
	if err != nil {
		return fmt.Errorf("salvage the store: %w; with discard as the option damaged_store, the "+
			"app starts with an empty one", err)
	}
	for _, loss := range salvaged.Lost {
		fmt.Fprintln(r.log, "Lost:", loss)
	}
	r.warn("the store was damaged, so data may be missing; %d sessions, %d queued messages and "+
		"%d retained messages were salvaged, and the damaged files are in %s",
		salvaged.Sessions, salvaged.Deliveries, salvaged.Retained, r.damaged)
	return r.replace()
}

func (r *storeRepair) discard() error {
	if err := createEmptyStore(r.replacement); err != nil {
		return err
	}
	r.warn("the store was damaged, so the broker has started without its sessions and retained "+
		"messages; the damaged files are in %s", r.damaged)
	return r.replace()
}

// replace moves the damaged store aside, and puts the replacement in its place.
func (r *storeRepair) replace() error {
	if err := os.RemoveAll(r.damaged); err != nil {
		return err
	}
	err := os.Rename(r.store, r.damaged)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(r.replacement, r.store)
}
