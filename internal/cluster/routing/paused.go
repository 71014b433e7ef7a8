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
//
// A tick is the node's periodic work, so a long time between two shows a pause. After
// timeouts.resume others may own its shards, and after timeouts.pause, which is twice that, its
// links may have ended. The feed of a shard is its filters and retained messages, which its owner
// sends to all nodes. A barrier is a frame that a node acknowledges when it has handled all frames
// before it. A round, or announcement, sends one to all linked nodes. A claim is a connection's
// hold on its client id, which the owner of the client's shard grants, and timeouts.claim is how
// long a node that is cut off waits for that.

// pause is what a node knows of the last time that it stood still. It is a part of the view.
type pause struct {
	lastTick time.Time
	// staleUntil is until when the node may have lost its shards without knowing it.
	staleUntil  time.Time
	resumed     time.Time
	behind      bool // The node may not know yet what has happened meanwhile.
	caughtUp    time.Time
	staleRoutes bool // The node may lack subscriptions.
	isRoundOpen bool // An announcement of catchUp is open.
	// rounds counts the announcements that all nodes have answered. A link that begins or ends sets
	// it to -1.
	rounds int
}

// noteTick detects from the time since the last tick whether the process has stood still. After a
// short pause the node distrusts its ownership of shards for a while. After a longer one it also
// distrusts its routes, and must catch up with the other nodes.
func (v *view) noteTick(now time.Time) {
	p := &v.pause
	if now.Sub(p.lastTick) > v.timeouts.resume {
		p.staleUntil = now.Add(v.timeouts.resume)
	}
	if now.Sub(p.lastTick) > v.timeouts.pause {
		// catchUp clears these. With rounds at -1, a round that is open already does not count.
		p.resumed, p.behind, p.staleRoutes, p.rounds = now, true, true, -1
	}
	if !now.Before(p.staleUntil) {
		// After a later pause, the packets that have lain in sockets are numbered from this time.
		v.clock.noteRunning(now)
	}
	p.lastTick = now
}

// hasStaleOwners reports whether this node may have lost its shards without knowing that.
func (v *view) hasStaleOwners() bool {
	now := time.Now()
	return now.Sub(v.pause.lastTick) > v.timeouts.resume || now.Before(v.pause.staleUntil)
}

// hasStaleRoutes reports whether the routes look current only because the node has stood still.
func (v *view) hasStaleRoutes() bool { return v.pause.staleRoutes || v.justResumed(time.Now()) }

// justResumed reports whether the node may still be working on what it has read before a pause.
func (v *view) justResumed(now time.Time) bool {
	return now.Sub(v.pause.lastTick) > v.timeouts.pause ||
		now.Sub(v.pause.resumed) < v.timeouts.resume
}

func (v *view) isCaughtUp(now time.Time) bool { return !v.justResumed(now) && !v.pause.behind }

// hasAllFeeds reports whether this node expects no more feeds of shards or of linked nodes.
func (v *view) hasAllFeeds() bool {
	for node := range v.links {
		if node != v.id && !v.peers[node].hasSentFilters {
			return false
		}
	}
	return v.knowsAllFilters()
}

// catchUp takes a node that was paused one step towards trusting its view again. It sends all nodes
// a barrier twice, because links that look alive may have ended. The first acknowledgements follow
// what the others have to send, and the second ones their replies to this node's claims. For a node
// without a link it waits as long as a claim does. Each tick calls it.
func (c *coordinator) catchUp(now time.Time) {
	v, p := c.view, &c.view.pause
	switch {
	case !p.behind: // It has caught up. The routes stay stale until all feeds are here.
		p.staleRoutes = p.staleRoutes && now.Sub(p.caughtUp) < v.timeouts.claim && !v.hasAllFeeds()
	case v.hasStaleOwners(): // It first gives new owners the time to send their feeds.
	case p.rounds >= 2 || v.lacksLinks() && now.Sub(p.resumed) > v.timeouts.claim:
		p.behind, p.caughtUp = false, now
	// Begin the next round. If a link changes meanwhile, rounds is -1, and this one does not count.
	case !v.lacksLinks() && !p.isRoundOpen:
		p.isRoundOpen, p.rounds = true, max(p.rounds, 0)
		c.afterUnlock(func() {
			c.announcements.announce(frameBarrier, func(int) {
				c.locked(func() { p.isRoundOpen, p.rounds = false, p.rounds+1 })
			})
		})
	}
}

// HasStaleRoutes reports whether this node has been paused, and may not know all subscriptions yet.
// That ends within seconds.
func (n *Node) HasStaleRoutes() bool {
	n.view.mu.RLock()
	defer n.view.mu.RUnlock()
	return n.view.hasStaleRoutes()
}

// WasPaused reports whether sockets may still have packets from a pause.
func (n *Node) WasPaused() bool {
	v := n.view
	v.mu.RLock()
	defer v.mu.RUnlock()
	now := time.Now()
	return !v.isCaughtUp(now) || now.Sub(v.pause.caughtUp) < v.timeouts.claim
}

// Awake waits while this node has just resumed from a pause, and may have lost shards without
// knowing it. Usually it returns at once.
func (n *Node) Awake(ctx context.Context) {
	for {
		stale := false
		n.view.read(func() { stale = n.view.hasStaleOwners() })
		if !stale {
			return
		}
		select {
		case <-time.After(tickEvery):
		case <-ctx.Done():
			return
		}
	}
}

// Confirm waits until a node that was paused has caught up with the others, and returns an error if
// they have ended the connection of a claim meanwhile: its client has connected elsewhere, or its
// will was published.
func (n *Node) Confirm(ctx context.Context, key string, claim uint64) (err error) {
	for {
		known := true
		n.claims.locked(func() {
			// A claim is removed when its client connects elsewhere. One that is still there proves
			// nothing until the node has caught up.
			switch c := n.claims.find(key, claim); {
			case c == nil:
				err = mqtt.SessionTakenOver
			case c.willPublished:
				err = errWillPublished
			default:
				known = n.view.isCaughtUp(time.Now())
			}
		})
		if known {
			return err
		}
		select {
		case <-time.After(tickEvery):
		// ctx is that of the broker, and ends when that stops.
		case <-ctx.Done():
			return mqtt.ServerShuttingDown
		}
	}
}
