package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// A node drops its copy of a group that has moved to others. It keeps its term and its vote, and
// the group counts as loading. So if the group ever comes back, the node fetches the shards.

// droppedMark is the value of kindLoad for such a group.
const droppedMark = "dropped"

// dropAfter is for how many ticks the leader must report that the node is not needed.
const dropAfter = 100

// dropUnneeded drops this node's replica of a group that has moved to other nodes. For dropAfter
// ticks, the leader must have reported that this node is no member, and that all wanted replicas
// are complete. It is called every Options.CareEvery ticks.
func (r *Replica) dropUnneeded(g *group) {
	// A leader reports to all nodes whether each is a member, and how many voters are up and have
	// the shards. wanted are the nodes that should be the voters. The meta group has no shards, and
	// every node keeps it.
	report, wanted := r.health.reports[g.number], r.members.wanted(g.number)
	hasData := g.number != metaGroup && g.applied > 0
	isRecent := r.ticks-report.at <= r.peers.maxSilence // After that, a node counts as down.
	hasMoved := report.excludesSelf && report.copies >= len(wanted)
	if !hasData || !isRecent || !hasMoved || slices.Contains(wanted, r.o.ID) {
		g.unneededTicks = 0
		return
	}
	g.unneededTicks += r.o.CareEvery
	// A goroutine that trims the log or hashes a shard must finish first.
	if g.unneededTicks > dropAfter && !g.trimming && !g.checking {
		r.beginDrop(g)
	}
}

// dropIfLeft drops what was fetched of a group that this node has left, and reports whether it has.
// Only the goroutine that fetches the group calls it.
func (r *Replica) dropIfLeft(g *group) (dropped bool) {
	r.inbox.call(func() {
		dropped = g.left && !r.members.awaitsUpgrade()
		if dropped {
			r.beginDrop(g)
		}
	})
	return dropped
}

// beginDrop gives up this node's replica of a group. It saves a mark, so that the group also counts
// as loading after a restart, trims the log, and begins to remove the shards.
func (r *Replica) beginDrop(g *group) {
	err := r.logs.db.Set([]byte{g.number, kindLoad}, []byte(droppedMark), pebble.NoSync)
	if err != nil {
		r.o.Failed(err) // This reports that the logs cannot be written.
		return
	}
	g.loading, g.dropped, g.unneededTicks = true, true, 0
	r.endDistrust(g) // The group no longer counts in Distrusted.
	r.trim(g, g.applied)
	r.dropLater(g)
}

// dropLater runs removeReplica in a goroutine.
func (r *Replica) dropLater(g *group) {
	g.dropping = true
	r.tasks.Go(func() {
		if err := r.removeReplica(g); err != nil && r.stop.Err() == nil {
			// The next start tries again.
			r.o.Log.Warn(fmt.Sprintf("cluster: the old replica of group %d was not removed: "+
				"%v", g.number, err))
		}
		r.inbox.call(func() { g.dropping = false })
	})
}

// removeReplica removes the shards of a dropped group from the store, and frees the disk space of
// its log.
func (r *Replica) removeReplica(g *group) error {
	if err := r.logs.db.LogData(nil, pebble.Sync); err != nil { // The mark must be durable first.
		return err
	}
	err := r.logs.compact(r.stop, g.number)
	for _, shard := range g.shards() {
		err = errors.Join(err, r.store.Drop(r.stop, shard))
	}
	return err
}

// refetchDropped fetches a dropped group, because its leader counts on this node again.
func (r *Replica) refetchDropped(g *group) {
	if g.dropped && !g.dropping { // After the removal, the next heartbeat leads here again.
		g.dropped = false
		r.fetchLater(g)
	}
}
