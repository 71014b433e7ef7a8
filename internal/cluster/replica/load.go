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

// openGroup continues a group where the store is.
func (r *Replica) openGroup(n byte) (*group, error) {
	g := &group{number: n, isPeerLoading: make(map[uint64]bool)}
	log, err := openLog(r.logs.db, n, originOf(g, r.o.Founders, r.store))
	if err != nil {
		return nil, err
	}
	g.log = log
	log.currentSnapshot = func() (*raftpb.Snapshot, error) { return r.snapshot(g) }
	base, _ := log.FirstIndex()
	// Raft gives us the entries after this one. The store has perhaps not all before it.
	g.applied = max(log.conf.GetIndex(), base-1)
	if log.hard.GetCommit() < g.applied {
		// the entry was committed, but the node stopped before it could note that
		hard := log.hard
		log.hard = &raftpb.HardState{
			Term: new(hard.GetTerm()), Vote: new(hard.GetVote()), Commit: new(g.applied),
		}
	}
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
		_ = g.node.Campaign() // there is nobody to wait for
	}
	if n == metaGroup {
		return g, errors.Join(r.members.read(r.logs.db, r.o.Founders), r.meta.openDocuments(g))
	}
	mark, closer, err := r.logs.db.Get([]byte{n, kindLoad})
	if err == nil {
		r.resumeLoading(g, string(mark))
		return g, closer.Close()
	}
	if !errors.Is(err, pebble.ErrNotFound) {
		return nil, err
	}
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
		g.isDistrusted = true
		r.distrusted.Add(1)
	}
	if !g.dropped {
		r.fetchLater(g)
	} else if g.highestApplied(r.store.Applied) > 0 {
		r.dropLater(g)
	}
}

// originOf returns where the log of a group begins if there is none. The store may have been in
// another cluster before. So the new log must go on after what the store has applied there.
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
		if epoch := s.Epoch(byte(shard)); epoch > firstEpoch {
			o.term = max(o.term, epoch-firstEpoch+recoveryTermGap)
		}
	}
	return o
}

// recoveryTermGap is how much the terms grow when a cluster begins anew, after a recovery or from a
// backup. The nodes that are lost may have had later terms than those that are known. Numbers that
// they have given out must not come twice: see disk.Store.Gain.
const recoveryTermGap = 1 << 12

// catchUp gives the store the entries that it does not have, up to g.applied.
func (g *group) catchUp(s *disk.Store) error {
	from := g.applied
	for _, shard := range g.shards() {
		from = min(from, s.Applied(shard))
	}
	first, _ := g.log.FirstIndex()
	from = max(from+1, first)
	if from > g.applied {
		return nil
	}
	all, err := g.log.Entries(from, g.applied+1, 1<<62)
	for _, e := range all {
		applyToStore(s, e)
	}
	return err
}

// snapshot returns where the data of a group is now, for a node that must load it.
func (r *Replica) snapshot(g *group) (*raftpb.Snapshot, error) {
	if g.loading || g.applied == 0 {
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

// applySnapshot takes the data of a group from its leader, because the log does not go back far
// enough.
func (r *Replica) applySnapshot(g *group, s *raftpb.Snapshot) error {
	g.applied = s.GetMetadata().GetIndex()
	if g.number == metaGroup {
		return r.meta.load(s.GetData())
	}
	r.leases.release(g)
	if !g.loading { // otherwise loaded notices that more is needed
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
	if g.dropped || r.ticks-g.leaderHeard <= r.peers.maxSilence {
		return
	}
	_ = g.node.ForgetLeader() // It never fails.
	if report := r.health.reports[g.number]; report.excludesSelf && report.at > g.leaderHeard+r.peers.maxSilence {
		g.left = true
	}
}

// fetchLater fetches the shards of a group in a goroutine, until that has succeeded or the node has
// left the group.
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

func (r *Replica) fetchShards(g *group) error {
	select {
	case r.fetches <- struct{}{}:
		defer func() { <-r.fetches }()
	case <-r.stop.Done():
		return r.stop.Err()
	}
	var leader uint64
	if !r.inbox.call(func() { leader = g.node.BasicStatus().Lead }) {
		return r.stop.Err()
	}
	if leader == raft.None || leader == r.o.ID {
		return errNoLeader
	}
	for _, shard := range g.shards() {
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

// finishLoading continues a group whose shards were fetched. If the log begins after one of them by
// now, it fetches them again.
func (r *Replica) finishLoading(g *group) {
	first, _ := g.log.FirstIndex()
	for _, shard := range g.shards() {
		if r.store.Applied(shard)+1 < first {
			r.fetchLater(g)
			return
		}
	}
	if err := r.logs.db.Delete([]byte{g.number, kindLoad}, pebble.NoSync); err != nil {
		r.o.Failed(err)
		return
	}
	g.loading, r.unsynced = false, true
	r.endDistrust(g)
	if err := g.catchUp(r.store); err != nil {
		r.o.Failed(err)
	}
}

// Export writes a shard for another node. If latest is true, it has everything that was
// acknowledged before. This needs a leader, so a node that loads a group does not ask for it:
// perhaps there is no leader before it has loaded.
func (r *Replica) Export(w io.Writer, shard byte, latest bool) error {
	var g *group
	if !r.inbox.call(func() { g = r.groups[shard%Groups] }) { // it waits for Start
		return r.stop.Err()
	}
	err := errIncomplete
	if latest {
		switch gone, err := r.awaitCommitted(g); {
		case err != nil:
			return err
		case len(gone) > 0:
			return errIncomplete
		}
	}
	if !r.inbox.call(func() {
		if !g.loading {
			// so that the other node sees how far it has come
			r.store.Apply(shard, g.applied, nil)
			err = nil
		}
	}) {
		err = r.stop.Err()
	}
	if err == nil {
		err = r.store.Settle()
	}
	if err != nil {
		return err
	}
	return r.store.Export(w, shard)
}

var errIncomplete = errors.New("this node has no complete replica itself")
