package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/charge"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// subscriber stands for a session in the rest of the broker. The registry finds it by its key, and
// the index by the filters of its subscriptions. It exists as long as the session, whether the
// client is connected or not. If the client gets a new session, that is a new subscriber.
type subscriber struct {
	key    string               // store.Key
	stored atomic.Uint64        // see ref
	conn   atomic.Pointer[conn] // nil: the client is not connected

	// nil: the session belongs to a client, not to the program
	mailbox atomic.Pointer[mailbox]

	old  atomic.Bool // the client last used a version before 5.0
	held bool        // a goroutine holds the session, see registry; the registry's shard guards it
	// the session has ended; the holder sets it, and the registry's shard guards it
	dead   bool
	placed bool // the session counts for MaxSessions; only the holder of the session may use it
	// nil: the client is connected. Only the holder of the session changes it
	away    atomic.Pointer[away]
	filters filterset.Set // the filters of its subscriptions; any goroutine may use it
	// revoked holds the filters that the Authorizer has denied in a Recheck, without $share and the
	// group. nil: none. They are not stored, so a restart forgets them.
	revoked atomic.Pointer[filterset.Set]
	allowed atomic.Pointer[allowed] // nil: no limits; only the holder of the session changes it
	// meter is charged for the memory of the session. It is nil if nothing limits that.
	meter atomic.Pointer[charge.Meter]
}

// ref returns the number of the session in the store. Zero: the session is not stored, and ends
// with its connection. The holder sets it before the first subscription, but operators may look at
// the session earlier.
func (s *subscriber) ref() store.Ref { return store.Ref(s.stored.Load()) }

func (s *subscriber) setRef(ref store.Ref) { s.stored.Store(uint64(ref)) }

// away is the state of a session that exists only while its client is not connected. Only the
// holder of the session may use will, unsaved and recorded. The next fields do not change. Times
// are instants, see package clock.
type away struct {
	will     *will // the delayed will; nil: none
	unsaved  bool  // the store must get the deadlines again
	restored bool  // see Absence.Restored
	// the last connection may come with a ticket; any goroutine may clear it
	moving atomic.Bool
	// due in the store, in nanoseconds since 1970, if it is from another run or broker; otherwise 0
	recorded int64

	due      time.Time // when the session expires; zero: never
	since    time.Time // when the connection ended; zero: before the start of the broker
	cause    error     // why the connection ended; nil after DISCONNECT
	username string

	// what the session has counted; nil: nothing
	tally atomic.Pointer[session.Tally]
	// counted is what tally had when the client left, or nil. Its next connection writes to tally,
	// perhaps while an operator still looks at it.
	counted *counted
	timer
}

// registryShards is as many as a store has, so that the sessions of a shard are found together.
const registryShards = store.Shards

// registry finds a session by its store.Key. A goroutine that attaches a connection to a session,
// detaches it, or ends the session, must hold the session. Only one goroutine at a time can hold
// it. This is not a mutex, because the holder may wait for the store, or for an older connection to
// end.
type registry struct {
	shards [registryShards]registryShard
	// restoredAt is when sessions last came from the store: at the start, or with a shard.
	restoredAt atomic.Pointer[time.Time]
	// removals is for a broker without a cluster: see mode.removals.
	removals pendingRemovals
}

type registryShard struct {
	mu    sync.Mutex
	byKey map[string]*subscriber
	wait  map[string]*waiters // the goroutines that wait for a held session, by its key
}

// waiters are the goroutines that wait for one held session. Each is woken once, when its turn has
// come.
type waiters struct {
	brief []chan turn // from hold, which needs an existing session for a moment; they have priority
	// attach is from acquire, for the newest connection that needs the session. There is at most
	// one, because a newer connection replaces an older one that waits.
	attach chan turn
}

// turn is the message that wakes a waiter. sub is the session, which the waiter holds from now on.
// If sub is nil, the waiter does not get the session: for hold, the session has ended; for acquire,
// a newer connection has come.
type turn struct {
	sub   *subscriber
	fresh bool // the session is new
}

// errSuperseded refuses a connection if a newer one with the same client id came while it waited
// for its session. The client has not got CONNACK yet. So it cannot get the code SessionTakenOver,
// which exists only in DISCONNECT.
var errSuperseded = fmt.Errorf(
	"a newer connection with its client id came while it waited for the session: %w",
	mqtt.ServerBusy)

func (r *registry) init() {
	for i := range r.shards {
		r.shards[i].byKey = make(map[string]*subscriber)
		r.shards[i].wait = make(map[string]*waiters)
	}
}

func (r *registry) shard(key string) *registryShard {
	return &r.shards[store.ShardOf(key)]
}

