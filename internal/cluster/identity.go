package cluster

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store/disk"
)

// A node has three things on its disk, which must fit together: its identity, its Raft logs, and
// the store to which these are applied. replica.IfLost is the advice for a node that has lost one.

// identity is what a node keeps about itself: who it is, and which cluster it belongs to.
type identity struct {
	NodeID  uint64 `json:"machine,string"`
	Cluster string `json:"cluster"` // a random number that its first node has chosen
	Founder bool   `json:"founder,omitempty"`
	// Grows is replica.Member.Grows of a founder. Releases up to 0.2.0 do not set it.
	Grows bool `json:"grows,omitempty"`
	// Former is the cluster before a recovery, until that has ended.
	Former string `json:"former,omitempty"`
	// Members are those that the node knew when it was let in. Later the logs have them.
	Members []replica.Member `json:"members,omitempty"`
	// Started says that the node has a store and logs. Releases up to 0.2.0 do not set it.
	Started bool `json:"started,omitempty"`
}

// founder returns the identity of a node that begins a cluster.
func founder(id uint64) *identity {
	return &identity{NodeID: id, Cluster: newClusterNumber(), Founder: true, Grows: true}
}

const identityFile = "machine.json"

const identityVersion format.Version = 1

// readIdentity returns the identity of this node, or nil if it belongs to no cluster yet.
func readIdentity(folder string) (*identity, error) {
	path := filepath.Join(folder, identityFile)
	data, err := files.Read(path, files.MaxSecret)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	id := new(identity)
	err = identityVersion.Unmarshal(data, id)
	if errors.Is(err, format.ErrNewer) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err == nil && (id.NodeID == 0 || id.Cluster == "") {
		err = errors.New("it names no node or no cluster; restore it")
	}
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w, or %s", path, err, replica.IfLost)
	}
	return id, nil
}

// write stores the identity in a folder, which it creates if necessary.
func (id *identity) write(folder string) error {
	data, err := identityVersion.Marshal(id)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	return files.Replace(filepath.Join(folder, identityFile), data)
}

// readState returns the identity of this node, or nil for a new one. It fails if the node's files
// do not fit together: there are logs without an identity, a recovery was interrupted, or the data
// of a node that has run is gone.
func readState(cfg *config.Config) (*identity, error) {
	id, err := readIdentity(cfg.ClusterFolder())
	if err != nil {
		return nil, err
	}
	if id == nil && replica.Used(logsFolder(cfg)) {
		return nil, fmt.Errorf("%s is missing, but the logs show that this node is in a cluster: "+
			"restore the file, or %s",
			filepath.Join(cfg.ClusterFolder(), identityFile), replica.IfLost)
	}
	if id != nil && id.Former != "" {
		return nil, errors.New("a recovery on this node was interrupted: run 'unio cluster " +
			"recover --force' again. To abandon it, rejoin this node with 'unio cluster join " +
			"--force', which deletes its data")
	}
	if id != nil && id.Started {
		if dir := missingData(cfg); dir != "" {
			return nil, fmt.Errorf("the data in %s is missing: %s", dir, replica.IfLost)
		}
	}
	// The records by which edits of the shared files are recognized must be readable too.
	return id, documents.CheckRecords(cfg)
}

// missingData returns the folder of the store or of the logs if it has no database, or else "".
func missingData(cfg *config.Config) string {
	for _, dir := range [...]string{cfg.StorePath(), logsFolder(cfg)} {
		exists, err := disk.Exists(dir)
		if !exists && err == nil { // Whoever opens the folder reports the error.
			return dir
		}
	}
	return ""
}

// recordStart marks in the identity that the store and the logs exist, so that a later start
// notices their loss. It reports false if they do not exist yet: a node also starts on a disk that
// is too full to create them.
func (p *Part) recordStart() bool {
	if p.identity.Started {
		return true
	}
	if missingData(p.cfg) != "" {
		return false
	}
	// Only the file needs the mark. It is set in a copy, because this may run in the background,
	// and p.identity is shared without a lock.
	id := *p.identity
	id.Started = true
	if err := id.write(p.cfg.ClusterFolder()); err != nil { // The next start tries again.
		p.log.Warn("cluster: " + err.Error())
	}
	return true
}

// recordStartLater repeats recordStart until the disk has had room for the store and the logs.
func (p *Part) recordStartLater() {
	for clock.Sleep(p.stop, p.Timeouts.JoinRetry) {
		if p.recordStart() {
			return
		}
	}
}

// CheckState checks the identity, the logs and the store of a stopped node, and returns the error
// with which a start would refuse them. It ignores files that the caller may not read, because the
// broker may run as another user.
func CheckState(cfg *config.Config) (warnings []config.Warning, _ error) {
	if cfg.Cluster.Name == "" {
		// A single broker must not use the store of a cluster's member. If an earlier release has
		// done so already, stale names the users, rules and other documents that the broker lacks.
		stale, err := checkAlone(cfg)
		return staleWarnings(cfg, stale), err
	}
	id, err := readState(cfg)
	if err == nil {
		// Check finds damaged or truncated files among the logs.
		err = replica.Check(logsFolder(cfg))
	}
	var warning string
	switch {
	case err != nil:
	case id != nil:
		// Compare returns an error if the store is an old copy, and a warning if the logs may be.
		warning, err = replica.Compare(logsFolder(cfg), cfg.StorePath(), id.NodeID)
	case !wouldFound(cfg):
		// A new node that creates no cluster will join one, and so must have no data. Other errors,
		// such as a store that is in use, do not show that it has any.
		if found := checkEmpty(cfg); errors.Is(found, disk.ErrNotEmpty) {
			err = found
		}
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}
	if at := cfg.Origin("cluster_name", -1); warning != "" {
		warnings = []config.Warning{{
			File: at.File, Line: at.Line, Option: "cluster_name", Msg: warning,
		}}
	}
	return warnings, err
}

// randomID returns a new ID for a node. It is odd, and below 2^63.
func randomID() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // rand.Read never fails
	return binary.BigEndian.Uint64(b[:])>>1 | 1
}

// newClusterNumber returns the number of a new cluster.
func newClusterNumber() string {
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, randomID()))
}
