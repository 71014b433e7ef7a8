package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

// heldWills is the file with the wills that a node could not have published before it stopped. It
// exists only while there are any.
type heldWills struct {
	Wills []routing.HeldWill `json:"wills"`
}

const (
	heldWillsVersion format.Version = 1
	maxHeldWills                    = 1 << 30 // bytes
)

func heldWillsPath(cfg *config.Config) string {
	return filepath.Join(cfg.ClusterFolder(), "wills.json")
}

// readHeldWills returns the wills that the last run has left.
func (p *Part) readHeldWills() ([]routing.HeldWill, error) {
	var held heldWills
	path := heldWillsPath(p.cfg)
	data, err := files.Read(path, maxHeldWills)
	if err == nil {
		err = heldWillsVersion.Unmarshal(data, &held)
	}
	switch {
	case err == nil, errors.Is(err, fs.ErrNotExist):
		return held.Wills, nil
	case errors.Is(err, format.ErrNewer):
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	p.log.Error(fmt.Sprintf("cluster: the wills in %s are lost: %v", path, err))
	return nil, files.Remove(path)
}

// holdWills replaces the file, or removes it if there are no wills.
func (p *Part) holdWills(all []routing.HeldWill) {
	path := heldWillsPath(p.cfg)
	if len(all) == 0 {
		// Even the removal of a missing file waits for a frozen disk.
		if _, err := os.Lstat(path); err == nil {
			_ = files.Remove(path) // The ledgers recognize wills that come again.
		}
		return
	}
	data, err := heldWillsVersion.Marshal(heldWills{all})
	if err == nil {
		err = files.Replace(path, data)
	}
	if err != nil {
		p.log.Error(fmt.Sprintf("cluster: %d wills are lost, unless other nodes publish them: %v",
			len(all), files.Explain(err)))
		return
	}
	p.log.Info(fmt.Sprintf("cluster: %d wills wait for the next start of this node", len(all)))
}
