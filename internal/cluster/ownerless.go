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

// A shard whose filters are unknown may match any message, so it holds up all messages at QoS 1 and
// 2 while it has no owner. Nodes therefore record the last filters of such a shard, and only what
// these match waits. Without the records more messages wait, but none is lost. An outdated record
// is unsafe, because it may lack a filter.

// ownerless is the content of an ownerlessFile. The file exists only while there are records.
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

// ownerlessFile keeps the last filters of the shards without an owner across restarts.
type ownerlessFile struct {
	path string
	log  *slog.Logger
	// mustNotWrite reports whether no records may be written. The subscriptions of all nodes would
	// wait for a stalled disk, and a node that may still go back must not change their form.
	mustNotWrite func() bool
}

// read returns the records of the last run. It removes a damaged file, because a node is safe
// without the records. Only the file of a newer release is an error.
func (f ownerlessFile) read() (routing.Records, error) {
	var kept ownerless
	data, err := files.Read(f.path, maxOwnerless)
	if err == nil {
		err = ownerlessVersion.Unmarshal(data, &kept)
	}
	switch {
	case err == nil, errors.Is(err, fs.ErrNotExist):
		return kept.Shards, nil
	case errors.Is(err, format.ErrNewer):
		return nil, fmt.Errorf("%s: %w", f.path, err)
	}
	f.log.Warn(fmt.Sprintf("cluster: %s is removed: %v", f.path, err))
	return nil, files.Remove(f.path)
}

// write stores the records, or removes the file if it cannot.
func (f ownerlessFile) write(all routing.Records) error {
	if f.mustNotWrite() {
		all = nil
	}
	return replaceOwnerless(f.path, all)
}

// replaceOwnerless writes the records into a file. It removes the file if there are none, or if the
// write fails, so that no outdated records stay.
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
