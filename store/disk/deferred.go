package disk

import (
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
)

// maxDeferred is how many transactions may wait for the next one.
func maxDeferred() int { return sizes.Choose("deferred transactions", 64, 1) }

// deferTx queues a transaction with store.Tx.Deferrable without waking the committer, which applies
// it together with the next work. It reports false if the transaction cannot wait.
func (s *Store) deferTx(tx *store.Tx) bool {
	if !tx.Deferrable || tx.Wait {
		return false
	}
	for i := range tx.Commands {
		c := &tx.Commands[i]
		if c.Op != store.SetSent && c.Op != store.Settle {
			return false
		}
		w := s.windows.find(c.Ref)
		if w == nil || !w.mayDefer(c.Ordinal) {
			return false
		}
	}
	return s.work.Defer(work{tx: tx}, maxDeferred())
}

// mayDefer reports whether the disk may learn later that a delivery was sent or settled. That is so
// if the delivery may be sent twice. The window then notes at once that it was sent, for Waiting.
func (w *window) mayDefer(ordinal uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.find(ordinal)
	if e == nil || e.qos == 0 {
		return false
	}
	w.markSent(progress{ordinal: e.ordinal, total: e.total, id: e.id})
	w.deferred = true
	return true
}

// takeDeferred reports whether mayDefer has returned true since the last call.
func (w *window) takeDeferred() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	deferred := w.deferred
	w.deferred = false
	return deferred
}

// applyDeferredOf returns when the deferred transactions of a session are applied.
func (s *Store) applyDeferredOf(ref store.Ref) error {
	w := s.windows.find(ref)
	if w == nil || !w.takeDeferred() {
		return nil
	}
	return s.applyDeferred()
}

// applyDeferred returns when all earlier transactions are applied, also the deferred ones.
func (s *Store) applyDeferred() error {
	done := make(chan error, 1)
	if !s.work.Put(work{done: done, apply: func(*group) error { return nil }}) {
		return store.ErrClosed
	}
	return <-done
}

// syncDeferred has the committer apply and sync the deferred transactions. It does not wait.
func (s *Store) syncDeferred() {
	if !s.work.HasDeferred() {
		return
	}
	s.work.Put(work{apply: func(g *group) error {
		g.sync = true
		return nil
	}})
}
