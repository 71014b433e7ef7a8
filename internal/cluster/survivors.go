package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/time/rate"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// A recovery makes a new cluster of one stopped node, after most nodes were lost for good. For each
// Raft group it takes the best copy that it or a running member has. A position is the term and the
// index at which a group's log ends. A tail has the entries that a node has not applied to its
// store yet. A frozen node takes no part in Raft, so its copies do not change.

// recoveryRequest is what a node that recovers the cluster wants of another one. Without Tail it
// gets the positions.
type recoveryRequest struct {
	Freeze bool  `json:"freeze,omitempty"`
	Tail   *byte `json:"tail,omitempty"` // of this group
}

type recoveryAnswer struct {
	Positions *replica.Positions `json:"positions,omitempty"`
	Tail      *replica.Tail      `json:"tail,omitempty"`
	Error     string             `json:"error,omitempty"`
}

// serveRecovery answers a stopped node that recovers the cluster. It sends either the end of one
// group's log, or the positions of all logs. With Freeze, this node stops changing its copies, also
// after a restart.
func (p *Part) serveRecovery(r *recoveryRequest, conn net.Conn) {
	var a recoveryAnswer
	var err error
	if r.Tail != nil {
		a.Tail = new(replica.Tail)
		*a.Tail, err = p.replica.Tail(*r.Tail)
	} else {
		a.Positions = new(replica.Positions)
		*a.Positions, err = p.replica.Positions(r.Freeze)
		if err == nil && r.Freeze {
			markHalted(p.cfg, p.log)
		}
	}
	if err != nil {
		a = recoveryAnswer{Error: err.Error()}
	}
	_ = json.NewEncoder(conn).Encode(a) // The other node notices an error.
}

// haltedPath is an empty file that keeps a node frozen across restarts. Otherwise it could form a
// quorum with a lost node that comes back, beside the new cluster.
func haltedPath(cfg *config.Config) string { return filepath.Join(cfg.ClusterFolder(), "halted") }

// markHalted keeps this node frozen after a restart. It only logs a failure.
func markHalted(cfg *config.Config, log *slog.Logger) {
	if err := files.Replace(haltedPath(cfg), nil); err != nil { // The recovery goes on.
		log.Error(fmt.Sprintf("cluster: do not restart this node before it joins: %v", err))
	}
}

// isHalted reports whether a recovery has frozen this node before its start, and logs that.
func isHalted(cfg *config.Config, log *slog.Logger) bool {
	_, err := os.Stat(haltedPath(cfg))
	if err == nil {
		log.Error("cluster: " + replica.ErrFrozen.Error())
	}
	return err == nil
}

// outsiderID is the ID that a stopped node uses. Connections under its own one would end with its
// links.
const outsiderID = 2 // those of nodes are odd

// survivors are the other members that run and can give their copies, for a stopped node.
type survivors struct {
	opts    mesh.Options
	self    uint64
	address map[uint64]string
}

// query sends a request of the recovery to a survivor. It is an error if the answer lacks what was
// requested.
func (s *survivors) query(
	ctx context.Context, id uint64, r recoveryRequest,
) (a recoveryAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, latestSilence)
	defer cancel()
	err = queryAddress(ctx, &s.opts, outsiderID, s.address[id], request{Recover: &r}, &a)
	if err == nil && (r.Tail == nil && a.Positions == nil || r.Tail != nil && a.Tail == nil) {
		err = fmt.Errorf("%s: %s", s.address[id], cmp.Or(a.Error, "the response is empty"))
	}
	return a, err
}

// chooseBestCopies requests the log positions of all survivors, and records in r which node has the
// best copy of each group, and how many groups are taken from others, lost or incomplete. With
// freeze, the survivors stop changing their copies.
func (s *survivors) chooseBestCopies(ctx context.Context, r *Remains, freeze bool) error {
	positions := map[uint64]*replica.Positions{s.self: &r.Positions}
	for id := range s.address {
		a, err := s.query(ctx, id, recoveryRequest{Freeze: freeze})
		if err != nil {
			return fmt.Errorf("ask another node what it has: %w", err)
		}
		positions[id] = a.Positions
	}
	// The best copy has the latest term, and then the longest log. Stuck means that these nodes are
	// no majority of some group.
	r.bestCopyAt, r.Stuck = replica.Best(positions, s.self)
	// Without survivors that report their copies, Stuck would be a guess.
	r.Stuck = r.Stuck && len(s.address) > 0
	r.Taken, r.Lost, r.Partial = 0, 0, 0
	// The last group has the members and documents, and no shards, so it is not counted. The ID is
	// 0 if no node has a complete copy, and Missing has the shards of which this node has nothing.
	for n, id := range r.bestCopyAt[:Groups] {
		switch {
		case id != 0 && id != s.self:
			r.Taken++
		case slices.Contains(r.Missing, byte(n)): // A group has the number of its first shard.
			r.Lost++
		case id == 0:
			r.Partial++
		}
	}
	return nil
}

// unreplicated makes a store open as a replica, without Raft. Outside a cluster, a store begins a
// new epoch in each shard, as a new owner does, and then ignores the log entries of earlier owners.
type unreplicated struct{}

// Propose implements disk.Replicator.
func (unreplicated) Propose(byte, []byte) {}

// copyBestGroups copies the groups of which survivors have the best copy into the stopped store in
// dir. It returns the end of the log of each such group, by its number.
func (s *survivors) copyBestGroups(ctx context.Context, dir string, r *Remains) (
	taken map[byte]*replica.Tail, err error,
) {
	if len(s.address) == 0 {
		return nil, nil
	}
	to, err := disk.Open(dir, disk.Options{Replicator: unreplicated{}})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	// No broker uses this store, so there are no sessions to wake or to recover.
	if err := to.Start(func([]any) {}, store.Recovery{}); err != nil {
		return nil, err
	}
	taken = make(map[byte]*replica.Tail)
	for n, id := range r.bestCopyAt {
		// Nobody has a complete copy, or the best one is here already.
		if id == 0 || id == s.self {
			continue
		}
		taken[byte(n)], err = copyGroup(ctx, s, to, id, byte(n))
		if err != nil {
			return nil, fmt.Errorf("group %d of %s: %w", n, s.address[id], err)
		}
	}
	// Settle waits until the applied entries are in the database, and Sync makes them durable.
	return taken, errors.Join(to.Settle(), to.Sync())
}

// copyGroup imports the shards of one group from a survivor, and applies the end of the group's
// log, which it returns. As a method it would let each user of Remains reach Pebble's generic
// types, which Go then compiles again (ADR 109).
func copyGroup(
	ctx context.Context, s *survivors, to *disk.Store, from uint64, group byte,
) (*replica.Tail, error) {
	for _, shard := range replica.Shards(group) {
		conn, err := mesh.OpenAt(ctx, s.opts, outsiderID, s.address[from], request{Shard: &shard})
		if err != nil {
			return nil, err
		}
		// The transfer has no rate limit, but fails if the survivor stays silent.
		in := newTransfer(ctx, conn, rate.NewLimiter(rate.Inf, copyBurst), copySilence)
		if err := errors.Join(to.Import(in, shard), in.Close()); err != nil {
			return nil, err
		}
	}
	// The tail comes last: its request fails unless the node is still frozen, which proves that the
	// shards have not changed meanwhile.
	a, err := s.query(ctx, from, recoveryRequest{Tail: &group})
	if err != nil {
		return nil, err
	}
	// A copy of a shard lacks these entries, which a leader may have acknowledged already.
	a.Tail.Apply(to, group)
	return a.Tail, nil
}
