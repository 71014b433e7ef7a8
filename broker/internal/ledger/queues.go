package ledger

import (
	"context"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/store"
)

// A Session may have a queue in the store. It must be comparable.
type Session interface {
	Key() string
	// Ref is 0 if the session is not stored.
	Ref() store.Ref
	// Tenant is empty if the session has none.
	Tenant() string
}

// isCounted reports whether the Ledger counts for a session: only stored ones of tenants count.
func isCounted(s Session) bool { return s.Ref() != 0 && s.Tenant() != "" }

// queueSize is the size of the unsent messages of a tenant's stored session.
type queueSize struct {
	bytes  int64
	staged int64 // This part of bytes is not committed yet.
}

// Staged notes that a transaction is going to put a message into a stored queue.
func (l *Ledger) Staged(s Session, m *store.Message) { l.changeQueue(s, m, 1, 1) }

// Committed notes the end of that transaction, and whether the queue has taken the message.
func (l *Ledger) Committed(s Session, m *store.Message, isQueued bool) {
	if isQueued {
		l.changeQueue(s, m, 0, -1)
	} else {
		l.changeQueue(s, m, -1, -1)
	}
}

// Dequeued notes that a message of a stored queue has been sent or dropped.
func (l *Ledger) Dequeued(s Session, m *store.Message) { l.changeQueue(s, m, -1, 0) }

// changeQueue adds multiples of the size of a message to the fields of a queueSize.
func (l *Ledger) changeQueue(s Session, m *store.Message, bytes, staged int64) {
	// All topics of tenants begin with $, so the first byte rules out most messages cheaply.
	if m.Topic[0] != mount.TenantRoot[0] || s.Tenant() == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queues[s]
	// A queue that was empty gets a size now, which MeasureQueues must check against the store.
	if q == (queueSize{}) {
		put(&l.uncertain, s, true)
	}
	l.setQueue(s, queueSize{q.bytes + bytes*m.Size(), q.staged + staged*m.Size()})
}

// setQueue replaces the size of a queue. mu is held.
func (l *Ledger) setQueue(s Session, q queueSize) {
	q = queueSize{max(q.bytes, 0), max(q.staged, 0)}
	if growth := q.bytes - l.queues[s].bytes; growth != 0 {
		l.add(Account{Tenant: s.Tenant()}, 0, growth)
	}
	put(&l.queues, s, q)
}

// AddFilterBytes counts the filter of a subscription that begins or, if bytes is negative, ends.
func (l *Ledger) AddFilterBytes(s Session, bytes int) {
	if isCounted(s) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.add(Account{Tenant: s.Tenant()}, 0, int64(bytes))
	}
}

// MarkUncertain makes MeasureQueues look at the queue of a session.
func (l *Ledger) MarkUncertain(s Session) {
	if isCounted(s) {
		l.mu.Lock()
		defer l.mu.Unlock()
		put(&l.uncertain, s, true)
	}
}

// Forget notes that a session has left this broker.
func (l *Ledger) Forget(s Session) {
	if isCounted(s) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.setQueue(s, queueSize{})
		put(&l.uncertain, s, false)
	}
}

// Queues is the part of a store.Store that knows the true size of a queue.
type Queues interface {
	Waiting(store.Ref) (store.Waiting, error)
}

// MeasureQueues asks the store for the size of each queue that is marked as uncertain, and corrects
// the Ledger. It forgets the sessions for which exists reports that the broker no longer has them.
// It may wait for a disk.
//
// It takes all marks at the start. If ctx ends, the marks that it has not reached are lost, so ctx
// should end only when the broker stops.
func (l *Ledger) MeasureQueues(ctx context.Context, queues Queues, exists func(Session) bool) {
	l.measuring.Lock()
	defer l.measuring.Unlock()
	l.mu.Lock()
	uncertain := l.uncertain
	l.uncertain = nil
	l.mu.Unlock()
	for s := range uncertain {
		if ctx.Err() != nil {
			return
		}
		l.measure(queues, s)
		if !exists(s) {
			l.Forget(s)
		}
	}
}

// measure corrects the size of one queue by what the store reports. It marks the queue as uncertain
// again unless both have agreed while nothing changed.
func (l *Ledger) measure(queues Queues, s Session) {
	l.mu.Lock()
	before := l.queues[s]
	l.mu.Unlock()
	waiting, err := queues.Waiting(s.Ref())
	l.mu.Lock()
	defer l.mu.Unlock()
	after := l.queues[s]
	deviation := waiting.Bytes + before.staged - before.bytes
	// Commits may have overlapped with the measurement. What they can explain is not corrected,
	// and the measurement is repeated until it agrees.
	overlap := before.staged + max(after.bytes-before.bytes, before.bytes-after.bytes)
	if err == nil {
		explained := min(max(deviation, -overlap), overlap)
		l.setQueue(s, queueSize{after.bytes + deviation - explained, after.staged})
	}
	if err != nil || deviation != 0 || after != before || after.staged != 0 {
		put(&l.uncertain, s, true)
	}
}
