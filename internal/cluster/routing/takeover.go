package routing

import (
	"context"
	"iter"
	"maps"
	"time"

	"github.com/uniomq/unio/store"
)

// A claim is a node's request to the owner of a client's shard to let the client connect. It has
// the number of the connection, which is higher for a later one. A localClaim is the claim at the
// node that makes it, and a holder is the same at the owner. A key is a client id with its mount
// point. stored says that the session is stored in the shard, and so is not a clean one. The origin
// of a will is its client's node.

// takeover has the steps by which a connection replaces the earlier ones of its client. They change
// claims and wills together, so that no will is published after the next CONNACK.
type takeover struct {
	view   *view
	claims *claims
	wills  *wills
}

// claimRetry is how often a node repeats a claim that has no answer.
const claimRetry = 500 * time.Millisecond

// locked calls fn with the locks of wills and claims. The caller holds no lock.
func (t *takeover) locked(fn func()) { t.wills.locked(func() { t.claims.nested(fn) }) }

// claimTimeout returns how long a connecting client waits until other connections and sessions with
// its id are known to have ended. After that the node accepts it, so that every part of a cluster
// goes on serving clean sessions. A healthy node with a quorum can expect an owner to answer, and
// so waits longer. The caller holds no lock.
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

// awaitGrant waits until the owner of a client's shard has granted a claim, and repeats the claim
// periodically and for each new owner. It also returns true, without a grant, when the client has
// waited long enough or the shard is known to have no owner, so that the client is served anyway.
// It returns false, and releases the claim, if the client has left.
func (n *Node) awaitGrant(ctx context.Context, key string, c *localClaim) bool {
	// servingClaim is the longest claimTimeout, and also bounds the calls of checkConnected. The
	// loop reads claimTimeout anew, because that changes with the node's health.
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
			// Ownerless says that the shard's elections have failed, so no grant is to be expected.
			if time.Since(c.began) >= n.view.claimTimeout() || n.Ownerless(store.ShardOf(key)) {
				return true
			}
		}
		// A client that has waited may have left, and connected elsewhere.
		if c.checkConnected(ctx) != nil {
			n.Release(key, c.number)
			return false
		}
		n.claims.locked(func() { n.claims.request(key, c) })
	}
	return true
}

// beginClaim notes that a client is about to connect to this node, and sends that claim to the
// owner of its shard. A connection without a number gets a new one. It returns nil if the client
// has had a later connection, or this one has a claim already.
func (t *takeover) beginClaim(key string, number uint64, stored bool) *localClaim {
	if number == 0 {
		number = t.view.newNumber(false)
	} else if t.isOutdated(key, number) || t.claims.find(key, number) != nil {
		return nil
	}
	// The number may be from another node, and later connections here must get higher ones.
	t.view.clock.observe(number)
	c, replaces := t.claims.begin(key, number, stored)
	if replaces && t.wills.latestOwn(key) != nil {
		// The owner grants the claim only after the will of the earlier connection here is
		// published, so that connection must end now. evict does not wait, and true keeps a stored
		// session.
		t.claims.evict(key, true)
	}
	return c
}

// refuseOutdated ends a connection at the owner of its shard if the client has had a later one, and
// reports whether it has. The node of the connection gets the time, in case its clock is behind.
func (t *takeover) refuseOutdated(key string, h holder) bool {
	v := t.view
	v.clock.observe(h.number)
	if !v.owns(store.ShardOf(key)) || !t.isOutdated(key, h.number) {
		return false
	}
	v.send(h.node, v.clock.frame())
	t.claims.evictHolder(key, h, true)
	return true
}

// grant answers a claim, and remembers it.
func (t *takeover) grant(key string, h holder) {
	if t.claims.grant(key, h) {
		t.remember(key, h)
	}
}

// learnConnected handles a connection that an earlier owner has granted, or that has not waited for
// one.
func (t *takeover) learnConnected(key string, h holder) {
	if !t.refuseOutdated(key, h) {
		t.claims.learnConnected(key, h)
		t.keepIfNeeded(key, h)
	}
}

// learnReplaced handles a connection that another node has accepted without waiting for the end of
// the earlier ones.
func (t *takeover) learnReplaced(key string, claim uint64) {
	t.replaceEarlier(key, claim)
	t.remember(key, holder{number: claim})
}

