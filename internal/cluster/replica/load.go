package replica

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// A group is loading while the store lacks its complete shards. It then follows the log, but
// applies nothing and must not lead. The key kindLoad marks that on the disk. The meta group never
// loads: it has no shards, but the members of the cluster and the documents.
//
// An epoch numbers the successive owners of a shard, and the store ignores the entries of an
// earlier one. A leader owns its shards in the epoch firstEpoch plus its Raft term. A store that
// has never been in a cluster has epochs below firstEpoch.

// openGroup reads the log of a group, and starts its Raft node. Then it brings the group's data up
// to the log: it reads the members and documents, resumes a fetch, or gives the store the entries
// that it lacks.
func (r *Replica) openGroup(n byte) (*group, error) {
	g := &group{number: n, isPeerLoading: make(map[uint64]bool)}
	log, err := openLog(r.logs.db, n, originOf(g, r.o.Founders, r.store))
	if err != nil {
		return nil, err
	}
	g.log = log
	log.currentSnapshot = func() (*raftpb.Snapshot, error) { return r.snapshot(g) }
	base, _ := log.FirstIndex()
	// Raft delivers the entries after this one, so it repeats no change of members that is saved in
	// log.conf. The store may lack some entries before it, which catchUp gives to it.
	g.applied = max(log.conf.GetIndex(), base-1)
	if log.hard.GetCommit() < g.applied {
		// The entry was committed, but the node stopped before it could save that.
		hard := log.hard
		log.hard = &raftpb.HardState{
			Term: new(hard.GetTerm()), Vote: new(hard.GetVote()), Commit: new(g.applied),
		}
	}
	// Only the owner of a shard may propose for it, so only the meta group forwards proposals to
	// its leader. The limits bound the memory for a slow follower, and for a leader that cannot
	// commit. With CheckQuorum a leader that is cut off steps down, and with PreVote a node that
	// comes back does not depose the leader.
	g.node, err = raft.NewRawNode(&raft.Config{
		ID: r.o.ID, ElectionTick: r.o.ElectionTicks, HeartbeatTick: 2,
		Storage: log, Applied: g.applied,
		MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 256, MaxInflightBytes: 16 << 20,
		MaxUncommittedEntriesSize: 64 << 20, CheckQuorum: true, PreVote: true,
		DisableProposalForwarding: n != metaGroup, StepDownOnRemoval: true, Logger: raftLogger{},
	})
	if err != nil {
		return nil, err
	}
	if conf := log.conf.GetConfState(); len(conf.GetVoters()) == 1 &&
		conf.GetVoters()[0] == r.o.ID {
		_ = g.node.Campaign() // The only voter need not wait for the election timeout.
	}
	if n == metaGroup {
		return g, errors.Join(r.members.read(r.logs.db, r.o.Founders), r.meta.openDocuments(g))
	}
	// This mark exists while the store lacks the complete shards of the group.
	mark, closer, err := r.logs.db.Get([]byte{n, kindLoad})
	if err == nil {
		r.resumeLoading(g, string(mark))
		return g, closer.Close()
	}
	if !errors.Is(err, pebble.ErrNotFound) {
		return nil, err
	}
	// The start fails if the store is an old copy, which lacks entries that the log has trimmed.
	if err := g.log.checkStore(g.highestApplied(r.store.Applied)); err != nil {
		return nil, err
	}
	return g, g.catchUp(r.store)
}

// resumeLoading continues with a group whose shards were not complete when the node stopped. mark
// is the saved reason. If the group has moved to other nodes, what the store still has of it is
// removed. Otherwise its shards are fetched.
func (r *Replica) resumeLoading(g *group, mark string) {
	g.loading, g.dropped = true, mark == droppedMark
	if mark == aloneMark { // The store has run without its cluster.
		g.isDistrusted = true // Distrusted counts the group until it is fetched or dropped.
		r.distrusted.Add(1)
	}
	if !g.dropped {
		r.fetchLater(g)
	} else if g.highestApplied(r.store.Applied) > 0 { // The removal had not finished.
		r.dropLater(g)
	}
}

