// Package sessiontable finds the sessions of a broker by their keys and by their deadlines.
//
// A goroutine that attaches a connection to a session, detaches it, or ends the session, must hold
// the session. Only one goroutine at a time can hold it. This is not a mutex, because the holder
// may wait for the store, or for an older connection to end.
package sessiontable

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A Session is what a Table has for each key.
type Session interface {
	comparable
	// Key returns the store.Key, which never changes.
	Key() string
	// State returns the memory in which the Table keeps its marks.
	State() *State
}

// State has the marks of a session. The lock of its shard guards them.
type State struct{ isHeld, hasEnded bool }

// HasEnded reports whether Table.Remove was called. Only the holder of the session may ask.
func (s *State) HasEnded() bool { return s.hasEnded }

// A Table finds a session by its key. It has the shards of a store, so that the sessions of one are
// found together.
type Table[S Session] struct {
	newSession func(key string) S
	shards     [store.Shards]shard[S]
}

type shard[S Session] struct {
	mu      sync.Mutex
	byKey   map[string]S
	waiting map[string]*waiters[S] // These goroutines wait for a held session, by its key.
}

// waiters are the goroutines that wait for one held session. Each is woken once.
type waiters[S Session] struct {
	// brief are from Hold, which needs an existing session for a moment. They have priority.
	brief []chan grant[S]
	// connection is from Acquire. There is at most one, because a newer connection replaces an
	// older one that waits.
	connection chan grant[S]
}

// A grant wakes a waiter, which holds the session from then on. Without a session it tells Hold
// that the session has ended, and Acquire that a newer connection has come.
type grant[S Session] struct {
	session          S
	isGranted, isNew bool
}

// ErrSuperseded refuses a connection if a newer one with the same client id came while it waited
// for its session. The client has not got CONNACK yet. So it cannot get the code SessionTakenOver,
// which exists only in DISCONNECT.
var ErrSuperseded = fmt.Errorf(
	"a newer connection with its client id came while it waited for the session: %w",
	mqtt.ServerBusy)

// Init must be the first call. newSession makes the session for a key that has none.
func (t *Table[S]) Init(newSession func(key string) S) {
	t.newSession = newSession
	for i := range t.shards {
		t.shards[i].byKey = make(map[string]S)
		t.shards[i].waiting = make(map[string]*waiters[S])
	}
}

func (t *Table[S]) shardOf(key string) *shard[S] { return &t.shards[store.ShardOf(key)] }

// add makes a session that is held, in place of any other with its key. The lock of sh is held.
func (t *Table[S]) add(sh *shard[S], key string) S {
	s := t.newSession(key)
	s.State().isHeld = true
	sh.byKey[key] = s
	return s
}

// Find returns the session with a key, or the zero value if there is none.
func (t *Table[S]) Find(key string) (found S) {
	sh := t.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s, ok := sh.byKey[key]; ok && !s.State().hasEnded {
		return s
	}
	return found
}

// Part returns the sessions of each nth shard, from the given one on. It does not read them,
// because that takes long, so some may have ended. It uses the memory of buffer, which may be nil.
func (t *Table[S]) Part(buffer []S, from, n int) []S {
	size := 0
	for i := from; i < len(t.shards); i += n {
		size += t.shards[i].len()
	}
	all := slices.Grow(buffer[:0], size)
	for i := from; i < len(t.shards); i += n {
		sh := &t.shards[i]
		sh.mu.Lock()
		for _, s := range sh.byKey {
			all = append(all, s)
		}
		sh.mu.Unlock()
	}
	return all
}

func (sh *shard[S]) len() int {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return len(sh.byKey)
}

// Acquire returns the session with a key, and holds it for the caller. If there is none, it makes a
// new one. If another goroutine holds the session, Acquire waits. It returns an error when ctx
// ends, or when a newer connection begins to wait for the same session. [MQTT-3.1.3-2]
func (t *Table[S]) Acquire(ctx context.Context, key string) (s S, isNew bool, err error) {
	sh := t.shardOf(key)
	sh.mu.Lock()
	s, exists := sh.byKey[key]
	switch {
	case !exists:
		s = t.add(sh, key)
	case !s.State().isHeld:
		s.State().isHeld = true
	default:
		granted := sh.waitersOf(key).supersede()
		sh.mu.Unlock()
		g, err := sh.await(ctx, key, granted)
		return g.session, g.isNew, err
	}
	sh.mu.Unlock()
	return s, !exists, nil
}