// learnClaim handles a claim at the owner of the client's shard. With a claim, a node asks whether
// it may accept the connection h for a client id. Unless a later connection is known, it evicts the
// client from its last node. It grants the claim at once if nothing else is in the way. Otherwise a
// goroutine first ends the client's stored session, or waits for its earlier wills.
func (t *takeover) learnClaim(key string, h holder) {
	// Until its grant, the connection does not count as accepted, so it outdates no will.
	h.pending = true
	// setHolder evicts the client from its last node. It is false if this node is not sure to own
	// the shard.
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
		// Evict waits until the end of the session is durable. After a failure the sender retries,
		// perhaps at the next owner of the shard.
		if endsSession && t.view.broker.Evict(key, false) != nil {
			return
		}
		if t.awaitEarlierWills(key, h) {
			t.locked(func() { t.grant(key, h) })
		}
	}()
}

// awaitEarlierWills runs at the owner of a client's shard. It waits until the wills of the client's
// earlier connections have reached their subscribers, so that none follows the messages of the new
// one. It revokes a will whose node has no link, or has not had it published within
// timeouts.earlierWill. It returns false if the claim must not be granted: a later one has replaced
// it, claimTimeout has passed, or the node stops. The caller holds no lock.
func (t *takeover) awaitEarlierWills(key string, h holder) bool {
	v, ws := t.view, t.wills
	// A key is a client id with its mount point. Waits and wills in flight go by the id alone.
	id, _ := store.SplitKey(key)
	overdue := false
	defer time.AfterFunc(v.timeouts.earlierWill, func() {
		ws.locked(func() {
			overdue = true
			// This makes the condition below run again.
			ws.wake(id)
		})
	}).Stop()
	holds := true
	// The condition runs under the lock of wills, at once and after each change for the client.
	ended := ws.await(context.Background(), id, func() bool {
		t.claims.nested(func() { holds = t.claims.isHolder(key, h) })
		if !holds {
			return true
		}
		earlier := ws.blockingWills(key, h.node, h.number)
		for _, w := range earlier {
			if overdue || !v.links[w.set.origin] {
				// This only queues a write that marks the will as never to be published. Its commit
				// wakes this wait, and blockingWills then leaves the will out.
				ws.ledgers.revoke(w)
			}
		}
		// publishing counts the client's wills that are on their way to subscribers.
		return len(earlier) == 0 && ws.publishing[id] == 0
	})
	return ended && holds
}

// Accept is called before the CONNACK of a claim. It waits for the client's earlier wills that this
// node is publishing, and makes the claim final. If the connection has a will w, it also waits
// until enough other nodes have a copy, which they publish if this node fails. end closes the
// connection, and is called if they have done so while it lasts.
func (n *Node) Accept(
	ctx context.Context, key string, claim uint64, w *store.Will, end func(error),
) {
	n.awaitPublishedWills(ctx, key, claim)
	var c *localClaim
	var added *will
	n.takeover.locked(func() {
		c = n.claims.find(key, claim)
		if c == nil {
			return // A later connection has replaced this one, which ends.
		}
		n.takeover.accept(key, c)
		if w != nil {
			added = &will{key: key, data: encodeWill(w), claim: claim, own: &ownWill{end: end}}
			// This sends the will to the nodes that keep copies.
			n.wills.addOwn(added)
		}
	})
	if added != nil {
		// The time for which the client has waited since its claim began counts towards the limit.
		n.wills.awaitCopies(ctx, added, c.began)
	}
}

// awaitPublishedWills waits until the wills of a client that this node is publishing have reached
// their subscribers. If the client's shard leaves meanwhile, they leave with its outbox. Then the
// claim is sent again, and the next owner grants it when they have arrived.
func (n *Node) awaitPublishedWills(ctx context.Context, key string, claim uint64) {
	id, _ := store.SplitKey(key)
	for {
		n.wills.await(ctx, id, func() bool { return n.wills.publishing[id] == 0 })
		var reopened *localClaim
		n.claims.locked(func() { reopened = n.claims.reopen(key, claim) })
		if reopened == nil || !n.awaitGrant(ctx, key, reopened) {
			return
		}
	}
}

// accept makes a claim final, also if nobody has answered it.
func (t *takeover) accept(key string, c *localClaim) {
	t.announce(key, c)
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

// learnRecent handles the connections that a newly linked node has heard of lately, as numbers by
// the digest of the client's key. It ends the earlier connections and wills of these clients here.
// A digest cannot be reversed, so it hashes each key that this node knows.
func (t *takeover) learnRecent(claims map[uint64]uint64) {
	for _, keys := range []iter.Seq[string]{
		// These are the clients with a will or its copy here, those of the shards here, and those
		// that connect here.
		maps.Keys(t.wills.byKey), t.claims.holders.keys, t.claims.local.keys,
	} {
		for key := range keys {
			if claim, ok := claims[digest(key)]; ok {
				t.replaceEarlier(key, claim)
			}
		}
	}
	// Earlier connections and wills that turn up later must lose, too.
	t.rememberRecent(claims)
}
