package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

const (
	heldWillsVersion format.Version = 1
	maxHeldWills                    = 1 << 30 // bytes
)

// heldWillsPath names the file with a routing.Held, which is what a node leaves for its next run if
// it stops before its clients' wills are published, as without a quorum. The file exists only while
// that has anything.
func heldWillsPath(cfg *config.Config) string {
	return filepath.Join(cfg.ClusterFolder(), "wills.json")
}

func loadHeldWills(cfg *config.Config) (held routing.Held, _ error) {
	data, err := files.Read(heldWillsPath(cfg), maxHeldWills)
	if err == nil {
		err = heldWillsVersion.Unmarshal(data, &held)
	}
	return held, err
}

// StoredWills returns how many wills a stopped node has stored. A damaged file has none.
func StoredWills(cfg *config.Config) int {
	held, _ := loadHeldWills(cfg)
	return len(held.Wills)
}

// heldWillsFile keeps, from one run of a node to the next, the wills that it could not publish.
type heldWillsFile struct {
	cfg *config.Config
	log *slog.Logger
}

// read returns what the last run has left. It removes a file that is damaged. The file of a newer
// release stays, and its error stops the start.
func (f heldWillsFile) read() (routing.Held, error) {
	path := heldWillsPath(f.cfg)
	held, err := loadHeldWills(f.cfg)
	switch {
	case err == nil, errors.Is(err, fs.ErrNotExist):
		return held, nil
	case errors.Is(err, format.ErrNewer):
		return routing.Held{}, fmt.Errorf("%s: %w", path, err)
	}
	f.log.Error(fmt.Sprintf("cluster: the wills in %s are lost: %v", path, err))
	return routing.Held{}, files.Remove(path)
}

// clear removes the file, once no will of the last run waits any more.
func (f heldWillsFile) clear() {
	f.log.Info("cluster: the wills of the last run are published, unless their clients are back")
	f.write(routing.Held{})
}

// write replaces the file, or removes it if there is nothing to hold. It logs a failure.
// held.Clients are recent connections of which other nodes may not know, and which make earlier
// wills of these clients outdated.
func (f heldWillsFile) write(held routing.Held) {
	path, count := heldWillsPath(f.cfg), len(held.Wills)
	if count == 0 && len(held.Clients) == 0 {
		// Even the removal of a missing file waits for a frozen disk.
		if _, err := os.Lstat(path); err == nil {
			// If the file stays, the next run sends its wills again, and routing recognizes them as
			// repetitions.
			_ = files.Remove(path)
		}
		return
	}
	data, err := heldWillsVersion.Marshal(held)
	if err == nil {
		err = files.Replace(path, data)
	}
	switch {
	case err != nil:
		f.log.Error(fmt.Sprintf("cluster: %d wills are lost, unless other nodes publish them, "+
			"and outdated ones may be published: %v", count, files.Explain(err)))
	case count > 0:
		f.log.Info(fmt.Sprintf("cluster: %d wills wait for the next start of this node", count))
	}
}
