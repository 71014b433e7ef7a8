package routing

import (
	"context"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// A node that was paused finds old packets in its sockets. Their clients may have connected
// elsewhere meanwhile, or the other nodes have published their wills. So a retained message waits
// until the node knows that: it would replace a newer one. A message at QoS 1 or 2 waits until the
// node has the subscriptions that the others have acknowledged meanwhile.

// pauseTime is how long a node must stand still to count as paused. Its links may have ended then.
const pauseTime = time.Second

// pause is what a node knows of its last one.
type pause struct {
	woke   time.Time
	behind bool      // the node may not know yet what has happened meanwhile
	caught time.Time // when it has caught up
	unfed  bool      // it may lack subscriptions
	asking bool
	rounds int // of answers from all nodes; a link that begins or ends sets it to -1
}

// justWoke reports whether the node may still be working on what it has read before a pause.
func (n *Node) justWoke(now time.Time) bool {
	return now.Sub(n.ticked) > pauseTime || now.Sub(n.pause.woke) < doubtTime
}

// wasPaused reports whether sockets may still have packets from a pause.
func (n *Node) wasPaused(now time.Time) bool {
	return !n.caughtUp(now) || now.Sub(n.pause.caught) < claimTime
}

func (n *Node) caughtUp(now time.Time) bool { return !n.justWoke(now) && !n.pause.behind }

// catchUp asks all nodes twice, because links that look alive may have ended. The first answers
// follow what the others have to tell, and the second ones their replies to this node's claims. A
// node without a link has claimTime.
func (n *Node) catchUp(now time.Time) {
	p, missing := &n.pause, len(n.links) < n.members
	switch {
	case !p.behind:
		p.unfed = p.unfed && now.Sub(p.caught) < claimTime && !n.knowsEveryRoute()
	case n.doubts():
	case p.rounds >= 2 || missing && now.Sub(p.woke) > claimTime:
		p.behind, p.caught = false, now
	case !missing && !p.asking:
		p.asking, p.rounds = true, max(p.rounds, 0)
		n.after = append(n.after, func() {
			n.announce(frameAsk, func(int) {
				n.do(func() { p.asking, p.rounds = false, p.rounds+1 })
			})
		})
	}
}

func (n *Node) knowsEveryRoute() bool {
	for to := range n.links {
		if to != n.id && !n.nodes[to].fed {
			return false
		}
	}
	return n.knowsAll()
}

// hasStaleRoutes reports whether the routes look current only because the node has stood still.
func (n *Node) hasStaleRoutes() bool { return n.pause.unfed || n.justWoke(time.Now()) }

// HasStaleRoutes implements an optional method of broker.Cluster.
func (n *Node) HasStaleRoutes() bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.hasStaleRoutes()
}

// WasPaused implements an optional method of broker.Cluster.
func (n *Node) WasPaused() bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.wasPaused(time.Now())
}

// Confirm implements an optional method of broker.Cluster.
func (n *Node) Confirm(ctx context.Context, key string, claim uint64) (err error) {
	for {
		known := true
		n.do(func() {
			switch c := n.claims[key]; {
			case c == nil || c.number != claim:
				err = mqtt.SessionTakenOver
			case c.lost:
				err = errWillPublished
			default:
				known = n.caughtUp(time.Now())
			}
		})
		if known {
			return err
		}
		select {
		case <-time.After(tickEvery):
		case <-ctx.Done():
			return mqtt.ServerShuttingDown
		}
	}
}
