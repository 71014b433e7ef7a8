package replica

import (
	"context"
	"errors"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// laggingFactor is how many times longer a log may be while another node lacks a part of it.
const laggingFactor = 4

// trimOversized trims the logs without waiting for care, if together they exceed their memory.
func (r *Replica) trimOversized() {
	total := 0
	for _, g := range r.groups[:Groups] {
		total += g.log.bytes
	}
	if total <= Groups*r.o.MaxLog {
		return
	}
	for _, g := range r.groups[:Groups] {
		if !g.loading {
			r.trimLater(g)
		}
	}
}

// trimLater removes from a log what is safe in the store. It leaves short logs alone, so that a
// node that comes back after a short time need not load everything.
func (r *Replica) trimLater(g *group) {
	if g.trimming || g.log.bytes < r.o.MaxLog {
		return
	}
	if g.number == metaGroup {
		r.trimMeta(g)
		return
	}
	to := g.applied
	if g.leads() && g.log.bytes < laggingFactor*r.o.MaxLog { // others may still need entries
		g.node.WithProgress(func(_ uint64, _ raft.ProgressType, pr tracker.Progress) {
			to = min(to, pr.Match)
		})
	}
	if first, _ := g.log.FirstIndex(); to < first {
		return
	}
	for _, shard := range g.shards() {
		r.store.Apply(shard, to, nil)
	}
	g.trimming = true
	r.tasks.Go(func() {
		err := errors.Join(r.store.Settle(), r.store.Sync())
		r.inbox.callLater(func() {
			g.trimming = false
			if err == nil && !g.loading {
				r.trim(g, to)
			}
		})
	})
}

func (r *Replica) trim(g *group, to uint64) {
	if first, _ := g.log.FirstIndex(); to < first {
		return
	}
	if err := g.log.trim(r.logs.db, to); err != nil {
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

// Purge removes the earlier versions of all documents from the files of the logs, with the limit of
// disk.Store.Purge. Call it before Close.
func (r *Replica) Purge(ctx context.Context) error {
	if !r.inbox.call(func() { r.saveAndTrimMeta(r.groups[metaGroup]) }) {
		return r.stop.Err()
	}
	return r.logs.db.Compact(ctx, []byte{metaGroup}, []byte{metaGroup + 1}, false)
}
