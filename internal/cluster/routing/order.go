package routing

import "github.com/uniomq/unio/store"

// Before its CONNACK, a connection claims its client's key, the client id with its mount point, at
// the owner of the client's shard. The owner grants that when it has ended the earlier connection
// and its will is out of the way. If no grant comes in time, the client is accepted anyway.

// Of two connections of a client, the one with the higher number wins, wherever they meet. The
// methods of takeover in this file need the locks of wills and claims.

// isOutdated reports whether this node knows of a later connection of a client than one with a
// number. It knows accepted ones, claims at this owner or from this node, and those of its wills.
func (t *takeover) isOutdated(key string, number uint64) bool {
	latest := max(t.wills.latestAccepted(key), t.claims.holders.get(key).number)
	if c := t.claims.local.get(key); c != nil {
		latest = max(latest, c.number)
	}
	for w := t.wills.byKey[key]; w != nil; w = w.next {
		latest = max(latest, w.claim)
	}
	return number < latest
}

// remember notes a connection that waits for no earlier will any more.
func (t *takeover) remember(key string, h holder) {
	t.view.clock.observe(h.number)
	if h.node != t.view.id { // A connection here has yet to end the session's last one: see accept.
		t.wills.recent.note(digest(key), h.number)
	}
	t.keepIfNeeded(key, h)
}

// rememberRecent notes the connections of which another node has heard, by digest.
func (t *takeover) rememberRecent(claims map[uint64]uint64) {
	for client, claim := range claims {
		t.view.clock.observe(claim)
		t.wills.recent.note(client, claim)
	}
}

// keepIfNeeded stores the number of a connection if an earlier will of the client may be on a node
// that this one has not heard from. It always stores that of a stored session, which an earlier
// CONNECT with Clean Start would delete: that may wait in a node that is not known to be paused.
func (t *takeover) keepIfNeeded(key string, h holder) {
	if h.stored || t.wills.mayLackWills(store.ShardOf(key)) {
		t.claims.storeNumber(key, h.number)
	}
}

// announce is called when a connection gets its CONNACK. It tells all nodes to end the client's
// earlier connections and wills, if the owner of its shard may not have seen to that.
func (t *takeover) announce(key string, c *localClaim) {
	// Without an answer of the owner, or if it has no link to the node of an earlier will, nobody
	// has ended the earlier connection. blockingWills are the unfinished wills of the client's
	// other connections that this node knows.
	isUnended := !c.isGranted || len(t.wills.blockingWills(key, t.view.id, c.number)) > 0
	// The destinations of a will that is still on its way must know this connection, so that they
	// drop it. publishing counts such wills of this node, by client id.
	id, _ := store.SplitKey(key)
	if isUnended || t.wills.publishing[id] > 0 {
		t.replaceEverywhere(key, c)
	}
	// The owner is told of a clean session that is accepted without its grant, so that it can end
	// this connection for the next one.
	t.reportUnanswered(key, c)
}

// hasReconnected reports whether a later connection of a will's client has been granted. It needs
// the lock of wills, and takes that of claims.
func (ws *wills) hasReconnected(w *will) (granted bool) {
	ws.claims.nested(func() { granted = ws.latestAccepted(w.key) > w.claim })
	return granted
}
