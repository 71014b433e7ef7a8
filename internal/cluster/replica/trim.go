package replica

import (
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// laggingFactor is how many times longer a log may be while another node lacks a part of it.
const laggingFactor = 4

// trimOversized trims the logs between two rounds of maintenance, if together they exceed their
// memory, which is Options.MaxLog for each. That of the meta group, which has the members and the
// documents instead of shards, waits for the next round.
func (r *Replica) trimOversized() {
	total := 0
	for _, g := range r.groups[:Groups] {
		total += g.log.bytes
	}
	if total <= Groups*r.o.MaxLog {
		return
	}
	for _, g := range r.groups[:Groups] {
		if !g.loading { // A loading group needs its entries after the fetch.
			r.trimLater(g)
		}
	}
}

// trimLater begins to remove the applied entries from a log that has reached Options.MaxLog. A
// goroutine first makes them durable in the store. Shorter logs stay, so that a node that comes
// back soon need not fetch whole shards.
func (r *Replica) trimLater(g *group) {
	if g.trimming || g.log.bytes < r.o.MaxLog {
		return
	}
	if g.number == metaGroup {
		r.trimMeta(g)
		return
	}
	to := g.applied
	if g.leads() && g.log.bytes < laggingFactor*r.o.MaxLog { // Followers may still need entries.
		g.node.WithProgress(func(_ uint64, _ raft.ProgressType, pr tracker.Progress) {
			to = min(to, pr.Match) // Match is the last entry that the follower has.
		})
	}
	if first, _ := g.log.FirstIndex(); to < first { // Nothing can be removed.
		return
	}
	for _, shard := range g.shards() {
		// An empty entry moves an idle shard up to the index, so that it does not seem to lack the
		// trimmed entries at the next start.
		r.store.Apply(shard, to, nil)
	}
	g.trimming = true
	r.tasks.Go(func() {
		// Settle waits until the store has applied the entries, and Sync until they are durable.
		err := errors.Join(r.store.Settle(), r.store.Sync())
		r.inbox.callLater(func() {
			g.trimming = false
			// The store reports its own failure. A group that has begun to load keeps its log.
			if err == nil && !g.loading {
				r.trim(g, to)
			}
		})
	})
}

// trim removes the entries up to an index, if the log still has any of them.
func (r *Replica) trim(g *group, to uint64) {
	if first, _ := g.log.FirstIndex(); to < first {
		return
	}
	b := r.logs.db.NewBatch()
	err := g.log.trim(b, to)
	if err == nil {
		err = b.Commit(pebble.NoSync) // A crash only brings the longer log back.
	}
	if err := errors.Join(err, b.Close()); err != nil {
		r.o.Failed(err)
	}
}

// trimMeta shortens the log of the meta group. It first writes the documents, and therefore waits
// until the log is larger than they are.
func (r *Replica) trimMeta(g *group) {
	if g.log.bytes >= r.meta.documents.size() {
		r.saveAndTrimMeta(g)
	}
}

func (r *Replica) saveAndTrimMeta(g *group) {
	if err := r.meta.saveDocuments(); err != nil {
		r.o.Failed(err)
		return
	}
	r.trim(g, g.applied)
}

// Purge removes the earlier versions of all documents from the files of the logs. It is for secrets
// that an earlier run has stored, because a write-ahead log of this run is used again without being
// emptied. Call it before Close.
func (r *Replica) Purge(ctx context.Context) error {
	if !r.inbox.call(func() { r.saveAndTrimMeta(r.groups[metaGroup]) }) {
		return r.stop.Err()
	}
	return r.logs.db.Compact(ctx, []byte{metaGroup}, []byte{metaGroup + 1}, false)
}
