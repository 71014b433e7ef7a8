package routing

import (
	"context"
	"maps"
	"time"

	"github.com/uniomq/unio/store"
)

// A claim is a node's request to let a client connect. Its number is the cluster's time in
// microseconds when the connection began, so the higher one is the later one. A key is a client id
// with its mount point. stored says that the client's session is stored in its shard, and so is not
// a clean one. An epoch numbers the ownerships of a shard, and is higher for each later one.

// claims keeps a client id to one connection in the whole cluster. The owner of the shard that the
// id belongs to knows which node has the connection, in memory. A node sends it a claim before it
// accepts a client. The owner then evicts the client from the node that had it before.
//
// The steps that also involve wills are in takeover.go.
type claims struct {
	// Its methods locked and nested run a function under this part's lock. What afterUnlock gets
	// runs when all locks are released.
	guard
	local   byShard[*localClaim] // These are of the clients that connect here.
	holders byShard[holder]      // These are of all clients in the shards of this node.
	// clients has the connections of stored sessions, and those that were granted while some wills
	// were unknown. Only the shards of this node have a register. That is a stored table of a fixed
	// size, with the latest number of each client.
	clients [store.Shards]*register
}

// localClaim is a client id that this node has a connection for, or is about to have one.
type localClaim struct {
	number        uint64
	stored        bool
	began         time.Time
	granted       chan struct{} // It is closed when the owner has answered.
	isGranted     bool
	ownerChanged  chan struct{}
	willPublished bool // The other nodes have published the will of the connection.
	// ownEpoch is the epoch of the shard in which this node has granted the claim itself, or 0.
	ownEpoch uint64
	// checkConnected fails if the client has left. It is nil once the client is accepted.
	checkConnected func(context.Context) error
}

// holder is the node that has the connection of a client id.
type holder struct {
	node, number uint64
	stored       bool
	pending      bool // The claim is not granted yet.
}

// byShard is a map by store.Key. A failover reads only its parts for the shards that move.
type byShard[V any] [store.Shards]map[string]V

func (m *byShard[V]) lookup(key string) (value V, ok bool) {
	value, ok = m[store.ShardOf(key)][key]
	return value, ok
}

// get returns the zero value for a key that the map lacks.
func (m *byShard[V]) get(key string) V { return m[store.ShardOf(key)][key] }

func (m *byShard[V]) delete(key string) { delete(m[store.ShardOf(key)], key) }

func (m *byShard[V]) set(key string, value V) {
	shard := store.ShardOf(key)
	if m[shard] == nil {
		m[shard] = make(map[string]V)
	}
	m[shard][key] = value
}

func (m *byShard[V]) keys(yield func(string) bool) {
	for _, part := range m {
		for key := range part {
			if !yield(key) {
				return
			}
		}
	}
}

func newClaims(v *view) *claims { return &claims{guard: guard{view: v}} }

// Holds reports whether a claim is still this node's latest one for a client, so that its
// connection may go on.
func (n *Node) Holds(key string, claim uint64) (holds bool) {
	n.claims.locked(func() { holds = n.claims.find(key, claim) != nil })
	return holds
}

// Release ends a claim whose connection has closed, and notifies the owner of the client's shard.
// It ignores a claim that a later one has replaced.
func (n *Node) Release(key string, claim uint64) {
	n.claims.locked(func() {
		if n.claims.find(key, claim) != nil {
			n.claims.release(key, claim)
		}
	})
}

func (c *localClaim) grant() {
	if !c.isGranted {
		c.isGranted = true
		close(c.granted)
	}
}

// find returns a claim of this node, or nil if it has ended or a later one has replaced it.
func (cs *claims) find(key string, number uint64) *localClaim {
	if c := cs.local.get(key); c != nil && c.number == number {
		return c
	}
	return nil
}

// begin notes that a client is about to connect to this node, and sends that claim to the owner of
// the client's shard. It reports whether the claim replaces an earlier one of this node.
func (cs *claims) begin(key string, number uint64, stored bool) (c *localClaim, replaces bool) {
	old := cs.local.get(key)
	if old != nil {
		old.grant() // Its connection stops waiting, and then finds that it was replaced.
	}
	// Node.awaitGrant waits on both channels: for the grant, or to repeat the claim for a new
	// owner.
	c = &localClaim{
		number: number, stored: stored, began: time.Now(),
		granted: make(chan struct{}), ownerChanged: make(chan struct{}, 1),
	}
	cs.local.set(key, c)
	cs.request(key, c)
	return c, old != nil
}

