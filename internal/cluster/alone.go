package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// A member that runs without its cluster loses what the majority has acknowledged, and has the
// users and rules from before the cluster. So only Dissolve makes a single broker of it. See ADR
// 165. Documents are what a cluster replicates for all its nodes, such as users, rules and bans.
// Those that a single broker has in files are the shared files.

// lastUse returns how the store was used last: AsReplica in its cluster, Alone by a single broker
// since then, or Unrelated if it has nothing from a cluster. It reads no database unless the node
// has an identity, which is the file with its ID and its cluster.
func lastUse(cfg *config.Config) replica.LastUse {
	if _, err := os.Stat(filepath.Join(cfg.ClusterFolder(), identityFile)); err != nil {
		return replica.Unrelated
	}
	return replica.LastUseOf(logsFolder(cfg), cfg.StorePath())
}

// asMember returns a configuration that names the shared files also if cluster_name was removed.
func asMember(cfg *config.Config) *config.Config {
	member := *cfg
	member.Cluster.Name = "former"
	return &member
}

// staleNames lists the documents that a former node lacks, in the words of an operator.
func staleNames(cfg *config.Config) string {
	names := documents.Stale(asMember(cfg))
	if i := slices.Index(names, "access"); i >= 0 {
		names[i] = "the console's users and rules"
	}
	return strings.Join(names, ", ")
}

// checkAlone checks the store of a broker without cluster_name. It refuses the store of a cluster's
// member. If an earlier release has already run such a store alone, it returns a warning that names
// the documents which the broker lacks.
func checkAlone(cfg *config.Config) (stale string, _ error) {
	// Without persistence the broker does not open the store.
	if !cfg.Persistence {
		return "", nil
	}
	switch lastUse(cfg) {
	case replica.AsReplica:
		return "", fmt.Errorf("the line is missing, but %s is the store of a node of a cluster: put "+
			"cluster_name back. To make a single broker of the cluster's last node, run 'unio cluster "+
			"dissolve -c FILE'. To begin without the data, move that folder and %s away",
			cfg.StorePath(), cfg.ClusterFolder())
	case replica.Alone:
		names := staleNames(cfg)
		if names == "" {
			return "", nil
		}
		return fmt.Sprintf("this broker has been a node of a cluster, and lacks what was changed "+
			"there in: %s. 'unio cluster dissolve -c FILE --force' replaces these by the cluster's "+
			"version. To keep them as they are, delete %s", names, cfg.ClusterFolder()), nil
	default:
		return "", nil
	}
}

// staleWarnings returns the warning for a result of checkAlone, if there is any.
func staleWarnings(cfg *config.Config, stale string) []config.Warning {
	if stale == "" {
		return nil
	}
	at := cfg.Origin("cluster_name", -1)
	return []config.Warning{{File: at.File, Option: "cluster_name", Msg: stale}}
}

// Pending describes what is not in force, one sentence each.
func (p *Part) Pending() []string {
	if p.staleWarning != "" {
		return []string{p.staleWarning}
	}
	return p.Files.Pending()
}

const hasRunAlone = "this node has run without cluster_name, so its replicas are copied anew " +
	"from the other nodes. What it has accepted in that time is lost. If shards stay without a " +
	"quorum, stop all nodes, and run 'unio cluster recover' on one that has not run alone, or on " +
	"the one whose data shall stay"

// Faults describes what this node has that differs from the rest of its cluster.
func (p *Part) Faults() []string {
	all := p.Files.Problems()
	if p.Members() != nil && p.replica.Distrusted() > 0 {
		all = append(all, hasRunAlone)
	}
	return all
}

// ErrNoMember is the error of Dissolve for a broker that has no cluster to leave.
var ErrNoMember = errors.New("this node is in no cluster")

