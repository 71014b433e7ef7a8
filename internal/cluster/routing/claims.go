package routing

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/uniomq/unio/store"
)

// A client id may be connected once in the whole cluster. The owner of the shard that the id
// belongs to knows which node has the connection, in memory. A node tells it before it accepts a
// client. The owner then tells the node that had the client before.

// claimed is a client id that this node has a connection for, or is about to have one.
type claimed struct {
	number  uint64 // see order.go; 0.2.0 counts its claims instead
	stored  bool
	granted chan struct{} // closed when the owner has answered
	done    bool          // granted is closed
	moved   chan struct{} // the shard has another owner
	since   time.Time     // when the claim has begun
	lost    bool          // the other nodes have published the will of the connection
}

// holder is the node that has the connection of a client id.
type holder struct {
	node, number uint64
	stored       bool
	waits        bool // the claim is not granted yet
}

// A client waits until other connections and sessions with its id are known to end. If the owner of
// the shard does not answer for claimTime, and most nodes cannot be reached, the node accepts the
// client: a part of the cluster goes on to serve clients without stored sessions. With most nodes,
// there will be an owner, and the client waits for up to patientTime.
const (
	claimTime   = 3 * time.Second
	patientTime = 8 * time.Second
	askEvery    = 500 * time.Millisecond // how often a node asks again
)

// Home implements broker.Cluster.
func (n *Node) Home(ctx context.Context, shard byte) (uint64, error) {
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for {
		n.mu.Lock()
		owner := n.shards[shard].owner
		there := n.links[owner] != nil
		n.mu.Unlock()
		if owner != 0 && there {
			return owner, nil
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return 0, store.ErrNotOwner
		case <-n.stop:
			return 0, errors.New("the cluster's node is closed")
		}
	}
}

// Claim implements broker.Cluster.
func (n *Node) Claim(
	ctx context.Context, key string, stored bool, stays func(context.Context) error,
) (claim uint64) {
	c := &claimed{stored: stored, granted: make(chan struct{}), moved: make(chan struct{}, 1)}
	c.since = time.Now()
	n.do(func() {
		if old := n.claims[key]; old != nil {
			old.grant()                                         // it does not wait for nothing
			if n.ownWill(key) != nil && n.level >= willsLevel { // the owner waits for the will
				n.evict(key, true)
			}
		}
		c.number = n.clock.next()
		n.claims[key] = c
		n.ask(key, c)
	})
	ctx, cancel := context.WithTimeout(ctx, n.patience())
	defer cancel()
	began, t := time.Now(), time.NewTicker(askEvery)
	defer t.Stop()
	for {
		select {
		case <-c.granted:
			return c.number
		case <-ctx.Done():
			return c.number
		case <-c.moved:
		case <-t.C:
			if time.Since(began) >= claimTime && !n.hasMost() || n.Ownerless(store.ShardOf(key)) {
				return c.number
			}
		}
		// A client that has waited may have left, and connected elsewhere.
		if stays(ctx) != nil {
			n.Release(key, c.number)
			return 0
		}
		n.do(func() { n.ask(key, c) })
	}
}

// patience returns how long a claim may wait. If this node cannot write, others may not either, and
// then no shard gets an owner.
func (n *Node) patience() time.Duration {
	if n.b.Stalled() == nil {
		return patientTime
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.members == 1 {
		return 0
	}
	return claimTime
}

// ask sends a claim to the owner of the client's shard, if there is one.
func (n *Node) ask(key string, c *claimed) {
	owner := n.shards[store.ShardOf(key)].owner
	if n.links[owner] != nil && n.claims[key] == c && !c.done {
		n.o.Mesh.Send(owner, claimFrame(frameClaim, key, c.number, c.stored))
	}
}

// Waits implements broker.Cluster.
func (n *Node) Waits(ctx context.Context, node, number uint64) bool {
	answer, question := make(chan bool, 1), uint64(0)
	n.do(func() {
		n.numbers++
		question = n.numbers
		n.inquiries[question] = answer
	})
	defer n.do(func() { delete(n.inquiries, question) })
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for {
		linked := false
		n.do(func() {
			if linked = n.links[node] != nil; linked {
				n.o.Mesh.Send(node, binary.AppendUvarint(numberFrame(frameWaits, question), number))
			}
		})
		if !linked {
			return false
		}
		select {
		case there := <-answer:
			return there
		case <-t.C: // the other node is not sure yet
		case <-ctx.Done():
			return false
		}
	}
}

// learnWaits answers whether a client that this node has passed on is still there.
func (n *Node) learnWaits(from, question, number uint64) {
	if n.doubts() {
		return // the client may have left while this node did not run; the sender asks again
	}
	there := byte(0)
	if n.b.Waits(number) {
		there = 1
	}
	n.o.Mesh.Send(from, append(numberFrame(frameWaiting, question), there))
}

func (n *Node) learnWaiting(question uint64, there bool) {
	select {
	case n.inquiries[question] <- there:
	default: // nobody waits for the answer any more
	}
}

// doubtTime is how long a node that did not run for some time waits until it trusts what it knows.
// Others may own its shards, and tell it so within this time.
const doubtTime = 500 * time.Millisecond

// doubts reports whether this node may have lost its shards without knowing that.
func (n *Node) doubts() bool {
	now := time.Now()
	return now.Sub(n.ticked) > doubtTime || now.Before(n.trusts)
}

// Awake implements broker.Cluster.
func (n *Node) Awake(ctx context.Context) {
	for {
		n.mu.Lock()
		doubts := n.doubts()
		n.mu.Unlock()
		if !doubts {
			return
		}
		select {
		case <-time.After(tickEvery):
		case <-ctx.Done():
			return
		}
	}
}

// ticks notes that the node runs.
func (n *Node) ticks(now time.Time) {
	if now.Sub(n.ticked) > doubtTime {
		n.trusts = now.Add(doubtTime)
	}
	if now.Sub(n.ticked) > pauseTime {
		n.pause.woke, n.pause.behind, n.pause.unfed, n.pause.rounds = now, true, true, -1
	}
	if !now.Before(n.trusts) {
		n.clock.running = n.clock.now() - uint64(time.Since(now).Microseconds())
	}
	n.ticked = now
}

// hasMost reports whether this node has links to most nodes of the cluster, itself included.
func (n *Node) hasMost() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return 2*len(n.links) > n.members
}

