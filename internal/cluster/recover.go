package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/store/disk"
)

// Shards are replicated in Raft groups, and a node may have a copy of only some groups. A recovery
// collects the best copy of each from the survivors, which are the other members that still run. A
// cluster has a random number besides its name, and nodes refuse those with another number.

// Remains is what a stopped node has of its cluster. It is for the case that most nodes are
// lost for ever: Recover then makes a new cluster of this one.
type Remains struct {
	Cluster string    `json:"cluster"` // its name
	NodeID  uint64    `json:"machine,string"`
	Written time.Time `json:"written"` // when the node has got something for the last time
	replica.Standing
	// Answering are the IDs of other members that run.
	Answering []uint64 `json:"answering"`
	Taken     int      `json:"taken"`   // groups of which one of those has a better copy
	Lost      int      `json:"lost"`    // groups of which neither they nor this node have one
	Partial   int      `json:"partial"` // groups of which there is only an incomplete copy
	Stuck     bool     `json:"stuck"`   // a group has no majority among them and this node

	others     survivors
	bestCopyAt [Groups + 1]uint64 // by group, the ID of the node with the best copy, or 0
}

// Survey returns what this node has of its cluster. The broker must be stopped. Survey changes
// nothing, but asks the other nodes whether they run.
func Survey(ctx context.Context, cfg *config.Config) (*Remains, error) {
	id, err := readIdentity(cfg.ClusterFolder())
	if err == nil && (id == nil || cfg.Cluster.Name == "") {
		err = errors.New("this node has not been in a cluster: there is nothing to recover. " +
			"'unio cluster init' creates one")
	}
	if err == nil && !cfg.Cluster.Data {
		err = errors.New("cluster_data is false, so this node cannot recover the cluster: use a " +
			"data node")
	}
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(cfg.StorePath()); err != nil {
		return nil, fmt.Errorf("this node's data is missing, so it cannot recover the cluster: "+
			"%w", err)
	}
	r := &Remains{Cluster: cfg.Cluster.Name, NodeID: id.NodeID}
	if r.Written, err = lastWrite(logsFolder(cfg)); err != nil {
		return nil, err
	}
	if r.Standing, err = replica.Survey(logsFolder(cfg), id.NodeID); err != nil {
		return nil, err
	}
	// The logs of a node that has only just joined lack the list.
	if len(r.Members) == 0 {
		r.Members = id.Members
	}
	// After an interrupted recovery, the other nodes still have the former number of the cluster.
	o := mesh.Options{Cluster: cfg.Cluster.Name, Number: cmp.Or(id.Former, id.Cluster)}
	k, err := openCredentials(cfg.ClusterSecret(), cfg.Cluster.Name, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	if k != nil {
		o.TLS = k.TLS
	}
	r.Answering = runningMembers(ctx, o, id, r.Members)
	r.others = survivors{o, id.NodeID, make(map[uint64]string)}
	// The running members are sources of copies.
	for _, m := range r.Members {
		if slices.Contains(r.Answering, m.ID) {
			r.others.address[m.ID] = m.Address
		}
	}
	// This fills in the counts of r. With false, it does not freeze the survivors, which would keep
	// them out of Raft.
	return r, r.others.chooseBestCopies(ctx, r, false)
}

func logsFolder(cfg *config.Config) string { return filepath.Join(cfg.ClusterFolder(), "logs") }

// lastWrite returns the latest time at which a file in a folder was written.
func lastWrite(folder string) (last time.Time, err error) {
	all, err := os.ReadDir(folder)
	if err != nil {
		return last, err
	}
	for _, e := range all {
		info, err := e.Info()
		// The file was deleted after the listing.
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return last, err
		}
		if at := info.ModTime(); at.After(last) {
			last = at
		}
	}
	return last, nil
}

