package limit

import (
	"sync"
	"time"
)

// bucket is what one client, user, address or tenant has used of a limit. For a rate it is a token
// bucket that can be in debt: who waits has paid already, so clients take turns.
type bucket struct {
	key       uint64
	pool      pool
	max, rate float64
	shared    bool // other nodes may have it, too
	users     int  // Limiter.mu guards it

	mu     sync.Mutex
	count  int64 // of connections or sessions
	level  float64
	filled float64   // all tokens that were added
	at     time.Time // of level
	share  float64   // this node's part of rate
	wills  float64   // tokens that wills have taken, and that the rate has not made up for yet
	// Since the last call of use: the tokens added, and whether the bucket was full.
	added   float64
	wasFull bool
}

// fill adds the tokens up to now. mu is held.
func (b *bucket) fill(now time.Time) {
	d := now.Sub(b.at)
	if d <= 0 {
		return
	}
	n := d.Seconds() * b.rate * b.share
	b.wills = max(b.wills-n, 0)
	if room := b.max - b.level; n >= room {
		n, b.wasFull = room, true
	}
	b.at, b.level, b.filled, b.added = now, b.level+n, b.filled+n, b.added+n
}

// take takes n tokens, or a full bucket and a debt if it holds fewer. If it lacks some, it takes
// them only onCredit, and returns the turn to wait for.
func (b *bucket) take(n float64, now time.Time, onCredit bool) (turn float64, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now != b.at { // a batch has one time, and != is cheaper than Equal
		b.fill(now)
	}
	lack := min(n, b.max) - b.level
	if ok = lack <= 0; ok || onCredit {
		b.level -= n
	}
	return b.filled + lack, ok
}

// takeWill takes n tokens, on credit if necessary.
func (b *bucket) takeWill(n float64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fill(now)
	b.level -= n
	b.wills += n
}

// owesWills reports whether wills alone have taken more than a burst.
func (b *bucket) owesWills(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fill(now)
	return b.wills > b.max
}

// until returns how long it takes until a turn has come, or 0.
func (b *bucket) until(turn float64, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fill(now); b.level >= 0 { // others may have given their turns up
		return 0
	}
	return time.Duration(min(max(turn-b.filled, 0)/(b.rate*b.share), 3600) * float64(time.Second))
}

// refund undoes take.
func (b *bucket) refund(n float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.level = min(b.level+n, b.max)
}

// add changes the count, unless it would be above most.
func (b *bucket) add(n int64, most float64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if float64(b.count+n) > most {
		return false
	}
	b.count += n
	return true
}

// isFull reports whether a new bucket would be the same.
func (b *bucket) isFull(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fill(now)
	return b.level >= b.max
}

// use returns the part of the limit that this node has wanted in the last period, and takes its
// share for the next one.
func (b *bucket) use(now time.Time, period time.Duration, others []float64) float64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rate == 0 {
		return float64(b.count) / b.max
	}
	b.fill(now)
	wanted := 1.0
	if b.wasFull {
		wanted = min(b.added/(b.rate*period.Seconds()), 1)
	}
	b.added, b.wasFull, b.share = 0, false, fairShare(others)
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
