package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/store/disk"
)

// A leader owns the shards of its group only while it holds the lease, which each tick with a
// quorum renews. Another goroutine ends the leases that expire, also while the loop waits for the
// disk. A group is loading while its shards are fetched from the leader. The meta group has the
// members of the cluster and the documents instead of shards, and needs no lease.

// run is the Raft loop. In each turn it takes a tick or the inbox, works until no group has
// anything left to do, and sends the messages that have been collected. It pauses while the disk
// cannot be written, and returns when the Replica is closed.
func (r *Replica) run() {
	t := time.NewTicker(r.o.Tick)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			r.tick()
		case <-r.inbox.wake:
		case <-r.stop.Done():
			return
		}
		r.takeInbox()
		for more := true; more; {
			if !r.waitUntilWritable(t.C) {
				return
			}
			var err error
			if more, err = r.processReady(); err != nil {
				r.logs.fail(err) // The node stops, and canWrite stays false from now on.
			}
		}
		if !r.waitUntilWritable(t.C) {
			return
		}
		r.outbox.flush()
	}
}

// tick advances the clock of all groups, which drives Raft's heartbeats and elections. Then it
// publishes this node's health and its share, which says how many groups it leads and of how many
// it has a replica. Last comes the periodic work that is due.
func (r *Replica) tick() {
	r.ticks++
	clear(r.idle[:])    // A tick may give any group something to do.
	r.leases.noteLoop() // Without this sign of life, the node would soon count as stalled.
	for _, g := range r.groups {
		if g.leaseTerm != 0 && !r.leases.holds(g.number) { // The lease has ended meanwhile.
			r.stepDown(g)
		}
		if g.loading { // Raft does not tick, because it must not lead without its data.
			r.watchLoading(g) // It notices a silent leader, and this node's removal.
			continue
		}
		// A new leader's lease may be waiting for the cluster's date, or for its upgrade.
		r.leases.grantEarned(g, r.ticks)
		g.node.Tick()
		if g.campaignIn > 0 { // The leader has disconnected, so the election begins early.
			g.campaignIn--
			if g.campaignIn == 0 && g.node.BasicStatus().Lead == raft.None {
				_ = g.node.Campaign() // If it fails, the usual election timeout follows.
			}
		}
	}
	r.noteLeader()
	r.health.update() // This also renews the leases of the groups that have a quorum.
	r.share.publish()
	if r.ticks%r.o.CheckEvery == 0 {
		r.proposeCheck() // The replicas of a random shard will compare their hashes.
	}
	if r.ticks%r.o.CareEvery == 0 {
		for _, g := range r.groups {
			r.maintain(g)
		}
	} else {
		r.trimOversized() // Logs that exceed their memory cannot wait for maintain.
	}
}

// maintain does the periodic work for a group. It repeats the reads that have no answer, trims the
// log, lets a leader move towards the wanted members, and drops a replica that is no longer needed.
func (r *Replica) maintain(g *group) {
	g.requestReadIndexes(r.o.ID)
	if g.loading { // Its log is still needed after the fetch, and it does not lead.
		return
	}
	r.trimLater(g)
	// A member that has just joined must get into the meta group, or it could not raise its level.
	if r.members.awaitsUpgrade() && g.number != metaGroup {
		return
	}
	if g.leads() {
		r.rebalancer.changeMembers(g)
	}
	r.dropUnneeded(g)
}

// takeInbox handles what other goroutines have left for the loop: frames, proposals, and then
// calls.
func (r *Replica) takeInbox() {
	in := r.inbox.take()
	for _, frame := range in.frames {
		r.stepFrame(frame)
	}
	r.stepProposals(in.proposals)
	for _, fn := range in.calls {
		fn()
		clear(r.idle[:]) // A call may give any group something to do.
	}
}

// ready is the work that Raft has for one group.
type ready struct {
	g  *group
	rd raft.Ready
}

// processReady handles Raft's Ready of all groups: it writes their entries and votes in one batch,
// and then lets each group go on. It reports whether there was any work. No heartbeat leaves during
// a sync, so the loop must have no other sync for a single group.
func (r *Replica) processReady() (more bool, err error) {
	var all []ready
	b, sync := r.logs.db.NewBatch(), r.unsynced
	for _, g := range r.groups {
		// A group stays idle until it gets input, which saves most calls of HasReady.
		r.idle[g.number] = r.idle[g.number] || !g.node.HasReady()
		if r.idle[g.number] {
			continue
		}
		rd := g.node.Ready()
		all = append(all, ready{g, rd})
		if g.leads() { // A leader may send entries before its own disk has them.
			r.outbox.add(g, g.messagesToSend(&rd))
		}
		// The result of a change of members is saved without a sync. So the disk must know first
		// that the change is committed, or a restart could forget it.
		sync = sync || rd.MustSync || !raft.IsEmptySnap(rd.Snapshot) ||
			slices.ContainsFunc(rd.CommittedEntries, isConfChange)
		if err := g.log.write(b, &rd); err != nil {
			return false, err
		}
	}
	if len(all) == 0 && !sync {
		return false, b.Close()
	}
	// unsynced is set when a group has finished loading. No message may then leave before the sync,
	// because it could announce shards as complete that the disk still marks as loading.
	if sync && !r.unsynced {
		r.outbox.flush() // The followers then write at the same time as this node.
	}
	if sync && b.Empty() {
		err = b.LogData(nil, nil) // Pebble would skip an empty batch, and its sync.
	}
	err = errors.Join(err, r.logs.db.Apply(b, &pebble.WriteOptions{Sync: sync}), b.Close())
	r.unsynced = false
	if err != nil {
		return false, err
	}
	for i := range all {
		if err := r.advance(all[i].g, &all[i].rd); err != nil {
			return false, err
		}
	}
	return true, nil
}

