package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/store"
)

// shardsHere are the shards that this broker owns.
type shardsHere struct {
	mu      sync.Mutex
	set     store.ShardSet
	version uint64 // grows with each change
	terms   map[byte]*term
	more    chan struct{} // closed when the broker gains a shard; nil: nobody waits
}

// term is the time for which this broker owns a shard. Its context ends with errMoved.
type term struct {
	ctx context.Context
	end context.CancelCauseFunc
	// fence is read-locked while the store takes a transaction of the term. The end of the term
	// locks it for ever.
	fence sync.RWMutex

	removals pendingRemovals
	// leavesBy is when a move of the shard should have ended the term. It is nil if none has begun.
	leavesBy atomic.Pointer[time.Time]
	// logins counts the clients that are getting their sessions, and cannot follow a move yet.
	logins atomic.Int32
}

// commit gives the store a transaction that rests on what the broker knew during the term. After
// the term it fails, even if the broker owns the shard again: other owners may have changed the
// session in between (ADR 115). A nil term never ends.
//
// The store opens a shard again only after loseShard has returned. So a transaction that passes the
// fence takes effect before any transaction of a later owner, or never.
func (t *term) commit(s store.Store, tx *store.Tx) {
	if t == nil {
		s.Commit(tx)
		return
	}
	if !t.fence.TryRLock() {
		tx.Done(store.ErrNotOwner)
		return
	}
	defer t.fence.RUnlock()
	s.Commit(tx)
}

// maxLossDelay is how long afterEnd waits for the store to report the loss of a shard.
const maxLossDelay = 10 * time.Second

// afterEnd calls fn when a term has ended that the store has given up. It does not wait. If t is
// nil, it calls fn at once.
func (t *term) afterEnd(fn func()) {
	if t == nil || t.ctx == nil {
		fn()
		return
	}
	ctx, cancel := context.WithTimeout(t.ctx, maxLossDelay)
	context.AfterFunc(ctx, func() {
		cancel()
		fn()
	})
}

func (m *member) termOf(sub *subscriber) *term {
	if sub.ref() == 0 {
		return nil
	}
	return m.shards.term(sub.ref().Shard())
}

// term returns the current term of a shard, or an ended one if the broker does not own the shard.
func (h *shardsHere) term(shard byte) *term {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.terms[shard]
	if t == nil {
		t = new(term)
		t.fence.Lock()
	}
	return t
}

// Shards returns the shards whose stored sessions this broker of a cluster has, and a number that
// grows with each change of them. Without a cluster it is 0.
func (b *Broker) Shards() (owned store.ShardSet, version uint64) { return b.cluster.shards.get() }

func (h *shardsHere) get() (store.ShardSet, uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.set, h.version
}

func (h *shardsHere) has(shard byte) bool {
	set, _ := h.get()
	return set.Has(shard)
}

func (h *shardsHere) hasEverGained() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.terms != nil
}

// join tells a broker without shards from one without a cluster: see Broker.Shards.
func (h *shardsHere) join() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.version++
}

func (h *shardsHere) gain(shard byte) {
	t := new(term)
	t.ctx, t.end = context.WithCancelCause(context.Background())
	h.mu.Lock()
	defer h.mu.Unlock()
	h.set.Add(shard)
	h.version++
	if h.terms == nil {
		h.terms = make(map[byte]*term)
	}
	h.terms[shard] = t
	if h.more != nil {
		close(h.more)
		h.more = nil
	}
}

func (h *shardsHere) lose(shard byte) {
	h.mu.Lock()
	h.set.Remove(shard)
	h.version++
	t, ok := h.terms[shard]
	delete(h.terms, shard)
	h.mu.Unlock()
	if ok {
		t.fence.Lock()
		t.end(errMoved)
	}
}

// await waits until the broker owns a shard. It returns the context of that term, or nil if ctx
// ends before.
func (h *shardsHere) await(ctx context.Context, shard byte) context.Context {
	for {
		h.mu.Lock()
		t, ok := h.terms[shard]
		if !ok && h.more == nil {
			h.more = make(chan struct{})
		}
		more := h.more
		h.mu.Unlock()
		if ok {
			return t.ctx
		}
		select {
		case <-more:
		case <-ctx.Done():
			return nil
		}
	}
}

// RunOnOne calls run on one broker of a cluster at a time: on the one that has the stored session
// of a client id. There, and only there, run can open the stored mailbox with this ID. If another
// broker gets the session, the context of run ends, and RunOnOne there calls run. So each broker of
// the cluster must call RunOnOne.
//
//	b.RunOnOne(ctx, "$flow/totals", func(ctx context.Context) {
//		c, err := b.Consume(ctx, broker.MailboxOptions{ID: "$flow/totals", Stored: true, ...})
//		...
//	})
//
// A broker may notice late that another one has the session. What a [Consumer] commits then has no
// effect.
//
// RunOnOne returns when ctx ends and run has returned. If run returns earlier, it is called again
// only after another broker had the session. A broker without a cluster calls run once, with ctx.
func (b *Broker) RunOnOne(ctx context.Context, id string, run func(ctx context.Context)) {
	b.mode.runOnOne(ctx, id, run)
}

func (m *member) runOnOne(ctx context.Context, id string, run func(context.Context)) {
	for ctx.Err() == nil {
		t := m.shards.await(ctx, store.ShardOf(id))
		if t == nil {
			return
		}
		here, leave := context.WithCancelCause(t)
		stop := context.AfterFunc(ctx, func() { leave(context.Cause(ctx)) })
		if here.Err() == nil {
			run(here)
		}
		<-here.Done()
		stop()
		leave(nil)
	}
}
