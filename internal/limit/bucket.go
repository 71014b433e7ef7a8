package limit

import (
	"sync"
	"time"
)

// bucket is what one client, user, address or tenant has used of a limit. For a rate it is a token
// bucket that can go into debt: a request that waits has taken its tokens already, so clients are
// served in the order of their requests.
type bucket struct {
	// key is a hash of the limit and of whose usage it counts. It identifies the bucket, and is the
	// same on all nodes.
	key uint64
	// pool is the set of unused buckets that this one joins while no session uses it. It can be
	// evicted only by buckets of that set.
	pool idlePool
	// capacity is the burst size of a rate in tokens, or the highest allowed count.
	capacity float64
	// rate is the number of tokens per second for the whole cluster. It is zero if the bucket
	// counts connections or sessions.
	rate float64
	// shared is true if clients on other nodes may use the bucket of the same key.
	shared bool
	// refCount is the number of sessions that use the bucket. Limiter.mu guards it.
	refCount int

	// mu guards the fields below.
	mu sync.Mutex
	// count is the number of connections or sessions on this node. A rate does not use it.
	count int64
	// tokens is the number of tokens in the bucket. It is negative while the bucket is in debt.
	tokens float64
	// totalAdded is the sum of all tokens that were ever added. A request that waits notes the sum
	// at which its debt is paid, and may go on when totalAdded reaches it.
	totalAdded float64
	// lastRefill is the time up to which tokens have been added.
	lastRefill time.Time
	// nodeShare is the fraction of rate, from 0 to 1, that this node may use.
	nodeShare float64
	// willDebt is the number of tokens that will messages have taken, and that have not been
	// refilled yet.
	willDebt float64
	// addedInPeriod is the number of tokens added since this node last measured its usage, which it
	// reports to the other nodes.
	addedInPeriod float64
	// wasFullInPeriod is true if the bucket has been full since this node last measured its usage,
	// which it reports to the other nodes.
	wasFullInPeriod bool
}

// refill adds the tokens that have accrued up to now. The caller holds mu.
func (b *bucket) refill(now time.Time) {
	elapsed := now.Sub(b.lastRefill)
	if elapsed <= 0 {
		return
	}
	n := elapsed.Seconds() * b.rate * b.nodeShare
	b.willDebt = max(b.willDebt-n, 0)
	if space := b.capacity - b.tokens; n >= space {
		n = space
		b.wasFullInPeriod = true
	}
	b.lastRefill = now
	b.tokens += n
	b.totalAdded += n
	b.addedInPeriod += n
}

// take takes n tokens, and reports whether the bucket had enough. A full bucket is enough for any
// n. If tokens are missing, take takes them only with onCredit, and the caller then waits for turn:
// see waitTime.
func (b *bucket) take(n float64, now time.Time, onCredit bool) (turn float64, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	// All messages of a batch have the same time, and != is cheaper than Equal.
	if now != b.lastRefill {
		b.refill(now)
	}
	missing := min(n, b.capacity) - b.tokens
	ok = missing <= 0
	if ok || onCredit {
		b.tokens -= n
	}
	return b.totalAdded + missing, ok
}

// takeWill takes n tokens, on credit if necessary.
func (b *bucket) takeWill(n float64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now)
	b.tokens -= n
	b.willDebt += n
}

// overdrawnByWills reports whether wills alone have taken more than a burst.
func (b *bucket) overdrawnByWills(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now)
	return b.willDebt > b.capacity
}

// waitTime returns how long a request must still wait for its turn, but at most an hour.
func (b *bucket) waitTime(turn float64, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now)
	// The debt may be paid early, if other requests have returned their tokens.
	if b.tokens >= 0 {
		return 0
	}
	seconds := max(turn-b.totalAdded, 0) / (b.rate * b.nodeShare)
	return time.Duration(min(seconds, 3600) * float64(time.Second))
}

// refund undoes take.
func (b *bucket) refund(n float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tokens = min(b.tokens+n, b.capacity)
}

// addCount adds n to the count and returns true, unless the count would then exceed limit.
func (b *bucket) addCount(n int64, limit float64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if float64(b.count+n) > limit {
		return false
	}
	b.count += n
	return true
}

// isFull reports whether the bucket has all its tokens, and so does not differ from a new one.
func (b *bucket) isFull(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now)
	return b.tokens >= b.capacity
}

// endPeriod returns the fraction of the limit that this node has used or wanted in the period that
// ends now, and sets the node's share for the next one. others has the fractions of the other
// nodes.
func (b *bucket) endPeriod(now time.Time, period time.Duration, others []float64) float64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rate == 0 {
		return float64(b.count) / b.capacity
	}
	b.refill(now)
	wanted := 1.0
	if b.wasFullInPeriod {
		wanted = min(b.addedInPeriod/(b.rate*period.Seconds()), 1)
	}
	b.addedInPeriod = 0
	b.wasFullInPeriod = false
	b.nodeShare = fairShare(others)
	return wanted
}

// fairShare returns the max-min fair share of a node that wants all of a rate. others are the parts
// that other nodes want, in ascending order.
func fairShare(others []float64) float64 {
	left := 1.0
	for i, wanted := range others {
		left -= min(wanted, left/float64(len(others)-i+1))
	}
	return left
}