// waitersOf returns the waiters for a session that is held. mu is held.
func (sh *shard[S]) waitersOf(key string) *waiters[S] {
	w := sh.waiting[key]
	if w == nil {
		w = new(waiters[S])
		sh.waiting[key] = w
	}
	return w
}

// supersede replaces the connection that waits with a newer one. It wakes the older one without a
// session.
func (w *waiters[S]) supersede() chan grant[S] {
	if w.connection != nil {
		w.connection <- grant[S]{}
	}
	w.connection = make(chan grant[S], 1)
	return w.connection
}

// await waits until a connection gets its session. granted is the result of supersede.
func (sh *shard[S]) await(
	ctx context.Context, key string, granted chan grant[S],
) (g grant[S], err error) {
	select {
	case g = <-granted:
	case <-ctx.Done():
		sh.mu.Lock()
		if w := sh.waiting[key]; w != nil && w.connection == granted {
			w.connection = nil
			sh.mu.Unlock()
			return g, ctx.Err()
		}
		sh.mu.Unlock()
		g = <-granted // The grant came at the same time as the end of ctx.
	}
	if !g.isGranted {
		return g, ErrSuperseded
	}
	return g, nil
}

// Hold holds an existing session for the caller. It waits if another goroutine holds it, and
// reports false if the session has ended.
func (t *Table[S]) Hold(s S) bool {
	sh := t.shardOf(s.Key())
	sh.mu.Lock()
	if s.State().hasEnded || sh.byKey[s.Key()] != s {
		sh.mu.Unlock()
		return false
	}
	return sh.holdAndUnlock(s)
}

// holdAndUnlock is the rest of Hold. It is called with mu.
func (sh *shard[S]) holdAndUnlock(s S) bool {
	if state := s.State(); !state.isHeld {
		state.isHeld = true
		sh.mu.Unlock()
		return true
	}
	w, granted := sh.waitersOf(s.Key()), make(chan grant[S], 1)
	w.brief = append(w.brief, granted)
	sh.mu.Unlock()
	return (<-granted).isGranted
}

// HoldKey is Hold for whichever session has a key after the wait. It returns the zero value if
// there is none.
func (t *Table[S]) HoldKey(key string) S {
	sh := t.shardOf(key)
	for {
		sh.mu.Lock()
		s, exists := sh.byKey[key]
		if !exists {
			sh.mu.Unlock()
			return s
		}
		if sh.holdAndUnlock(s) {
			return s
		}
	}
}

// Release ends what Acquire or Hold began. The next waiter then holds the session. If the session
// has ended, a connection that waits gets a new one.
func (t *Table[S]) Release(s S) {
	key, state := s.Key(), s.State()
	sh := t.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	w := sh.waiting[key]
	if state.hasEnded {
		delete(sh.byKey, key)
		w.dismissBrief()
	}
	switch {
	case w == nil:
		state.isHeld = false
		return
	case len(w.brief) > 0:
		w.brief[0] <- grant[S]{session: s, isGranted: true}
		w.brief = w.brief[1:]
	case w.connection != nil && state.hasEnded:
		w.connection <- grant[S]{session: t.add(sh, key), isGranted: true, isNew: true}
		w.connection = nil
	case w.connection != nil:
		w.connection <- grant[S]{session: s, isGranted: true}
		w.connection = nil
	default: // The connection that waited has given up.
		state.isHeld = false
	}
	if len(w.brief) == 0 && w.connection == nil {
		delete(sh.waiting, key)
	}
}

// dismissBrief wakes the callers of Hold because the session has ended. w may be nil.
func (w *waiters[S]) dismissBrief() {
	if w == nil {
		return
	}
	for _, granted := range w.brief {
		granted <- grant[S]{}
	}
	w.brief = nil
}

// Remove marks a session as ended. The caller holds it, and still does so afterwards. Find and Hold
// no longer return the session. Its client gets a new one after the caller has called Release or
// Renew.
func (t *Table[S]) Remove(s S) {
	sh := t.shardOf(s.Key())
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s.State().hasEnded = true
}

// Renew replaces a removed session with a new one, and returns that. The caller held the old
// session, and now holds the new one.
func (t *Table[S]) Renew(s S) S {
	sh := t.shardOf(s.Key())
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.waiting[s.Key()].dismissBrief()
	return t.add(sh, s.Key())
}