// runningMembers returns the IDs of the other members that run.
func runningMembers(
	ctx context.Context, o mesh.Options, id *identity, all []replica.Member,
) (ids []uint64) {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeouts.Request)
	defer cancel()
	runs := make([]bool, len(all))
	var wg sync.WaitGroup
	for i, m := range all {
		if m.ID != id.NodeID {
			wg.Go(func() { runs[i] = isRunning(ctx, o, m) })
		}
	}
	wg.Wait()
	for i, m := range all {
		if runs[i] {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// isRunning reports whether a member runs.
func isRunning(ctx context.Context, o mesh.Options, m replica.Member) bool {
	var a About
	err := queryAddress(ctx, &o, outsiderID, m.Address, request{About: true}, &a)
	// One that does not say who it is may be the member, and a recovery beside it would split the
	// cluster.
	return err == nil && (a.Self == m.ID || a.Self == 0)
}

// Name returns the name of a member, as in Part.Nodes.
func (r *Remains) Name(m *replica.Member) string { return displayName(m, r.Members) }

// Majority reports whether the cluster needs no recovery: most data nodes run without this one, and
// no group lacks a majority among them and this one.
func (r *Remains) Majority() bool {
	running, all := 0, 0
	for _, m := range r.Members {
		// A front node stores no data, and has no vote.
		if m.Front {
			continue
		}
		all++
		if slices.Contains(r.Answering, m.ID) {
			running++
		}
	}
	return running > all/2 && !r.Stuck
}

// Recover makes this node the only one of a new cluster, with the best copy of each group that
// it or another one that runs has. The broker must be stopped. Other nodes of the old cluster
// are refused from then on.
func Recover(ctx context.Context, cfg *config.Config, r *Remains) error {
	folder := cfg.ClusterFolder()
	id, err := readIdentity(folder)
	if err != nil {
		return err
	}
	self := (&ownEntry{address: Advertised(cfg)}).member(r.NodeID)
	// The new cluster inherits whether it goes from 3 to 5 replicas by itself.
	self.Grows = replica.Grows(r.Members)
	for _, m := range r.Members {
		if m.ID == self.ID {
			self.Address = m.Address // It may differ: without a secret it is a loopback address.
		}
	}
	// The other nodes are frozen now, so that their copies stay as they report them. The choice is
	// made again, because they may have advanced since Survey.
	if err := r.others.chooseBestCopies(ctx, r, true); err != nil {
		return fmt.Errorf("%w. Nodes that responded are halted: run the command again", err)
	}
	// The new number comes first. While Former is set, the node refuses to start, and another call
	// continues the recovery. A Founder begins new logs with itself as the only member. This node
	// is none, because replica.Recover writes its members.
	id.Former = cmp.Or(id.Former, id.Cluster)
	id.Cluster, id.Founder, id.Members = newClusterNumber(), false, nil
	if err := id.write(folder); err != nil {
		return err
	}
	// Missing has the shards of which this node is no replica. Its store may have an outdated copy.
	if len(r.Missing) > 0 {
		if err := disk.Discard(cfg.StorePath(), r.Missing); err != nil {
			return err
		}
	}
	// This imports the groups of which a survivor has the best copy. taken has the end of the log
	// of each.
	taken, err := r.others.copyBestGroups(ctx, cfg.StorePath(), r)
	if err != nil {
		return fmt.Errorf("copy from other nodes: %w. Run the command again", err)
	}
	// The logs are rewritten with this node as the only member, so that they fit the last entry
	// that each shard of the store has applied.
	applied, err := disk.AppliedIn(cfg.StorePath())
	if err == nil {
		err = replica.Recover(logsFolder(cfg), self, taken, &applied)
	}
	if err != nil {
		return fmt.Errorf("recover the logs: %w", err)
	}
	// Renew updates the record of synced data by which a start detects damage, because both
	// databases were changed without it.
	err = errors.Join(integrity.Renew(cfg.StorePath()), integrity.Renew(logsFolder(cfg)),
		removeMarks(cfg))
	if err != nil {
		return err
	}
	// The recovery is complete, so the node may start again.
	id.Former = ""
	return id.write(folder)
}

// removeMarks removes what a node has noted about faults of its former cluster: the filters of the
// shards without an owner, and that a recovery has frozen it.
func removeMarks(cfg *config.Config) error {
	return errors.Join(os.RemoveAll(ownerlessPath(cfg)), os.RemoveAll(haltedPath(cfg)))
}

// Begin makes a stopped node the first one of a new cluster, which has the content of the store.
func Begin(cfg *config.Config) error {
	if err := errors.Join(os.RemoveAll(logsFolder(cfg)), os.RemoveAll(heldWillsPath(cfg)),
		removeMarks(cfg)); err != nil {
		return err
	}
	return founder(randomID()).write(cfg.ClusterFolder())
}

// Init is Begin, unless the node has been in a cluster.
func Init(cfg *config.Config) error {
	if id, err := readState(cfg); id != nil || err != nil {
		return err
	}
	return Begin(cfg)
}

// CheckStopped returns an error if a broker uses the store.
func CheckStopped(cfg *config.Config) error {
	r, err := disk.OpenReader(cfg.StorePath())
	switch {
	case errors.Is(err, disk.ErrInUse):
		return fmt.Errorf("%w: stop the broker first", err)
	case err == nil:
		return r.Close()
	}
	return nil // There is no store, or a damaged one.
}

// Forget removes everything that a stopped node has stored, and its secret, so that it can join a
// cluster as a new node. That includes its copies of the shared documents, and the wills that it
// has not published.
func Forget(cfg *config.Config) error {
	if err := CheckStopped(cfg); err != nil {
		return err
	}
	for _, path := range []string{
		cfg.ClusterSecret(), // first, because it may be in a folder that cannot be written
		cfg.StorePath(), logsFolder(cfg), documents.FolderOf(cfg), heldWillsPath(cfg),
		filepath.Join(cfg.ClusterFolder(), identityFile),
	} {
		if err := os.RemoveAll(path); err != nil && !isEmptyFolder(path) { // a mount point stays
			return err
		}
	}
	return removeMarks(cfg)
}

// isEmptyFolder reports whether a folder has only what a new file system has.
func isEmptyFolder(folder string) bool {
	all, err := os.ReadDir(folder)
	return err == nil &&
		!slices.ContainsFunc(all, func(e fs.DirEntry) bool { return e.Name() != "lost+found" })
}
