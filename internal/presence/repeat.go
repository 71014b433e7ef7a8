package presence

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// Only the owner of a stored session gives it states, so they arrive in one node's order. While
// its shard changes owners, the session may miss some. So the next owner repeats the current state
// of each client that has come or gone lately. It may have started after that, so the nodes tell
// each other which clients these are (update.Recent).

const (
	// recentPeriod is how long a change counts as recent, at least.
	recentPeriod = time.Minute
	// maxRecent is how many clients one generation of recentChanges has.
	maxRecent = 100_000
	// repeatInterval is how often a node looks for states to repeat.
	repeatInterval = 100 * time.Millisecond
	// repeatBatchSize is the number of states after which a node waits for subscribers with long
	// queues.
	repeatBatchSize = 32
	// maxRepeatWait is how long one round of repetitions waits for subscribers in total.
	maxRepeatWait = 10 * time.Second
)

// recentChanges is the set of clients that have connected or disconnected lately. It has two
// generations, and forgets the older one when a new one begins. Its methods take no lock but its
// own.
type recentChanges struct {
	// disabled is true if the broker is not in a cluster. Nothing is recorded then.
	disabled atomic.Bool

	// mu guards the fields below.
	mu sync.Mutex
	// current has the clients that have changed since rotatedAt, by client id and tenant prefix
	// (change.ID).
	current map[string]struct{}
	// previous has the clients of the generation before current.
	previous map[string]struct{}
	// rotatedAt is when the current generation began.
	rotatedAt time.Time
}

// add notes a change of a client, and reports whether it had no recent one.
func (r *recentChanges) add(id string) (isNew bool) {
	if r.disabled.Load() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rotateIfDue()
	_, inNewer := r.current[id]
	_, inOlder := r.previous[id]
	r.current[id] = struct{}{}
	return !inNewer && !inOlder
}

// list returns the clients of both generations, each once.
func (r *recentChanges) list() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rotateIfDue()
	all := slices.Collect(maps.Keys(r.current))
	for id := range r.previous {
		if _, listed := r.current[id]; !listed {
			all = append(all, id)
		}
	}
	return all
}

// rotateIfDue begins a new generation when the current one is old or full. The caller holds mu.
func (r *recentChanges) rotateIfDue() {
	age := time.Since(r.rotatedAt)
	if age < recentPeriod && len(r.current) < maxRecent {
		return
	}
	r.previous = r.current
	r.current = make(map[string]struct{})
	r.rotatedAt = time.Now()
	if age >= 2*recentPeriod {
		r.previous = nil
	}
}

// repeater tells persistent sessions again which clients have lately connected or disconnected. It
// does so in periodic rounds, after this node has become the owner of their shard, because they may
// have missed messages during the move.
type repeater struct {
	// states knows whether each client is connected, and publishes that.
	states *statePublisher

	// mu guards the fields below.
	mu sync.Mutex
	// gainedAt is when this node last became the owner of each shard. It is zero for a shard that
	// it never owned.
	gainedAt [store.Shards]time.Time
	// gained has the shards that this node has become the owner of since the last round.
	gained store.ShardSet
	// newlyRecent has the clients that other nodes have reported as recently changed since the last
	// round, and that this node did not know as such.
	newlyRecent []string
}

// addRecent records the clients that another node reports as recently changed.
func (r *repeater) addRecent(ids []string) {
	for _, id := range ids {
		if r.states.roster.recent.add(id) {
			r.mu.Lock()
			r.newlyRecent = append(r.newlyRecent, id)
			r.mu.Unlock()
		}
	}
}

// onShardGained records that this node has become the owner of a shard.
func (r *repeater) onShardGained(shard byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gained.Add(shard)
	r.gainedAt[shard] = time.Now()
}

// run repeats states until ctx ends. It waits for isSynced, because until then a client of another
// node would look disconnected.
func (r *repeater) run(ctx context.Context, isSynced func() bool) {
	var watching sync.WaitGroup
	defer watching.Wait()
	for shard := range store.AllShards.All {
		watching.Go(func() {
			r.states.broker.RunOnOne(ctx, store.KeyIn(shard, ""),
				func(context.Context) { r.onShardGained(shard) })
		})
	}
	lastRound := time.Now()
	for clock.Sleep(ctx, repeatInterval) {
		if !isSynced() {
			continue
		}
		gained, settling, learned := r.takeWork(lastRound.Add(-recentPeriod))
		lastRound = time.Now()
		if !gained.Empty() {
			r.repeat(ctx, r.states.roster.recent.list(), gained)
		}
		if !settling.Empty() {
			r.repeat(ctx, learned, settling)
		}
	}
}

// takeWork returns the work of a round. The shards in gained need all recent states. The shards in
// settling were gained in an earlier round, but after since, and need only the states of the
// clients in learned.
func (r *repeater) takeWork(since time.Time) (gained, settling store.ShardSet, learned []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	gained = r.gained
	learned = r.newlyRecent
	r.gained = store.ShardSet{}
	r.newlyRecent = nil
	for shard := range store.AllShards.All {
		if r.gainedAt[shard].After(since) && !gained.Has(shard) {
			settling.Add(shard)
		}
	}
	return gained, settling, learned
}

// repeat gives the states of some clients to the stored sessions of some shards, as fast as their
// queues take them.
func (r *repeater) repeat(ctx context.Context, ids []string, shards store.ShardSet) {
	var waited time.Duration
	for batch := range slices.Chunk(ids, repeatBatchSize) {
		var last *broker.Arrival
		for _, id := range batch {
			last = r.states.repeat(id, shards)
		}
		for waited < maxRepeatWait && r.states.broker.Crowded(last) &&
			clock.Sleep(ctx, repeatInterval) {
			waited += repeatInterval
		}
		if ctx.Err() != nil {
			return
		}
	}
}