// Dissolve makes a single broker of the stopped last node of a cluster. It writes the shared files,
// and calls keep, which must store the other documents where a single broker reads them. It returns
// the files that stay as somebody has edited them. A node that has run alone needs force, because
// its own documents are replaced, and so does one with stored wills.
func Dissolve(
	cfg *config.Config, force bool, keep func(texts map[string][]byte) error,
) (edited []string, _ error) {
	id, err := readIdentity(cfg.ClusterFolder())
	if err != nil {
		return nil, err
	}
	if id == nil {
		return nil, ErrNoMember
	}
	if err := CheckStopped(cfg); err != nil {
		return nil, err
	}
	use := lastUse(cfg)
	if use == replica.Alone && !force && staleNames(cfg) != "" {
		return nil, fmt.Errorf("this broker has run alone since it was in its cluster. What was changed "+
			"since would be lost in: %s. Make a backup with 'unio db backup', and add --force",
			staleNames(cfg))
	}
	// Only a running node publishes the wills that it has stored, and ForgetCluster deletes them.
	if wills := StoredWills(cfg); use == replica.AsReplica && !force && wills > 0 {
		return nil, fmt.Errorf("%d wills wait on this node. Start it, so that it publishes them "+
			"once it has a quorum, and stop it again. With --force they are lost", wills)
	}
	// An Unrelated store has nothing from the cluster, so there is nothing to take over.
	if use != replica.Unrelated {
		texts, err := applyRemainingLogs(cfg, id, use)
		if err != nil {
			return nil, err
		}
		edited, err = documents.WriteFiles(asMember(cfg), texts)
		if err != nil {
			return nil, err
		}
		if err := keep(texts); err != nil {
			return nil, err
		}
	}
	return edited, ForgetCluster(cfg)
}

// applyRemainingLogs applies to the store what only the Raft logs have so far, and returns the
// texts of the shared documents. It refuses a member that is not the last node of its cluster.
func applyRemainingLogs(
	cfg *config.Config, id *identity, use replica.LastUse,
) (map[string][]byte, error) {
	standing, err := replica.Survey(logsFolder(cfg), id.NodeID)
	if err != nil {
		return nil, err
	}
	// The last node is the only member, and has a current copy of every Raft group. Copies counts
	// the groups that it has, and Old those of them that it was still fetching.
	isLast := len(standing.Members) <= 1 && standing.Copies == Groups && standing.Old == 0
	// Former is set while a recovery is unfinished.
	if use == replica.AsReplica && (!isLast || id.Former != "") {
		return nil, errors.New("this is not the last node of its cluster: drain and remove the " +
			"others first. If they are lost for good, run 'unio cluster recover'. If this " +
			"node was removed, its data is with the others: move its data folder away")
	}
	// The stub of a Replicator opens the store as a replica, which can take entries of the logs.
	s, err := disk.Open(cfg.StorePath(), disk.Options{Replicator: unreplicated{}})
	if err != nil {
		return nil, err
	}
	var all map[string]replica.Document
	err = s.Start(func([]any) {}, store.Recovery{Now: clock.Now()})
	if err == nil {
		// Finish reads the documents from the logs. It applies the remaining entries only to a
		// store that has not run alone since.
		all, err = replica.Finish(logsFolder(cfg), id.NodeID, s, use == replica.AsReplica)
	}
	if err := errors.Join(err, s.Close()); err != nil {
		return nil, err
	}
	// Final completes them from the node's saved copies, because the logs have some documents as
	// commands, which only a running node can execute.
	return documents.Final(asMember(cfg), all)
}

// ForgetCluster removes what a stopped node has of its cluster, but not the store. The logs go
// first, because the store belongs to no cluster without them.
func ForgetCluster(cfg *config.Config) error {
	// The second folder has the node's saved copies of the documents.
	for _, path := range []string{logsFolder(cfg), documents.FolderOf(cfg)} {
		if err := os.RemoveAll(path); err != nil && !isEmptyFolder(path) { // A mount point stays.
			return err
		}
	}
	// A file that the operator has named in cluster_secret_file stays.
	if cfg.Cluster.SecretFile == "" {
		if err := files.Remove(cfg.ClusterSecret()); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	// The marks are the files about ownerless shards and about a halt by a recovery.
	return errors.Join(removeMarks(cfg), os.RemoveAll(heldWillsPath(cfg)),
		os.RemoveAll(filepath.Join(cfg.ClusterFolder(), identityFile)))
}
