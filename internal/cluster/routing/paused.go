package routing

import (
	"context"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// A node that was paused finds old packets in its sockets. Their clients may have connected
// elsewhere meanwhile, or the other nodes have published their wills. So a retained message waits
// until the node knows that: it would replace a newer one.

// pauseTime is how long a node must stand still to count as paused. Its links may have ended then.
const pauseTime = time.Second

func (n *Node) wasPaused(now time.Time) bool {
	return now.Sub(n.ticked) > pauseTime || now.Sub(n.woke) < claimTime+doubtTime
}

// WasPaused implements an optional method of broker.Cluster.
func (n *Node) WasPaused() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.wasPaused(time.Now())
}

// caughtUp reports whether the other nodes have had the time to tell what this one has missed.
func (n *Node) caughtUp(now time.Time) bool {
	return !n.wasPaused(now) ||
		!n.doubts() && len(n.links) >= n.members && now.Sub(n.linked) >= doubtTime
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