// advance finishes a Ready whose entries and votes are written. Only now may a follower answer,
// because its answers promise that it has them. Then the committed entries are applied.
func (r *Replica) advance(g *group, rd *raft.Ready) error {
	if err := g.log.appendInMemory(rd); err != nil {
		return err
	}
	if !raft.IsEmptySnap(rd.Snapshot) {
		// The meta group takes its data from the snapshot. Any other begins to fetch its shards.
		if err := r.applySnapshot(g, rd.Snapshot); err != nil {
			return err
		}
	}
	if !g.leads() { // processReady has queued the messages of a leader already.
		r.leases.release(g) // A former leader gives up its shards.
		r.outbox.add(g, rd.Messages)
	}
	for _, e := range rd.CommittedEntries {
		if err := r.apply(g, e); err != nil {
			return err
		}
	}
	g.completeReads(rd.ReadStates) // This wakes the callers that wait for these entries.
	g.node.Advance(*rd)
	return nil
}

// apply applies a committed entry: a change of members to Raft, an entry of the meta group to the
// members or documents, and any other to the store.
func (r *Replica) apply(g *group, e *raftpb.Entry) error {
	g.applied = e.GetIndex()
	if isConfChange(e) {
		return g.applyConfChange(r.logs.db, e)
	}
	if g.number == metaGroup {
		clear(r.idle[:]) // All groups are looked at again after the members may have changed.
		return r.meta.apply(g.log, e)
	}
	if !g.loading { // A loading group gets these entries from the log after its fetch.
		applyToStore(r.store, e)
		r.checkAt(g, e) // If the entry asks the replicas to compare a shard, this starts its hash.
	}
	if g.leads() && e.GetTerm() == g.node.BasicStatus().GetTerm() {
		// The leader now has everything that earlier leaders have committed. So it gets the lease,
		// and with it the shards, once in each term.
		r.leases.earn(g, r.ticks)
	}
	return nil
}

// applyToStore gives an entry to the store, unless it is one of Raft itself. Its first byte is the
// shard.
func applyToStore(s *disk.Store, e *raftpb.Entry) {
	if data := e.GetData(); len(data) > 0 && e.GetType() == raftpb.EntryNormal {
		s.Apply(data[0], e.GetIndex(), data[1:])
	}
}

// canWrite is false once the logs have failed, while writes that a full disk has refused wait in
// memory, and while the node is stalled: a disk is full or hangs, or a recovery has frozen it.
func (r *Replica) canWrite() bool {
	return !r.logs.failed.Load() && !r.logs.spool.Behind() && r.Stalled() == nil
}

// waitUntilWritable returns when the disk has all that the loop has written, and can take more.
// Until then no message leaves and no entry is committed, so nobody relies on what is only in
// memory. The node owns no shards meanwhile, and to the others it looks as if it were cut off.
// Calls are still answered. The result is false if the Replica is closed.
func (r *Replica) waitUntilWritable(ticks <-chan time.Time) bool {
	if r.canWrite() {
		return true
	}
	for _, g := range r.groups {
		r.stepDown(g)
	}
	r.noteLeader()
	r.health.forget() // Health then shows all groups without a quorum.
	r.share.publish() // Leads then returns 0.
	for !r.canWrite() {
		select {
		case <-ticks:
		case <-r.inbox.wake:
		case <-r.stop.Done():
			return false
		}
		// The loop is not stuck in a write, and has stepped down from all groups. So an overdue
		// write no longer keeps the node stalled.
		r.leases.noteLoop()
		r.leases.logsOverdue.Store(false)
		r.inbox.keepOnlyCalls() // Frames and proposals are dropped. Their senders repeat them.
		r.takeInbox()
		r.outbox.discard()
	}
	return true
}

// stepDown makes this node a follower without a leader. A leader goes to the next term, because
// it cannot gain its shards twice in the same one.
func (r *Replica) stepDown(g *group) {
	r.idle[g.number] = false // processReady must look at the group again.
	if g.leads() {
		_ = g.node.Step(&raftpb.Message{ // A message of a later term makes a leader step down.
			Type: raftpb.MsgAppResp.Enum(), From: new(r.o.ID), To: new(r.o.ID),
			Term: new(g.node.BasicStatus().GetTerm() + 1),
		})
	}
	_ = g.node.ForgetLeader() // It never fails.
	r.leases.release(g)       // The store loses the shards, if this node owned them.
}

// noteLeader notes whether the meta group has a leader. A leader that most nodes do not hear
// gives up after some time.
func (r *Replica) noteLeader() {
	r.metaHasLeader.Store(r.groups[metaGroup].node.BasicStatus().Lead != raft.None)
}
