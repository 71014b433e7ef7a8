package routing

import (
	"context"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// Numbers decide the order, and no timeout does (ADR 139):
//
//   - A connection gets its number at the node with its socket, and keeps it when it moves. It is
//     refused or ended wherever a higher number of its client is known.
//   - A will has the number of its connection. Its owner does not publish it, and no destination
//     delivers it, if a later connection of the client is known there.
//   - A retained message gets a stamp when it is first routed, and keeps it in an outbox. The owner
//     of its topic compares that with the stored stamp of the value that it has.

// numbering has the methods of a Node that give the broker such numbers.
type numbering struct{ node *Node }

// shortWait is more than the error with which a system measures how long a CONNECT has waited.
// It is left out, so that a CONNECT never seems older than the connection before it.
const shortWait = 20 * time.Millisecond

// NumberConnection returns the number of a CONNECT that was just read. It is from the time of its
// arrival, because it may have waited for this node to start or resume while its client went
// elsewhere.
func (n numbering) NumberConnection(waited time.Duration, isKnown bool) (number uint64) {
	v := n.node.view
	v.read(func() { number = v.newNumber(!isKnown) })
	if waited > shortWait {
		number = min(number, v.clock.now()-uint64((waited-shortWait).Microseconds()))
	}
	return number
}

// NextNumber returns a number that is higher than all that this node has given out or heard of.
func (n numbering) NextNumber() (number uint64) {
	n.node.view.read(func() { number = n.node.view.newNumber(false) })
	return number
}

// Claim makes sure that no other node has a connection of a client, and that its earlier wills
// are out of the way. It waits until the owner of the client's shard grants that, or for a limited
// time. number is that of the connection, or 0 for a new one. stored says that the session is
// stored, and stays fails if the client has left. The result is the number of the claim, or 0 if
// the client has left or has had a later connection. key is the client id with its mount point.
func (n numbering) Claim(
	ctx context.Context, key string, number uint64, stored bool, stays func(context.Context) error,
) (claim uint64) {
	var c *localClaim
	t := n.node.takeover
	t.locked(func() {
		// This sends the claim to the owner. It returns nil if the connection is outdated, or has a
		// claim already.
		c = t.beginClaim(key, number, stored)
		if c != nil {
			// awaitGrant calls it before it repeats the claim.
			c.checkConnected = stays
		}
	})
	// awaitGrant is false only if the client has left. After a timeout it is served without a
	// grant.
	if c == nil || !n.node.awaitGrant(ctx, key, c) {
		return 0
	}
	return c.number
}

// BirthOf returns the numbers that order a retained message or a will that is routed now: a stamp
// of the cluster's time, and its client and connection unless connection is 0.
func (n numbering) BirthOf(origin store.Origin, key string, connection uint64) *broker.Birth {
	v := n.node.view
	v.mu.RLock()
	defer v.mu.RUnlock()
	// A client's message may have lain in its socket during a pause: see newNumber.
	b := &broker.Birth{Stamp: v.newNumber(origin == store.OriginClient)}
	if connection != 0 {
		// The hash of the key names the client, so that its will loses to its later connections.
		b.Client, b.Connection = digest(key), connection
	}
	return b
}

// Gaining reads the stored numbers of a shard's topics and clients, before this node becomes its
// owner. It moves the clock past all of them, also if that has begun anew with all nodes, and the
// other nodes learn that time before the feed of the shard.
func (n numbering) Gaining(shard byte) {
	node := n.node
	topics, clients := readRegisters(node.view.broker.Store(), shard)
	node.coordinator.locked(func() {
		node.inbound.topics[shard], node.claims.clients[shard] = topics, clients
		node.view.learnTime(max(topics.highest(), clients.highest()))
	})
}

// newNumber returns the number for something that begins now. fromSocket says that it was read from
// a client. Just after a pause it may have lain in the socket, and so gets a number from before.
func (v *view) newNumber(fromSocket bool) uint64 {
	switch {
	case !v.justResumed(time.Now()):
		return v.clock.next()
	case fromSocket:
		return v.clock.beforePause()
	default:
		return v.clock.afterPause()
	}
}
