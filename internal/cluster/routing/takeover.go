package routing

import (
	"context"
	"iter"
	"maps"
	"time"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store"
)

// takeover has the steps by which a connection replaces the earlier ones of its client. They change
// claims and wills together, so that no will is published after the next CONNACK.
type takeover struct {
	view   *view
	claims *claims
	wills  *wills
}

// claimRetry is how often a node repeats a claim that has no answer.
const claimRetry = 500 * time.Millisecond

// do calls fn with the locks of wills and claims. The caller holds no lock.
func (t *takeover) do(fn func()) { t.wills.do(func() { t.claims.nested(fn) }) }

// claimTimeout returns how long a client waits until other connections and sessions with its id are
// known to end. After that the node accepts it, so that every part of a cluster goes on serving
// clean sessions. A node that serves can expect an owner, and so waits longer. The caller holds no
// lock.
func (v *view) claimTimeout() time.Duration {
	v.mu.RLock()
	defer v.mu.RUnlock()
	switch {
	case v.serves():
		return v.timeouts.servingClaim
	case v.members == 1: // No other node can have the client.
		return 0
	}
	return v.timeouts.claim
}

// Claim implements broker.Cluster.
func (n *Node) Claim(
	ctx context.Context, key string, stored bool, stays func(context.Context) error,
) (claim uint64) {
	return n.ClaimAs(ctx, key, 0, stored, stays)
}

// awaitGrant repeats a claim until it has an answer, or the client has waited long enough. It
// returns false, and releases the claim, if the client has left.
func (n *Node) awaitGrant(ctx context.Context, key string, c *localClaim) bool {
	ctx, cancel := context.WithTimeout(ctx, n.view.timeouts.servingClaim)
	defer cancel()
	retry := time.NewTicker(claimRetry)
	defer retry.Stop()
	for time.Since(c.began) < n.view.claimTimeout() {
		select {
		case <-c.granted:
			return true
		case <-ctx.Done():
			return true
		case <-c.ownerChanged:
		case <-retry.C:
			if time.Since(c.began) >= n.view.claimTimeout() || n.Ownerless(store.ShardOf(key)) {
				return true
			}
		}
		// A client that has waited may have left, and connected elsewhere.
		if c.checkConnected(ctx) != nil {
			n.Release(key, c.number)
			return false
		}
		n.claims.do(func() { n.claims.request(key, c) })
	}
	return true
}

// beginClaim makes the claim of a connection, whose number may be 0. It returns nil if the client
// has had a later connection.
func (t *takeover) beginClaim(key string, number uint64, stored bool) *localClaim {
	if number == 0 || !t.view.order.keepsNumber(stored) {
		number = t.view.newNumber(false)
	} else if t.view.order.isOutdated(key, number) || t.claims.find(key, number) != nil {
		return nil
	}
	t.view.clock.observe(number)
	c, replaces := t.claims.begin(key, number, stored)
	if replaces && t.wills.latestOwn(key) != nil && t.view.supports(clusterlevel.SharedWills) {
		t.claims.evict(key, true) // The owner waits for the will of the earlier connection.
	}
	return c
}

// refuseOutdated ends a connection at the owner of its shard if the client has had a later one, and
// reports whether it has. The node of the connection gets the time, in case its clock is behind.
func (t *takeover) refuseOutdated(key string, h holder) bool {
	v := t.view
	v.clock.observe(h.number)
	if !v.owns(store.ShardOf(key)) || !t.view.order.isOutdated(key, h.number) {
		return false
	}
	v.send(h.node, v.clock.frame())
	t.claims.evictHolder(key, h, true)
	return true
}

// grant answers a claim, and remembers it.
func (t *takeover) grant(key string, h holder) {
	if t.claims.grant(key, h) {
		t.view.order.remember(key, h)
	}
}

// learnConnected handles a connection that an earlier owner has granted, or that has not waited for
// one.
func (t *takeover) learnConnected(key string, h holder) {
	if !t.refuseOutdated(key, h) {
		t.claims.learnConnected(key, h)
		t.view.order.keepIfNeeded(key, h)
	}
}

// learnReplaced handles a connection that another node has accepted without waiting for the end of
// the earlier ones.
func (t *takeover) learnReplaced(key string, claim uint64) {
	t.replaceEarlier(key, claim)
	t.view.order.remember(key, holder{number: claim})
}