// originOf returns where the log of a group begins if there is none. founders are the nodes that
// begin a cluster. A node that joins has none, and gets its log from the leader.
//
// The store of a founder may have been in another cluster before, and would ignore entries with an
// index or an epoch that it has passed. So the new log begins after those. An index counts within
// one log, so only the group's own shards matter for it. The term comes from all shards, so that a
// group of which the store has nothing also begins far above the latest known term.
func originOf(g *group, founders []Member, s *disk.Store) *origin {
	o := &origin{index: 1, term: 1}
	if len(founders) == 0 {
		return o
	}
	for _, m := range founders {
		o.members = append(o.members, m.ID)
	}
	for _, shard := range g.shards() {
		o.index = max(o.index, s.Applied(shard))
	}
	for shard := range store.Shards {
		if epoch := s.Epoch(byte(shard)); epoch > firstEpoch { // A cluster has given this epoch.
			// The difference is the term of the last owner of the shard.
			o.term = max(o.term, epoch-firstEpoch+recoveryTermGap)
		}
	}
	return o
}

// recoveryTermGap is how much the terms grow when a cluster begins anew, after a recovery or from a
// backup. The lost nodes may have had later terms than those that are known. A store derives its
// IDs from the term, and those must not be given out twice.
const recoveryTermGap = 1 << 12

// catchUp gives the store the entries up to g.applied that one of its shards may lack. A shard
// ignores those that it has already.
func (g *group) catchUp(s *disk.Store) error {
	from := g.applied
	for _, shard := range g.shards() {
		from = min(from, s.Applied(shard))
	}
	first, _ := g.log.FirstIndex()
	from = max(from+1, first) // This is the first entry that a shard lacks and the log has.
	if from > g.applied {
		return nil
	}
	all, err := g.log.Entries(from, g.applied+1, 1<<62) // The size is not limited.
	for _, e := range all {
		applyToStore(s, e)
	}
	return err
}

// snapshot returns the snapshot that Raft sends to a follower that needs trimmed entries. That of
// the meta group has its data. Any other only has the index, the term and the members, because the
// follower fetches the shards itself.
func (r *Replica) snapshot(g *group) (*raftpb.Snapshot, error) {
	if g.loading || g.applied == 0 { // This node has nothing to give. Raft asks again later.
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	term, err := g.log.Term(g.applied)
	if err != nil {
		return nil, err
	}
	s := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: new(g.applied), Term: new(term), ConfState: g.log.conf.GetConfState(),
	}}
	if g.number == metaGroup {
		s.Data, err = r.meta.encode()
	}
	return s, err
}

// applySnapshot takes a snapshot that the leader has sent because its log does not go back far
// enough. That of the meta group has the data. For any other group, this node gives up the shards
// and begins to fetch them.
func (r *Replica) applySnapshot(g *group, s *raftpb.Snapshot) error {
	g.applied = s.GetMetadata().GetIndex()
	if g.number == metaGroup {
		return r.meta.load(s.GetData())
	}
	r.leases.release(g) // If this node still owns the shards, the store loses them.
	if !g.loading {     // A fetch that is under way is repeated if its shards are too old.
		g.loading = true
		r.fetchLater(g)
	}
	return nil
}

// loadRetry is the time after which a node asks again for the shards of a group.
const loadRetry = 500 * time.Millisecond

// watchLoading does for a loading group what the ticks of Raft do for the others. It forgets a
// leader that is silent, or it would refuse its vote to the next one. And it notices that this node
// was removed from the group, which then has no leader to fetch the shards from.
func (r *Replica) watchLoading(g *group) {
	// A dropped group has moved to other nodes, and expects no leader. Any other waits for
	// maxSilence ticks, after which a node counts as down.
	if g.dropped || r.ticks-g.leaderHeard <= r.peers.maxSilence {
		return
	}
	_ = g.node.ForgetLeader() // It never fails.
	report := r.health.reports[g.number]
	// Leaders report to all nodes whether they are members. A report that this node is none counts
	// only if it has come long after the leader's last message, which has shown the opposite.
	if report.excludesSelf && report.at > g.leaderHeard+r.peers.maxSilence {
		g.left = true // fetchLater then drops the replica instead of retrying.
	}
}

