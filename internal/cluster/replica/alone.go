package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// An epoch numbers the successive owners of a shard, and the store ignores the entries of an
// earlier one. A leader owns its shards in the epoch firstEpoch plus its Raft term.
//
// Releases up to 0.5.0 let a member start without its cluster. Its store then differs from the
// other replicas, and ignores the entries of their owners, because each such start raises the
// epochs. That also gives it away: no entry of its logs has begun those epochs.

// aloneMark is the value of kindLoad for a group whose shards are fetched again for that reason.
// That key marks a group as loading, which means that the store lacks its complete shards.
const aloneMark = "alone"

// hasOwnEpoch reports whether a shard that has applied an entry has a later epoch than the log can
// have given to it, which is firstEpoch plus the term of that entry. A shard that was fetched may
// be ahead of what the log has committed, and the result is then false.
func (l *groupLog) hasOwnEpoch(applied, epoch uint64) bool {
	first, _ := l.FirstIndex()
	term, err := l.Term(max(applied, first-1)) // A trimmed entry had no later term.
	isCommitted := applied <= max(l.hard.GetCommit(), first-1)
	return err == nil && isCommitted && term > 0 && epoch > firstEpoch+term
}

// hasRunAlone reports whether a broker without a cluster has used a store after these logs.
func (s *offlineLogs) hasRunAlone(applied, epochs *[store.Shards]uint64) bool {
	for shard := range store.Shards {
		n := shard % Groups
		if !s.loading[n] && s.logs[n].hasOwnEpoch(applied[shard], epochs[shard]) {
			return true
		}
	}
	return false
}

// LastUse says how a store was used after the logs of its node were written.
type LastUse int

// These are the results of LastUseOf.
const (
	// Unrelated is a store that has nothing from a cluster, or whose node has no logs.
	Unrelated LastUse = iota
	// AsReplica is a store whose last run was in its cluster.
	AsReplica
	// Alone is a store that has run without its cluster since.
	Alone
)

// LastUseOf finds out whether the store of a node has last run in its cluster or alone. A start
// without the cluster raises the store's epochs beyond those that the logs can have given it. Both
// may be in use. A store that cannot be read is Unrelated: whoever opens it reports why.
func LastUseOf(logs, storePath string) LastUse {
	if exists, err := disk.Exists(logs); !exists && err == nil {
		return Unrelated
	}
	// If the store cannot be read, the epochs are zero, which leads to Unrelated.
	applied, _ := disk.AppliedIn(storePath)
	epochs, _ := disk.EpochsIn(storePath)
	if slices.Max(epochs[:]) <= firstEpoch { // Only a cluster gives higher epochs.
		return Unrelated
	}
	// Logs that cannot be read are nil here, and prove no run without the cluster.
	if s := peekLogs(logs); s != nil && s.hasRunAlone(&applied, &epochs) {
		return Alone
	}
	return AsReplica
}

// distrustIfAlone prepares the logs if the store has run without its cluster, and so differs from
// the other replicas. It is called before the groups are opened. A group with other voters is
// marked to fetch its shards again. It cannot lead meanwhile, so they come from a healthy replica.
// A group with this node alone gets a term whose epoch the store will accept.
func (r *Replica) distrustIfAlone() error {
	// No group is open yet, so the logs are read like those of a stopped node.
	s := &offlineLogs{id: r.o.ID, db: r.logs.db, members: make(members)}
	if err := s.read(); err != nil {
		return err
	}
	var applied, epochs [store.Shards]uint64
	for shard := range store.AllShards.All {
		applied[shard], epochs[shard] = r.store.Applied(shard), r.store.Epoch(shard)
	}
	if !s.hasRunAlone(&applied, &epochs) {
		return nil
	}
	latest := slices.Max(epochs[:])
	b := r.logs.db.NewBatch()
	var err error
	for n, l := range s.logs[:Groups] {
		isOnlyVoter := slices.Equal(l.conf.GetConfState().GetVoters(), []uint64{s.id})
		switch {
		case !s.hasReplica(n) || s.loading[n]: // The store has nothing of it that is used.
		case !isOnlyVoter: // openGroup finds this mark, and begins the fetch.
			err = errors.Join(err, b.Set([]byte{byte(n), kindLoad}, []byte(aloneMark), nil))
		case firstEpoch+l.hard.GetTerm() < latest: // A leader owns shards in firstEpoch+term.
			hard := &raftpb.HardState{
				Term: new(latest - firstEpoch), Commit: new(l.hard.GetCommit()),
			}
			err = errors.Join(err, setProto(b, []byte{byte(n), kindHard}, hard))
		}
	}
	if err != nil {
		return err
	}
	return r.logs.db.Apply(b, pebble.Sync)
}

// endDistrust is called when a group has new shards, or needs none.
func (r *Replica) endDistrust(g *group) {
	if g.isDistrusted {
		g.isDistrusted = false
		r.distrusted.Add(-1)
	}
}

// Distrusted returns how many groups are being fetched again, because the store has run alone.
func (r *Replica) Distrusted() int { return int(r.distrusted.Load()) }

// Finish returns the documents of a stopped node, as of the end of its log. If applies is true, it
// also gives the store all entries that it lacks, committed or not, which is right only for the
// last node of a cluster. The store must have a Replicator.
func Finish(
	dir string, id uint64, into *disk.Store, applies bool,
) (_ map[string]Document, err error) {
	s, err := openOffline(dir, id, true) // The logs are only read.
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	for n, l := range s.logs[:Groups] {
		entries, err := l.allEntries()
		if err != nil {
			return nil, fmt.Errorf("group %d: %w", n, err)
		}
		for _, e := range entries {
			if applies {
				applyToStore(into, e) // The store ignores the entries that it has already.
			}
		}
	}
	// The documents are in the log of the meta group, which comes after those with shards.
	last, _ := s.logs[metaGroup].LastIndex()
	ds, err := readDocuments(s.db, s.logs[metaGroup], last)
	if err != nil {
		return nil, err
	}
	// The store only queues entries. Settle waits until it has applied them, and Sync until they
	// are durable.
	return ds.all, errors.Join(into.Settle(), into.Sync())
}