// find returns the session with the key, or nil if there is none.
func (r *registry) find(key string) *subscriber {
	sh := r.shard(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sub := sh.byKey[key]; sub != nil && !sub.dead {
		return sub
	}
	return nil
}

// part returns the sessions of each nth shard, from the given one on. It does not read them,
// because that takes long: so some may have ended. It uses the memory of buffer, which may be nil.
func (r *registry) part(buffer []*subscriber, from, n int) []*subscriber {
	size := 0
	for i := from; i < len(r.shards); i += n {
		size += r.shards[i].len()
	}
	all := slices.Grow(buffer[:0], size)
	for i := from; i < len(r.shards); i += n {
		sh := &r.shards[i]
		sh.mu.Lock()
		for _, sub := range sh.byKey {
			all = append(all, sub)
		}
		sh.mu.Unlock()
	}
	return all
}

func (sh *registryShard) len() int {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return len(sh.byKey)
}

// acquire returns the session with the key, and holds it for the caller. If there is none, it makes
// a new one, and fresh is true. If another goroutine holds the session, acquire waits. It returns
// an error when ctx ends, or when a newer connection begins to wait for the same session.
// [MQTT-3.1.3-2]
func (r *registry) acquire(
	ctx context.Context, key string,
) (sub *subscriber, fresh bool, err error) {
	sh := r.shard(key)
	sh.mu.Lock()
	sub = sh.byKey[key]
	switch {
	case sub == nil:
		sub, fresh = &subscriber{key: key, held: true}, true
		sh.byKey[key] = sub
	case !sub.held:
		sub.held = true
	default:
		ch := sh.queue(key).supersede()
		sh.mu.Unlock()
		return sh.await(ctx, key, ch)
	}
	sh.mu.Unlock()
	return sub, fresh, nil
}

// queue returns the waiters for a session that is held. mu is held.
func (sh *registryShard) queue(key string) *waiters {
	w := sh.wait[key]
	if w == nil {
		w = new(waiters)
		sh.wait[key] = w
	}
	return w
}

// supersede replaces the connection that waits with a newer one. It wakes the older one without a
// session.
func (w *waiters) supersede() chan turn {
	if w.attach != nil {
		w.attach <- turn{}
	}
	w.attach = make(chan turn, 1)
	return w.attach
}

// await waits until the connection gets its turn. ch is from supersede.
func (sh *registryShard) await(
	ctx context.Context, key string, ch chan turn,
) (*subscriber, bool, error) {
	var got turn
	select {
	case got = <-ch:
	case <-ctx.Done():
		sh.mu.Lock()
		if w := sh.wait[key]; w != nil && w.attach == ch {
			w.attach = nil
			sh.mu.Unlock()
			return nil, false, ctx.Err()
		}
		sh.mu.Unlock()
		got = <-ch // the turn came at the same time as the end of ctx
	}
	if got.sub == nil {
		return nil, false, errSuperseded
	}
	return got.sub, got.fresh, nil
}

// hold holds an existing session for the caller. It waits if another goroutine holds it, and
// reports false if the session has ended.
func (r *registry) hold(sub *subscriber) bool {
	sh := r.shard(sub.key)
	sh.mu.Lock()
	if sub.dead || sh.byKey[sub.key] != sub {
		sh.mu.Unlock()
		return false
	}
	return sh.hold(sub)
}

// hold is called with mu, and unlocks it.
func (sh *registryShard) hold(sub *subscriber) bool {
	if !sub.held {
		sub.held = true
		sh.mu.Unlock()
		return true
	}
	w, ch := sh.queue(sub.key), make(chan turn, 1)
	w.brief = append(w.brief, ch)
	sh.mu.Unlock()
	return (<-ch).sub != nil
}

// holdKey is hold for whichever session has the key after the wait. It may return nil.
func (r *registry) holdKey(key string) *subscriber {
	for sh := r.shard(key); ; {
		sh.mu.Lock()
		sub := sh.byKey[key]
		if sub == nil {
			sh.mu.Unlock()
		}
		if sub == nil || sh.hold(sub) {
			return sub
		}
	}
}

// release ends what acquire or hold began. The next waiter then holds the session. If the session
// has ended, a connection that waits gets a new one.
func (r *registry) release(sub *subscriber) {
	sh := r.shard(sub.key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	w := sh.wait[sub.key]
	if sub.dead {
		delete(sh.byKey, sub.key)
		w.end()
	}
	switch {
	case w == nil:
		sub.held = false
		return
	case len(w.brief) > 0:
		w.brief[0] <- turn{sub: sub}
		w.brief = w.brief[1:]
	case w.attach != nil && sub.dead:
		sh.byKey[sub.key] = &subscriber{key: sub.key, held: true}
		w.attach <- turn{sh.byKey[sub.key], true}
		w.attach = nil
	case w.attach != nil:
		w.attach <- turn{sub: sub}
		w.attach = nil
	default: // the connection that waited has given up
		sub.held = false
	}
	if len(w.brief) == 0 && w.attach == nil {
		delete(sh.wait, sub.key)
	}
}

// end wakes the brief waiters because the session has ended. w may be nil.
func (w *waiters) end() {
	if w == nil {
		return
	}
	for _, ch := range w.brief {
		ch <- turn{}
	}
	w.brief = nil
}

// remove marks a session as ended. The caller holds it, and still does so afterwards. find and hold
// no longer return the session. Its client gets a new one after the caller has called release or
// renew.
func (r *registry) remove(sub *subscriber) {
	sh := r.shard(sub.key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sub.dead = true
}

// renew replaces a removed session with a new one, and returns that. The caller held the old
// session, and now holds the new one.
func (r *registry) renew(sub *subscriber) *subscriber {
	sh := r.shard(sub.key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.wait[sub.key].end()
	fresh := &subscriber{key: sub.key, held: true}
	sh.byKey[sub.key] = fresh
	return fresh
}

// counted are the numbers of a session.Tally that the lock of a connection guards.
type counted struct{ received, receivedBytes, sent, sentBytes uint64 }

func countedOf(t *session.Tally) *counted {
	return &counted{t.In.Messages, t.In.Bytes, t.Out.Messages, t.Out.Bytes}
}
