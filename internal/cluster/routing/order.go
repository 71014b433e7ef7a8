package routing

import "github.com/uniomq/unio/store"

// Before its CONNACK, a connection claims its client's key, the client id with its mount point, at
// the owner of the client's shard. The owner grants that when it has ended the earlier connection
// and its will is out of the way. If no grant comes in time, the client is accepted anyway.

// connectionOrder decides which of two connections of a client is the later one. Its methods need
// the locks of wills and claims, unless they say otherwise.
type connectionOrder interface {
	// keepsNumber reports whether a connection claims its client id with the number that it got
	// when its CONNECT was read. It needs only the lock of the view.
	keepsNumber(stored bool) bool
	// isOrdered reports whether the number of a connection says when it began. It needs only the
	// lock of the view.
	isOrdered(stored bool) bool
	// isOutdated reports whether this node knows of a later connection than one with a number.
	isOutdated(key string, number uint64) bool
	// remember notes a connection that waits for no earlier will any more.
	remember(key string, h holder)
	// rememberRecent notes the connections of which another node has heard, by digest.
	rememberRecent(claims map[uint64]uint64)
	// keepIfNeeded stores the number of a connection if the memory of this node may not be enough.
	keepIfNeeded(key string, h holder)
	// announce tells other nodes of a connection that gets its CONNACK, if they need to know it.
	announce(key string, c *localClaim)
	// hasReconnected reports whether a later connection of a will's client has been granted. It
	// needs the lock of wills, and takes that of claims.
	hasReconnected(w *will) bool
	// delaysWills reports whether a node waits for the recent clients of the others before it
	// publishes wills after a partition. It needs only the lock of the view.
	delaysWills() bool
}

// numberedOrder is the connectionOrder in which the higher number wins, wherever two meet.
type numberedOrder struct{ *takeover }

func (numberedOrder) keepsNumber(bool) bool { return true }

func (numberedOrder) isOrdered(bool) bool { return true }

// delaysWills is never true, because the owners of shards have stored the recent clients.
func (numberedOrder) delaysWills() bool { return false }

// isOutdated compares a number with those of all connections of the client that this node knows:
// accepted ones, claims at this owner or from this node, and those of its wills.
func (o numberedOrder) isOutdated(key string, number uint64) bool {
	latest := max(o.wills.latestAccepted(key), o.claims.holders.get(key).number)
	if c := o.claims.local.get(key); c != nil {
		latest = max(latest, c.number)
	}
	for w := o.wills.byKey[key]; w != nil; w = w.next {
		latest = max(latest, w.claim)
	}
	return number < latest
}

func (o numberedOrder) remember(key string, h holder) {
	o.view.clock.observe(h.number)
	if h.node != o.view.id { // A connection here has yet to end the session's last one: see accept.
		o.wills.recent.note(digest(key), h.number)
	}
	o.keepIfNeeded(key, h)
}

func (o numberedOrder) rememberRecent(claims map[uint64]uint64) {
	for client, claim := range claims {
		o.view.clock.observe(claim)
		o.wills.recent.note(client, claim)
	}
}

// keepIfNeeded stores the number of a connection if an earlier will of the client may be on a node
// that this one has not heard from. It always stores that of a stored session, which an earlier
// CONNECT with Clean Start would delete: that may wait in a node that is not known to be paused.
func (o numberedOrder) keepIfNeeded(key string, h holder) {
	if h.stored || o.wills.mayLackWills(store.ShardOf(key)) {
		o.claims.storeNumber(key, h.number)
	}
}

// announce is called when a connection gets its CONNACK. It tells all nodes to end the client's
// earlier connections and wills, if the owner of its shard may not have seen to that.
func (o numberedOrder) announce(key string, c *localClaim) {
	// Without an answer of the owner, or if it has no link to the node of an earlier will, nobody
	// has ended the earlier connection. blockingWills are the unfinished wills of the client's
	// other connections that this node knows.
	isUnended := !c.isGranted || len(o.wills.blockingWills(key, o.view.id, c.number)) > 0
	// The destinations of a will that is still on its way must know this connection, so that they
	// drop it. publishing counts such wills of this node, by client id.
	id, _ := store.SplitKey(key)
	if isUnended || o.wills.publishing[id] > 0 {
		o.replaceEverywhere(key, c)
	}
	// The owner is told of a clean session that is accepted without its grant, so that it can end
	// this connection for the next one.
	o.reportUnanswered(key, c)
}

func (o numberedOrder) hasReconnected(w *will) (granted bool) {
	o.claims.nested(func() { granted = o.wills.latestAccepted(w.key) > w.claim })
	return granted
}