// request sends a claim that is still open to the owner of the client's shard, if there is one.
func (cs *claims) request(key string, c *localClaim) {
	if cs.local.get(key) == c && !c.isGranted {
		cs.sendToOwner(frameClaim, key, c.number, c.stored)
	}
}

// reopen sends the claim of a clean session again, and returns it, if this node has granted it as
// the owner of the client's shard and has lost the shard since. The next owner may be publishing a
// will of the client, so its grant is needed. Otherwise reopen returns nil. A stored session needs
// none of this, because it leaves with its shard.
func (cs *claims) reopen(key string, number uint64) *localClaim {
	c, shard := cs.find(key, number), store.ShardOf(key)
	if c == nil || c.stored || c.ownEpoch == 0 {
		return nil
	}
	if cs.view.owns(shard) && cs.view.shards[shard].epoch == c.ownEpoch {
		return nil
	}
	// The claim is open again, so the caller can wait for the next owner's grant.
	c.isGranted, c.granted, c.ownEpoch = false, make(chan struct{}), 0
	cs.request(key, c)
	return c
}

func (cs *claims) release(key string, number uint64) {
	cs.local.delete(key)
	cs.sendToOwner(frameRelease, key, number, false)
}

func (cs *claims) sendToOwner(kind byte, key string, number uint64, stored bool) {
	cs.view.send(cs.view.owner(store.ShardOf(key)), claimFrame(kind, key, number, stored))
}

// setHolder runs at the owner of a client's shard. It notes which node is about to connect the
// client, and evicts the client from the node that had it before. It returns false if the claim
// must not be granted, because this node is not sure to own the shard. The caller has seen to it
// that no later connection is known.
func (cs *claims) setHolder(key string, h holder) bool {
	if !cs.view.owns(store.ShardOf(key)) {
		return false // The sender repeats the claim for the next owner.
	}
	// hasStaleOwners says that this process has just stood still, so the shard may have another
	// owner already. For a stored session, the store checks that.
	if !h.stored && cs.view.hasStaleOwners() {
		return false // The sender retries.
	}
	previous, ok := cs.holders.lookup(key)
	cs.holders.set(key, h)
	if ok && previous.node != h.node {
		// If the new session is clean, a stored one at the previous node ends, too.
		cs.evictHolder(key, previous, h.stored)
	}
	return true
}

// isHolder reports whether a claim is still the latest one that the owner knows.
func (cs *claims) isHolder(key string, h holder) bool {
	latest := cs.holders.get(key)
	return latest.node == h.node && latest.number == h.number
}

// granted returns the connection of a client that may have its CONNACK, if the owner knows of one.
func (cs *claims) granted(key string) (h holder, ok bool) {
	h, ok = cs.holders.lookup(key)
	return h, ok && !h.pending
}

// grant answers a claim, unless a later one has replaced it, or the shard has another owner. It
// reports whether it has.
func (cs *claims) grant(key string, h holder) bool {
	if !cs.isHolder(key, h) || !cs.view.owns(store.ShardOf(key)) {
		return false
	}
	h.pending = false
	cs.holders.set(key, h)
	cs.view.send(h.node, claimFrame(frameGrant, key, h.number, h.stored))
	return true
}

// storeNumber stores the number of a client's latest connection in its shard, so that the next
// owner of the shard can refuse earlier ones. It does nothing unless this node owns the shard and
// the number is new. It does not wait: until the write is durable, two nodes have the number in
// memory.
func (cs *claims) storeNumber(key string, number uint64) {
	// The register knows a client by digest, a hash of its key.
	clients, client := cs.clients[store.ShardOf(key)], digest(key)
	if clients == nil || clients.stampOf(client) >= number {
		return
	}
	rec := record{subject: client}
	rec.Stamp = number
	// A failed write is ignored, because the register in memory has the number as well.
	tx := &store.Tx{Done: func(error) {}}
	// note updates the register in memory, and returns the value to store. That is nil if the
	// register is full of later connections.
	if v := clients.note(rec); v != nil && tx.Put(v.Table, v.Key, v.Data) == nil {
		cs.view.broker.Store().Commit(tx)
	}
}