// learnClaim handles a claim at the owner of the client's shard. It grants the claim when the
// client's stored session and its earlier wills are out of the way.
func (t *takeover) learnClaim(key string, h holder) {
	h.pending = true
	if t.refuseOutdated(key, h) || !t.claims.setHolder(key, h) {
		return
	}
	// A clean session on another node ends the client's stored session here.
	endsSession := h.node != t.view.id && !h.stored
	if !endsSession && len(t.wills.blockingWills(key, h.node, h.number)) == 0 {
		t.grant(key, h)
		return
	}
	go func() {
		// After a failure the sender retries, perhaps at the next owner of the shard.
		if endsSession && t.view.broker.Evict(key, false) != nil {
			return
		}
		if t.awaitEarlierWills(key, h) {
			t.do(func() { t.grant(key, h) })
		}
	}()
}

// awaitEarlierWills waits until the earlier wills of a client have arrived, or will never be
// published. It returns false if the claim must not be granted yet. The caller holds no lock.
func (t *takeover) awaitEarlierWills(key string, h holder) bool {
	v, ws := t.view, t.wills
	id, _ := store.SplitKey(key)
	overdue := false
	expire := func(anyway bool) {
		ws.do(func() {
			// While another node is missing, a healthy one delays its wills: see submitEnded.
			overdue = anyway || !v.order.delaysWills()
			ws.wake(id)
		})
	}
	defer time.AfterFunc(v.timeouts.earlierWill, func() { expire(false) }).Stop()
	defer time.AfterFunc(v.timeouts.earlierWill+v.timeouts.lostNode, func() { expire(true) }).Stop()
	holds := true
	ended := ws.await(context.Background(), id, func() bool {
		t.claims.nested(func() { holds = t.claims.isHolder(key, h) })
		if !holds {
			return true
		}
		earlier := ws.blockingWills(key, h.node, h.number)
		for _, w := range earlier {
			if overdue || !v.links[w.set.origin] {
				ws.ledgers.revoke(w)
			}
		}
		return len(earlier) == 0 && ws.publishing[id] == 0
	})
	return ended && holds
}

// Accept is called before CONNACK. It implements an optional method of broker.Cluster.
func (n *Node) Accept(
	ctx context.Context, key string, claim uint64, w *store.Will, end func(error),
) {
	n.awaitPublishedWills(ctx, key, claim)
	var c *localClaim
	var added *will
	n.takeover.do(func() {
		c = n.claims.find(key, claim)
		if c == nil {
			return // The connection ends.
		}
		n.takeover.accept(key, c)
		if w != nil {
			added = &will{key: key, data: encodeWill(w), claim: claim, own: &ownWill{end: end}}
			n.wills.addOwn(added)
		}
	})
	if added != nil {
		n.wills.awaitCopies(ctx, added, c.began)
	}
}

// awaitPublishedWills waits until the wills of a client that this node publishes have arrived. If
// the client's shard leaves meanwhile, they leave with its outbox, and the next owner must grant
// the claim.
func (n *Node) awaitPublishedWills(ctx context.Context, key string, claim uint64) {
	id, _ := store.SplitKey(key)
	for {
		n.wills.await(ctx, id, func() bool { return n.wills.publishing[id] == 0 })
		var reopened *localClaim
		n.claims.do(func() { reopened = n.claims.reopen(key, claim) })
		if reopened == nil || !n.awaitGrant(ctx, key, reopened) {
			return
		}
	}
}

// accept makes a claim final, also if nobody has answered it.
func (t *takeover) accept(key string, c *localClaim) {
	t.view.order.announce(key, c)
	c.grant()
	c.checkConnected = nil
	t.wills.recent.note(digest(key), c.number)
}

// replaceEverywhere makes all nodes end the connections and wills from before a claim.
func (t *takeover) replaceEverywhere(key string, c *localClaim) {
	t.view.broadcast(replacedFrame(c.number, key))
	t.replaceEarlier(key, c.number)
}

// reportUnanswered tells the owner of a clean session's shard of a connection that is accepted
// without its answer. It may have refused the claim, and must end this connection for the next one.
func (t *takeover) reportUnanswered(key string, c *localClaim) {
	if !c.isGranted && !c.stored {
		t.claims.sendToOwner(frameConnected, key, c.number, false)
	}
}

// replaceEarlier ends the client's connections and wills from before a claim that has got its
// CONNACK. These wills must not be published any more. Stored sessions stay.
func (t *takeover) replaceEarlier(key string, claim uint64) {
	t.wills.dropEarlier(key, claim)
	t.claims.evictEarlier(key, claim)
}

// learnRecent calls replaceEarlier for the recent clients of another node.
func (t *takeover) learnRecent(claims map[uint64]uint64) {
	for _, keys := range []iter.Seq[string]{
		maps.Keys(t.wills.byKey), t.claims.holders.keys, t.claims.local.keys,
	} {
		for key := range keys {
			if claim, ok := claims[digest(key)]; ok {
				t.replaceEarlier(key, claim)
			}
		}
	}
	t.view.order.rememberRecent(claims)
}
