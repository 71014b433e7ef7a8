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

// ownerless is the file that keeps a node's cluster.Records. It exists only while there are any.
type ownerless struct {
	Shards routing.Records `json:"shards"`
}

const (
	ownerlessVersion format.Version = 1
	maxOwnerless                    = 1 << 30 // bytes
)

func ownerlessPath(cfg *config.Config) string {
	return filepath.Join(cfg.ClusterFolder(), "ownerless.json")
}

// readOwnerless returns the records of the last run. A node without them is safe.
func (p *Part) readOwnerless() (routing.Records, error) {
	var kept ownerless
	path := ownerlessPath(p.cfg)
	data, err := files.Read(path, maxOwnerless)
	if err == nil {
		err = ownerlessVersion.Unmarshal(data, &kept)
	}
	switch {
	case err == nil, errors.Is(err, fs.ErrNotExist):
		return kept.Shards, nil
	case errors.Is(err, format.ErrNewer):
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	p.log.Warn(fmt.Sprintf("cluster: %s is removed: %v", path, err))
	return nil, files.Remove(path)
}

// keepOwnerless is cluster.Options.Keep. It removes the file if it cannot write it. A stalled node
// does not try to write, because the subscriptions of all nodes would wait for its disk.
func (p *Part) keepOwnerless(all routing.Records) error {
	state, _ := p.State()
	if state == Stalled {
		all = nil
	}
	return replaceOwnerless(ownerlessPath(p.cfg), all)
}

func replaceOwnerless(path string, all routing.Records) error {
	if len(all) > 0 {
		data, err := ownerlessVersion.Marshal(ownerless{all})
		if err == nil && files.Replace(path, data) == nil {
			return nil
		}
	}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil // Even the removal of a missing file waits for a frozen file system.
	}
	return files.Remove(path)
}