// evictHolder ends the connection of a client at the node that has it, which may be this one. If
// stored is false, a stored session of the client at that node ends, too.
func (cs *claims) evictHolder(key string, h holder, stored bool) {
	if h.node == cs.view.id {
		cs.learnEvict(key, h.number, stored)
	} else {
		cs.view.send(h.node, claimFrame(frameEvict, key, h.number, stored))
	}
}

// evict calls Broker.Evict, and does not wait for it.
func (cs *claims) evict(key string, stored bool) {
	go func() { _ = cs.view.broker.Evict(key, stored) }()
}

// evictEarlier ends the connections of a client whose numbers are lower than claim: the one that
// this node knows as the owner of the client's shard, and the one at this node. Stored
// sessions stay.
func (cs *claims) evictEarlier(key string, claim uint64) {
	h, isHeld := cs.holders.lookup(key)
	if isHeld && h.number < claim {
		cs.holders.delete(key)
		cs.evictHolder(key, h, true)
	}
	if c := cs.local.get(key); c != nil && c.number < claim {
		cs.release(key, c.number)
		c.grant() // A connection that still waits for its grant stops waiting.
		cs.evict(key, true)
	}
}

func (cs *claims) learnRelease(key string, h holder) {
	if cs.isHolder(key, h) {
		cs.holders.delete(key)
	}
}

// learnEvict ends the connection of a client that is somewhere else now.
func (cs *claims) learnEvict(key string, number uint64, stored bool) {
	if c := cs.find(key, number); c != nil {
		cs.local.delete(key)
		c.grant()
		cs.evict(key, stored)
	}
}

// learnGrant handles the grant of a claim of this node, which lets its connection go on. A grant
// from an earlier owner of the client's shard does not count, because the next one may still be
// publishing a will of the client.
func (cs *claims) learnGrant(from uint64, key string, number uint64) {
	c, shard := cs.find(key, number), store.ShardOf(key)
	if c == nil || from != cs.view.owner(shard) {
		return
	}
	if from == cs.view.id {
		// reopen compares this with the shard's epoch, to see whether the shard has left since.
		c.ownEpoch = cs.view.shards[shard].epoch
	}
	c.grant()
}

// learnConnected runs at the owner of a client's shard, when a node reports a connection that it
// has accepted already. If the owner knows of one at another node, it ends one of the two: the
// known one if that is certainly earlier, and otherwise the reported one.
func (cs *claims) learnConnected(key string, h holder) {
	if !cs.view.owns(store.ShardOf(key)) {
		return
	}
	switch previous, ok := cs.holders.lookup(key); {
	case !ok:
		cs.holders.set(key, h)
	// The owner knows already that the reporting node has the client.
	case previous.node == h.node:
	case previous.number < h.number:
		cs.holders.set(key, h)
		// True keeps a stored session at that node.
		cs.evictHolder(key, previous, true)
	default:
		// If the connection that stays is of a clean session, a stored one at the reporting node
		// ends, too.
		cs.evictHolder(key, h, previous.stored)
	}
}

// repeatClaims tells the new owner of a shard, which knows no connections yet, about the clients of
// this node in that shard. It reports the granted claims, and wakes the others.
func (cs *claims) repeatClaims(shard byte) {
	for key, c := range cs.local[shard] {
		if c.isGranted {
			cs.sendToOwner(frameConnected, key, c.number, c.stored)
			continue
		}
		// The goroutine that waits for the grant sends the claim again.
		select {
		case c.ownerChanged <- struct{}{}:
		default:
		}
	}
}

func (cs *claims) linkDown(node uint64) {
	for _, holders := range &cs.holders {
		maps.DeleteFunc(holders, func(_ string, h holder) bool { return h.node == node })
	}
}

func (cs *claims) dropHolders(shard byte) { cs.holders[shard] = nil }
