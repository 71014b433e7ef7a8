package broker

import (
	"sync"

	"github.com/uniomq/unio/store"
)

// pendingRemovals has the stored sessions that have ended in memory, until the store confirms their
// removal. A restart or the next owner of the shard would bring such a session back. So a Clean
// Start of its client must wait for the store, as if the session were still in memory.
type pendingRemovals struct {
	mu   sync.Mutex
	refs map[string]store.Ref // The key is a store.Key.
}

func (p *pendingRemovals) add(key string, ref store.Ref) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refs == nil {
		p.refs = make(map[string]store.Ref)
	}
	p.refs[key] = ref
}

// find returns the ended session of a client that the store may still have, or 0.
func (p *pendingRemovals) find(key string) store.Ref {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refs[key]
}

// confirm notes that the store no longer has a session.
func (p *pendingRemovals) confirm(key string, ref store.Ref) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refs[key] == ref {
		delete(p.refs, key)
	}
	if len(p.refs) == 0 {
		p.refs = nil // A map keeps the memory of its largest size.
	}
}

func (alone) removals(b *Broker, _ string) *pendingRemovals { return &b.registry.removals }

// removals returns those of the current term, because each owner reads the sessions from the store.
func (m *member) removals(_ *Broker, key string) *pendingRemovals {
	return &m.shards.term(store.ShardOf(key)).removals
}

// beginRemoval ends a session in memory. The caller holds sub, and has the store remove it next.
func beginRemoval(b *Broker, sub *subscriber) {
	if sub.ref() != 0 {
		b.mode.removals(b, sub.key).add(sub.key, sub.ref())
	}
	b.cluster.moves.delete(sub)
	deleteCursors(b, sub)
	b.endSession(sub)
}

// stageRemoval has the store remove a session after beginRemoval. The channel gets the result of
// the commit, and need not be read.
func (bt *batch) stageRemoval(key string, ref store.Ref) <-chan error {
	pending := bt.b.mode.removals(bt.b, key)
	done := make(chan error, 1)
	bt.stage().Remove(ref)
	bt.commit.then = func(err error) {
		if err == nil {
			pending.confirm(key, ref)
		}
		done <- err
	}
	return done
}
