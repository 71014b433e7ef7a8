package routing

import (
	"time"

	"github.com/uniomq/unio/store"
)

// The number of a claim is the cluster's time when the CONNECT came. So all nodes agree on which of
// two connections is the later one, however late they hear of them. See ADR 90.

// clock is the cluster's time in microseconds. It begins at the wall clock, runs with the monotonic
// one, and jumps forward to the time of any node that is ahead.
type clock struct {
	began   time.Time
	offset  uint64
	last    uint64    // the last claim number
	running uint64    // the last tick before which the node had not stood still
	told    time.Time // when the other nodes have got the time
}

// clockError is far more than the clocks of two linked nodes differ by, in microseconds.
const clockError = 100_000

func newClock() clock {
	now := time.Now()
	return clock{began: now, offset: uint64(max(0, now.UnixMicro()))}
}

func (c *clock) now() uint64 { return c.offset + uint64(time.Since(c.began).Microseconds()) }

// next returns a claim number that is higher than all earlier ones of this node.
func (c *clock) next() uint64 {
	c.last = max(c.last+1, c.now())
	return c.last
}

// beforePause is next for something that has begun before the node was paused.
func (c *clock) beforePause() uint64 {
	c.last = max(c.last+1, c.running)
	return c.last
}

func (c *clock) observe(other uint64) {
	if now := c.now(); other > now {
		c.offset += other - now
	}
}

// tellTime keeps the clocks from drifting apart. A new link gets the time from beginCopies.
func (n *Node) tellTime(now time.Time) {
	if n.level >= willsLevel && now.Sub(n.clock.told) >= time.Second {
		n.clock.told = now
		n.tell(numberFrame(frameTime, n.clock.now()))
	}
}

// replaceEarlier ends the client's connections and wills from before a claim that has got its
// CONNACK. These wills must not be published any more. Stored sessions are not affected.
func (n *Node) replaceEarlier(key string, claim uint64) {
	owns := n.shards[store.ShardOf(key)].owner == n.id
	for w := n.wills.byKey[key]; w != nil; {
		this := w
		switch w = w.next; {
		case this.claim >= claim:
		case this.own != nil:
			n.discard(this)
		default:
			if owns {
				n.revoke(this) // its node may not hear of the later connection
			}
			n.wills.remove(this)
		}
	}
	if h, ok := n.holders[key]; ok && !h.stored && h.number < claim {
		delete(n.holders, key)
		n.evictHolder(key, h, true)
	}
	if c := n.claims[key]; c != nil && !c.stored && c.number < claim {
		n.unclaim(key, c)
		c.grant()
		n.evict(key, true)
	}
}
