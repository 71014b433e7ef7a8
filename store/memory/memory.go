// Package memory is the store that keeps everything in memory. It keeps nothing after
// the process has ended. It has the sessions and the queues of clients, and the tables of
// values. It does not keep the subscriptions of clients and the retained messages, because the
// broker reads these from a store only at the start.
//
// The store starts no goroutine. Commit applies the commands, wakes the owners and calls Done
// before it returns.
package memory

import (
	"context"
	"hash/maphash"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/store"
)

const shards = 64

// Store implements store.Store.
type Store struct {
	wake   func([]any)
	orphan func(store.Ref, []store.Delivery, func())
	seed   maphash.Seed
	closed atomic.Bool
	shards [shards]shard
	pool   queueroom.Pool
}

var _ store.Store = (*Store)(nil)

// A shard holds the sessions and values whose keys hash to it. A Ref holds its shard's number in
// the low bits.
type shard struct {
	mu    sync.Mutex
	last  uint64
	byRef map[store.Ref]*session
	byKey map[string]*session
	pool  *queueroom.Pool
	// by table and key; the data is immutable, and a table without keys is not here
	values map[string]map[string][]byte
}

// New returns an empty store.
func New() *Store {
	s := &Store{seed: maphash.MakeSeed(), wake: func([]any) {}}
	for i := range s.shards {
		s.shards[i].pool = &s.pool
		s.shards[i].byRef = make(map[store.Ref]*session)
		s.shards[i].byKey = make(map[string]*session)
		s.shards[i].values = make(map[string]map[string][]byte)
	}
	return s
}

// Start implements store.Store; there is nothing to recover.
func (s *Store) Start(wake func([]any), r store.Recovery) error {
	s.wake, s.orphan = wake, r.Orphaned
	return nil
}

// orphaned gives the deliveries of an ended session to Recovery.Orphaned, if a shared subscription
// had some. No other goroutine has the session any more.
func (s *Store) orphaned(old *session) {
	if old != nil && old.grouped && s.orphan != nil {
		s.orphan(old.ref, old.all(), func() {})
	}
}

// Full implements store.Store. It is always false, because the limit for memory is checked
// elsewhere.
func (s *Store) Full() bool { return false }

// LongQueues returns about how many bytes the queues with over 1,000 messages take.
func (s *Store) LongQueues() int64 { return s.pool.Weight() }

// Close implements store.Store.
func (s *Store) Close() error {
	s.closed.Store(true)
	return nil
}

// Attach implements store.Store.
func (s *Store) Attach(ctx context.Context, a store.Attach, done func(store.Attached, error)) {
	if ctx.Err() != nil {
		done(store.Attached{}, context.Cause(ctx))
		return
	}
	if s.closed.Load() {
		done(store.Attached{}, store.ErrClosed)
		return
	}
	key := store.Key(a.ClientID, a.MountPoint)
	n := s.shardOf(key)
	at, ended := s.shards[n].attach(n, key, a)
	s.orphaned(ended)
	done(at, nil)
}

func (s *Store) shardOf(key string) uint64 { return maphash.String(s.seed, key) % shards }

// attach also returns the session that it has ended, or nil.
func (sh *shard) attach(n uint64, key string, a store.Attach) (at store.Attached, ended *session) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	old := sh.byKey[key]
	if old != nil && (a.Clean || old.expired(a.Now)) {
		sh.remove(old)
		old, ended = nil, old
	}
	if old != nil {
		old.owner, old.expires, old.wakeable = a.Owner, time.Time{}, true
		old.useMeter(metering.MeterOf(a.Owner))
		return store.Attached{
			Ref: old.ref, Present: true, Received: maps.Clone(old.received), Newest: old.last,
			Sent: old.sent,
		}, nil
	}
	if !a.Keep {
		return store.Attached{}, ended
	}
	sh.last++
	sess := &session{
		key: key, ref: store.Ref(sh.last*shards + n), owner: a.Owner, wakeable: true, pool: sh.pool,
	}
	sess.useMeter(metering.MeterOf(a.Owner))
	sh.byKey[key], sh.byRef[sess.ref] = sess, sess
	return store.Attached{Ref: sess.ref}, ended
}

func (sh *shard) remove(sess *session) {
	sess.useMeter(nil)
	sess.setWaiting(store.Waiting{})
	delete(sh.byRef, sess.ref)
	if sh.byKey[sess.key] == sess {
		delete(sh.byKey, sess.key)
	}
}

// Commit implements store.Store.
func (s *Store) Commit(tx *store.Tx) {
	if s.closed.Load() {
		tx.Done(store.ErrClosed)
		return
	}
	for i := range tx.Commands {
		c := &tx.Commands[i]
		if c.Ref == 0 {
			if c.Value != nil {
				s.shards[s.shardOf(c.Value.Key)].put(c.Value, c.Op == store.Delete)
			}
			continue // Retain: the broker has the retained messages in its own tree
		}
		sh := &s.shards[c.Ref%shards]
		sh.mu.Lock()
		sess := sh.byRef[c.Ref]
		switch {
		case sess == nil:
			c.Void = c.Op == store.Enqueue
		case c.Op == store.Remove:
			sh.remove(sess)
		case sess.apply(c):
			tx.Owners = append(tx.Owners, sess.owner)
		}
		sh.mu.Unlock()
		if c.Op == store.Remove {
			s.orphaned(sess)
		}
	}
	if len(tx.Owners) > 0 {
		s.wake(tx.Owners)
	}
	tx.Done(nil)
}

// Waiting implements store.Store.
func (s *Store) Waiting(ref store.Ref) (store.Waiting, error) {
	sh := &s.shards[ref%shards]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sess := sh.byRef[ref]; sess != nil {
		return sess.waiting, nil
	}
	return store.Waiting{}, nil
}

// Peek implements store.Store.
func (s *Store) Peek(
	ref store.Ref, after uint64, dst []store.Delivery,
) ([]store.Delivery, error) {
	sh := &s.shards[ref%shards]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sess := sh.byRef[ref]; sess != nil {
		wakeable := sess.wakeable
		dst = sess.next(after, dst)
		sess.wakeable = wakeable
	}
	return dst, nil
}

// Next implements store.Store.
func (s *Store) Next(ref store.Ref, after uint64, dst []store.Delivery) []store.Delivery {
	sh := &s.shards[ref%shards]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sess := sh.byRef[ref]; sess != nil {
		return sess.next(after, dst)
	}
	return dst
}