func (c *claimed) grant() {
	if !c.done {
		c.done = true
		close(c.granted)
	}
}

// Holds implements broker.Cluster.
func (n *Node) Holds(key string, claim uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.claims[key]
	return c != nil && c.number == claim
}

// Release implements broker.Cluster.
func (n *Node) Release(key string, claim uint64) {
	n.do(func() {
		if c := n.claims[key]; c != nil && c.number == claim {
			n.unclaim(key, c)
		}
	})
}

func (n *Node) unclaim(key string, c *claimed) {
	delete(n.claims, key)
	if owner := n.shards[store.ShardOf(key)].owner; n.links[owner] != nil {
		n.o.Mesh.Send(owner, claimFrame(frameRelease, key, c.number, false))
	}
}

// learnClaim notes which node has a client, and tells the one that had it before.
func (n *Node) learnClaim(from, number uint64, key string, stored bool) {
	if n.shards[store.ShardOf(key)].owner != n.id {
		return // the sender asks the next owner, too
	}
	if !stored && n.doubts() { // the store checks this for stored sessions
		return // the sender asks again
	}
	had, ok := n.holders[key]
	h := holder{from, number, stored, true}
	other := ok && had.node != from
	if other && n.precedes(h, had) && had.number-number > clockError { // it has waited for a link
		n.evictHolder(key, h, true)
		return
	}
	if n.holders[key] = h; other {
		n.evictHolder(key, had, stored)
	}
	grant := func() {
		if h := n.holders[key]; h.node == from && h.number == number {
			n.holders[key] = holder{from, number, stored, false}
			n.o.Mesh.Send(from, claimFrame(frameGrant, key, number, stored))
		}
	}
	here := from == n.id || stored // otherwise a stored session of the client ends here
	if here && len(n.earlierWills(key, from, number)) == 0 {
		grant()
		return
	}
	go func() {
		// after a failure the sender asks again, perhaps the next owner of the shard
		if (here || n.b.Evict(key, stored) == nil) && n.awaitWills(key, from, number) {
			n.do(grant)
		}
	}()
}

// precedes reports whether a has no stored session, and is known to have connected before b.
func (n *Node) precedes(a, b holder) bool {
	return n.level >= willsLevel && !a.stored && a.number < b.number
}

// evictHolder ends a connection at any node. stored is as for Broker.Evict.
func (n *Node) evictHolder(key string, h holder, stored bool) {
	if h.node == n.id {
		n.learnEvict(h.number, key, stored)
	} else if n.links[h.node] != nil {
		n.o.Mesh.Send(h.node, claimFrame(frameEvict, key, h.number, stored))
	}
}

func (n *Node) learnRelease(from, number uint64, key string) {
	if h := n.holders[key]; h.node == from && h.number == number {
		delete(n.holders, key)
	}
}

// learnEvict ends the connection of a client that is somewhere else now.
func (n *Node) learnEvict(number uint64, key string, stored bool) {
	c := n.claims[key]
	if c == nil || c.number != number {
		return
	}
	delete(n.claims, key)
	c.grant()
	n.evict(key, stored)
}

// evict calls Broker.Evict, and does not wait for it.
func (n *Node) evict(key string, stored bool) { go func() { _ = n.b.Evict(key, stored) }() }

func (n *Node) learnGrant(number uint64, key string) {
	if c := n.claims[key]; c != nil && c.number == number {
		c.grant()
	}
}

// repeatClaims tells the new owner of a shard which clients this node has.
func (n *Node) repeatClaims(shard byte, owner uint64) {
	if n.links[owner] == nil {
		return
	}
	n.willsMoved(shard)
	for key, c := range n.claims {
		if store.ShardOf(key) != shard {
			continue
		}
		if c.done {
			n.o.Mesh.Send(owner, claimFrame(frameHave, key, c.number, c.stored))
			continue
		}
		select { // nobody has answered yet: Claim asks the new owner
		case c.moved <- struct{}{}:
		default:
		}
	}
}

// learnHave is learnClaim for a client that has been connected for some time.
func (n *Node) learnHave(from, number uint64, key string, stored bool) {
	if n.shards[store.ShardOf(key)].owner != n.id {
		return
	}
	h := holder{node: from, number: number, stored: stored}
	switch had, ok := n.holders[key]; {
	case !ok:
		n.holders[key] = h
	case had.node == from:
	case n.precedes(had, h):
		n.holders[key] = h
		n.evictHolder(key, had, true)
	default:
		n.evictHolder(key, h, had.stored)
	}
}