// fetchLater fetches the shards of a loading group in a goroutine. It retries until it succeeds,
// the node has left the group, or the Replica is closed.
func (r *Replica) fetchLater(g *group) {
	r.tasks.Go(func() {
		for {
			err := r.fetchShards(g)
			if err == nil {
				break
			}
			if r.stop.Err() != nil || r.dropIfLeft(g) {
				return
			}
			r.o.Log.Warn(fmt.Sprintf("cluster: the data of group %d: %v; retrying",
				g.number, err))
			select {
			case <-time.After(loadRetry):
			case <-r.stop.Done():
				return
			}
		}
		r.inbox.callLater(func() { r.finishLoading(g) })
	})
}

var errNoLeader = errors.New("the group has no leader")

// maxFetches is how many groups a node fetches at the same time.
const maxFetches = 16

// fetchShards makes one attempt to copy all shards of a group from its leader into the store. It
// waits while maxFetches other groups are being fetched. The Raft loop must not call it.
func (r *Replica) fetchShards(g *group) error {
	select {
	case r.fetches <- struct{}{}:
		defer func() { <-r.fetches }()
	case <-r.stop.Done():
		return r.stop.Err()
	}
	var leader uint64
	// call runs the function in the Raft loop. It returns false if the Replica is closed.
	if !r.inbox.call(func() { leader = g.node.BasicStatus().Lead }) {
		return r.stop.Err()
	}
	if leader == raft.None || leader == r.o.ID {
		return errNoLeader
	}
	for _, shard := range g.shards() {
		// The leader answers with Export, for which latest is false: the log has what follows.
		from, err := r.o.Fetch(r.stop, leader, shard, false)
		if err != nil {
			return err
		}
		if err := errors.Join(r.store.Import(from, shard), from.Close()); err != nil {
			return err
		}
	}
	return nil
}

// finishLoading lets a group whose shards were fetched apply entries again. If its log has been
// replaced meanwhile, and now begins after one of the shards, it fetches them again.
func (r *Replica) finishLoading(g *group) {
	first, _ := g.log.FirstIndex()
	for _, shard := range g.shards() {
		if r.store.Applied(shard)+1 < first {
			r.fetchLater(g)
			return
		}
	}
	if err := r.logs.db.Delete([]byte{g.number, kindLoad}, pebble.NoSync); err != nil {
		r.o.Failed(err) // This reports that the logs cannot be written.
		return
	}
	// No message may say that the shards are complete before the disk has lost the mark. unsynced
	// makes the loop sync the logs before it sends again.
	g.loading, r.unsynced = false, true
	r.endDistrust(g) // The group no longer counts in Distrusted.
	if err := g.catchUp(r.store); err != nil {
		r.o.Failed(err)
	}
}

// Export writes a shard for another node. It fails if this node is itself fetching the shard. If
// latest is true, the copy has everything that was acknowledged before the call. That needs a
// leader, so a node that loads a group does not ask for it: there may be no leader before it has
// loaded.
func (r *Replica) Export(w io.Writer, shard byte, latest bool) error {
	var g *group
	if !r.inbox.call(func() { g = r.groups[shard%Groups] }) { // This waits for Start.
		return r.stop.Err()
	}
	err := errIncomplete // This stays the result if the group is loading.
	if latest {
		// This waits until the node has applied all that the group has committed. gone has the
		// group if the node is no voter with all its shards.
		switch gone, err := r.awaitCommitted(g); {
		case err != nil:
			return err
		case len(gone) > 0:
			return errIncomplete
		}
	}
	if !r.inbox.call(func() {
		if !g.loading {
			// An empty entry gives the shard the index of its group, which the export then has.
			r.store.Apply(shard, g.applied, nil)
			err = nil
		}
	}) {
		err = r.stop.Err()
	}
	if err == nil {
		// This waits until the database has the entries that Apply has queued.
		err = r.store.Settle()
	}
	if err != nil {
		return err
	}
	return r.store.Export(w, shard)
}

var errIncomplete = errors.New("this node has no complete replica itself")
