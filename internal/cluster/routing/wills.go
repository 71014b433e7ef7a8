package routing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// The will of a clean session is in the memory of several nodes (willsets.go, keepers.go). The
// owner of the client's shard publishes it, through the outbox, and notes that in the same
// transaction (ledger.go). So it does not matter how many nodes ask for it, and how often:
//
//   - the node of the client, when the connection has ended;
//   - the others that have it, when that node is lost.
//
// A later connection of the client waits for the will. If that takes too long, the owner notes the
// will without publishing it. See ADR 83.
//
// A willSet has the wills of the clean sessions of one node, its origin, which numbers them. To
// revoke a will is to note it in the shard's ledger without publishing it, and a will is due when
// the owner of its shard is to be asked. A key is a client id with its mount point. A claim is the
// number of a connection, and is higher for a later one. A transfer is a message on its way. A
// barrier is a frame that a node acknowledges when it has handled all frames before it.
// timeouts.lostNode is how long a node must be silent until the others publish its wills.

// wills is what a Node knows of wills.
type wills struct {
	// Its methods locked and nested run a function under this part's lock. What afterUnlock gets
	// runs when all locks are released.
	guard
	claims        *claims
	outbound      *outbound
	announcements *announcements

	own            *willSet
	sets           map[uint64]*willSet     // The key is the origin. It includes own.
	byKey          map[string]*will        // These are of all sets: see will.next.
	replicas       map[uint64]*willReplica // There is one for each link to another node.
	awaitingCopies map[uint64]*will        // The clients of these own wills wait for CONNACK.
	ledgers        ledgers
	recent         recentClients
	held           heldWills

	replicasHere      func() (store.ShardSet, int) // This is Options.Replicas.
	placement         placement                    // This is its last result.
	mustChooseKeepers bool                         // The keepers may have to change.

	ended      []*will           // These own wills may still overtake their clients' messages.
	announcing bool              // An announcement is open for some that were in ended.
	endedBytes [store.Shards]int // This is the size of the own wills whose connection has ended.
	// unansweredSince has since when these wait without an answer of the owner.
	unansweredSince [store.Shards]time.Time
	lastIsolated    time.Time // This is the last tick without a quorum.
	lastUnlinked    time.Time // This is the last tick at which a link was missing.

	publishing map[string]int           // It counts the wills being published here, by client id.
	wakeups    map[string]chan struct{} // Each is closed when something changes for a client id.
}

// will is one member of a willSet.
type will struct {
	set      *willSet // It is nil once the will is removed.
	next     *will    // This is another will with the same key.
	key      string
	data     []byte // See encodeWill.
	number   uint64 // This is its number in the set.
	claim    uint64
	own      *ownWill // It is nil unless the client is of this node.
	inLedger bool     // This node has written it into the ledger.
}

// ownWill is what only the node of the client knows of a will.
type ownWill struct {
	end          func(error) // It ends the connection, and is nil once that has ended.
	lastSequence uint64      // This is the last transfer before the end of the connection.
}

// maxEndedBytes is how many bytes of wills may wait for a shard that does not answer.
const maxEndedBytes = 256 << 10

var errTooManyWills = errors.New("too many wills are queued for the other nodes")

// errWillPublished ends a connection that the other nodes have given up.
var errWillPublished = fmt.Errorf("this node was cut off from its cluster, which treated the "+
	"connection as lost: %w", mqtt.ServerBusy)

func newWills(v *view, cs *claims, o *outbound, as *announcements, options Options) *wills {
	// This node's own set is no copy, so it is its own source and has all shards.
	own := &willSet{origin: v.id, source: v.id, presentShards: store.AllShards}
	ws := &wills{
		guard: guard{view: v}, claims: cs, outbound: o, announcements: as,
		own: own, sets: map[uint64]*willSet{v.id: own}, byKey: make(map[string]*will),
		replicas: make(map[uint64]*willReplica), awaitingCopies: make(map[uint64]*will),
		publishing: make(map[string]int), wakeups: make(map[string]chan struct{}),
		// A node starts without links, so its start counts as a time without them.
		lastIsolated: time.Now(), lastUnlinked: time.Now(), replicasHere: options.Replicas,
	}
	ws.ledgers.wills = ws
	// Take over the unpublished wills that the last run has stored.
	ws.restoreHeld(options)
	return ws
}

// Publishing says that a will of a client is on its way, and makes the client's next connection
// wait until done is called.
func (n *Node) Publishing(id string) (done func()) {
	n.wills.locked(func() { done = n.wills.beginPublishing(id) })
	return done
}

// EndWill is called when a connection with a will has ended. It queues m for the owner of the
// client's shard to publish, or discards the will if m is nil. After an error nobody publishes it.
func (n *Node) EndWill(key string, claim uint64, m *store.Message) (err error) {
	n.wills.locked(func() {
		switch w := n.wills.findOwn(key, claim); {
		case w == nil: // It is published already, or never will be.
		case m == nil:
			// This also removes the copies at other nodes.
			n.wills.discard(w)
		default:
			err = n.wills.queueEnded(w, m)
		}
	})
	return err
}

// EndWills closes the connections whose wills this node keeps, and waits until these are published,
// or until ctx ends. Without a quorum it waits only until the connections have ended. Call it
// before the node stops. What is left is for the other nodes, and for Held.
func (n *Node) EndWills(ctx context.Context) {
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for {
		waits := false
		n.wills.locked(func() {
			hasQuorum := n.view.hasQuorum()
			// Without a quorum, Held also returns the recent connections, which the others may not
			// know.
			n.wills.held.endsAlone = !hasQuorum
			// end is nil once a connection has ended, and a will leaves the set once it is
			// published.
			for w := range n.wills.own.all() {
				if end := w.own.end; end != nil {
					n.wills.afterUnlock(func() { end(mqtt.ServerShuttingDown) })
				}
				waits = waits || w.own.end != nil || hasQuorum
			}
		})
		if !waits {
			return
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
	}
}

// await waits until condition returns true, and reports whether it has. It gives up after the
// timeout of a claim, or when ctx or the Node ends. condition is called with the lock of wills, and
// again after each call of wake for the client id. The caller holds no lock.
func (ws *wills) await(ctx context.Context, id string, condition func() bool) bool {
	var timeout <-chan time.Time
	for {
		var changed chan struct{}
		ws.locked(func() {
			if condition() {
				return
			}
			if ws.wakeups[id] == nil {
				ws.wakeups[id] = make(chan struct{})
			}
			changed = ws.wakeups[id]
		})
		if changed == nil {
			return true
		}
		if timeout == nil {
			timeout = time.After(ws.view.claimTimeout())
		}
		select {
		case <-changed:
			continue
		case <-timeout:
		case <-ctx.Done():
		case <-ws.view.stop:
		}
		// This removes the channel from wakeups. Others who wait on it check again, and make a new
		// one.
		ws.locked(func() { ws.wake(id) })
		return false
	}
}

// wake wakes those who wait for a client. key may be its id.
func (ws *wills) wake(key string) {
	id, _ := store.SplitKey(key)
	if changed := ws.wakeups[id]; changed != nil {
		close(changed)
		delete(ws.wakeups, id)
	}
}

// beginPublishing counts a will of a client as on its way until done is called, which makes the
// client's next connection wait. done must be called without locks.
func (ws *wills) beginPublishing(id string) (done func()) {
	ws.publishing[id]++
	return func() {
		ws.locked(func() {
			ws.publishing[id]--
			if ws.publishing[id] == 0 {
				delete(ws.publishing, id)
				ws.wake(id)
			}
		})
	}
}

// latestOwn returns the latest will of a client of this node, or nil.
func (ws *wills) latestOwn(key string) *will {
	w := ws.byKey[key]
	for w != nil && w.own == nil {
		w = w.next
	}
	return w
}

// findOwn returns the will of a connection of this node, or nil.
func (ws *wills) findOwn(key string, claim uint64) *will {
	w := ws.byKey[key]
	for w != nil && (w.own == nil || w.claim != claim) {
		w = w.next
	}
	return w
}

// blockingWills returns the wills of a client that must be published or revoked before the
// connection with a claim at a node gets its CONNACK. These are all unfinished ones of its other
// connections.
func (ws *wills) blockingWills(key string, node, claim uint64) (all []*will) {
	for w := ws.byKey[key]; w != nil; w = w.next {
		if !w.inLedger && (w.set.origin != node || w.claim != claim) {
			all = append(all, w)
		}
	}
	return all
}

// dropEarlier removes the wills of a client's connections from before a claim, so that they are
// never published. One of this node also leaves the copies at other nodes. The owner of the
// client's shard also marks that of another node as done in the shard's ledger.
func (ws *wills) dropEarlier(key string, claim uint64) {
	for next := ws.byKey[key]; next != nil; {
		w := next
		// Removing w clears its link to the next will.
		next = w.next
		switch {
		case w.claim >= claim:
		case w.own != nil:
			ws.discard(w)
		default:
			if ws.view.owns(store.ShardOf(key)) {
				// Its node may not hear of the later connection, and ask to publish it. revoke
				// queues the write that makes the ledger refuse that.
				ws.ledgers.revoke(w)
			}
			ws.remove(w)
		}
	}
}

// queueEnded queues the will of a connection that has ended for publication, with m as its message.
// It discards the will, and fails, if too many bytes of wills wait for a shard whose owner has long
// been silent.
func (ws *wills) queueEnded(w *will, m *store.Message) error {
	now, shard := time.Now(), store.ShardOf(w.key)
	switch {
	// This is the first will to wait, so the owner's silence counts from now.
	case ws.endedBytes[shard] == 0:
		ws.unansweredSince[shard] = now
	case ws.endedBytes[shard] > maxEndedBytes &&
		now.Sub(ws.unansweredSince[shard]) > ws.view.timeouts.lostNode:
		ws.discard(w)
		return errTooManyWills
	}
	// m has passed the broker's hooks, and replaces the will as it came. A nil end marks the
	// connection as ended.
	w.data, w.own.end = encodeWill(&store.Will{Message: m}), nil
	// The will must not overtake the messages that were sent until now.
	ws.outbound.nested(func() { w.own.lastSequence = ws.outbound.lastSequence })
	ws.endedBytes[shard] += w.size()
	ws.ended = append(ws.ended, w)
	ws.submitEnded()
	return nil
}

// latestAccepted returns the highest number of a client's connections that may have got their
// CONNACK, as far as this node knows. It also needs the lock of claims.
func (ws *wills) latestAccepted(key string) uint64 {
	client := digest(key)
	latest := max(ws.recent.claimOf(client), ws.claims.clients[store.ShardOf(key)].stampOf(client))
	if h, ok := ws.claims.granted(key); ok {
		latest = max(latest, h.number)
	}
	return latest
}

// mayLackWills reports whether some node may have wills of a shard of which this one has no copy.
func (ws *wills) mayLackWills(shard byte) bool {
	return ws.view.lacksLinks() || time.Since(ws.lastUnlinked) < ws.view.timeouts.lostNode ||
		!ws.keepsAll(shard)
}

// isOutdatedWill reports whether a Parcel has a will whose client is known to have connected again.
// The caller holds no lock.
func (ws *wills) isOutdatedWill(p *broker.Parcel) (outdated bool) {
	if b := p.Birth; b != nil && b.Connection != 0 && p.Message.Origin == store.OriginWill {
		ws.locked(func() { outdated = ws.recent.latestIncludingPast(b.Client) > b.Connection })
	}
	return outdated
}

// submitEnded begins to publish the wills of the connections that have ended. They must not
// overtake their clients' messages at QoS 0, which get no replies. So it first waits until all
// nodes have acknowledged a barrier, for one group of wills at a time.
func (ws *wills) submitEnded() {
	if ws.announcing || len(ws.ended) == 0 {
		return
	}
	ended := ws.ended
	ws.ended, ws.announcing = nil, true
	// announce takes its own locks, and calls back when the linked nodes have acknowledged.
	ws.afterUnlock(func() {
		ws.announcements.announce(frameBarrier, func(int) {
			ws.locked(func() { ws.submitAnnounced(ended) })
		})
	})
}

// submitAnnounced sends ended wills to the owners of their shards, now that all nodes have their
// clients' messages at QoS 0. A will goes back into the queue if an earlier message of its client
// at QoS 1 or 2 has not arrived yet.
func (ws *wills) submitAnnounced(ended []*will) {
	var oldest map[string]uint64
	// oldest has, by client id, the sequence number of the first message that has not arrived.
	ws.outbound.nested(func() { oldest = ws.outbound.oldestAwaited() })
	more := len(ws.ended) > 0
	for _, w := range ended {
		switch id, _ := store.SplitKey(w.key); {
		case w.set == nil: // It was discarded meanwhile.
		case oldest[id] != 0 && oldest[id] <= w.own.lastSequence:
			ws.ended = append(ws.ended, w)
		default:
			// The will is due, and requestDue sends it to the owner.
			ws.own.submit(w)
		}
	}
	ws.requestDue(ws.own, time.Now())
	// submitEnded may begin the next round.
	ws.announcing = false
	if more { // Those that only went back into the queue wait for the next tick.
		ws.submitEnded()
	}
}

// settle forgets a will that the ledger of its shard lists as published or revoked. If it is of a
// connection here that is still open, the other nodes have taken this one for lost, and that
// connection is closed.
func (ws *wills) settle(w *will) {
	// It is only a copy of another node's will.
	if w.own == nil {
		ws.remove(w)
		return
	}
	ws.claims.nested(func() {
		if c := ws.claims.find(w.key, w.claim); c != nil {
			// Node.Confirm then fails, so a retained message that has lain in the socket during a
			// pause cannot replace the will.
			c.willPublished = true
		}
	})
	if end := w.own.end; end != nil {
		ws.afterUnlock(func() { end(errWillPublished) })
	}
	// This also removes the copies at other nodes.
	ws.discard(w)
}

// tick does the periodic work for wills. It notes when a quorum or a link was last missing, and
// keeps the copies at other nodes up to date. It requests, or requests again, the publication of
// the due wills: those of this node, of its earlier runs, and of nodes that are lost.
func (ws *wills) tick(now time.Time) {
	if !ws.view.hasQuorum() {
		// Other nodes count as lost only timeouts.lostNode after this. The queue may not drain
		// without a quorum, so the discarded wills are taken out of it.
		ws.lastIsolated = now
		ws.ended = slices.DeleteFunc(ws.ended, func(w *will) bool { return w.set == nil })
	}
	if ws.view.lacksLinks() {
		// For a while after this, owners store the numbers of connections: see mayLackWills.
		ws.lastUnlinked = now
	}
	// Retire the recent connections of which all nodes have heard.
	ws.recent.expire(ws.view, now)
	// Choose the nodes that keep copies anew if that is needed, and send them what they lack.
	ws.updateKeepers()
	ws.submitEnded()
	// The held wills are those that an earlier run of this node has left.
	ws.requestHeld(now)
	for _, s := range ws.sets {
		if s == ws.own || ws.isLost(s, now) {
			ws.requestDue(s, now)
		}
	}
}

// linkUp starts to copy wills over a new link to another node. The cluster's time and the recent
// connections come first, by which that node recognizes outdated wills.
func (ws *wills) linkUp(to uint64) {
	ws.replicas[to] = &willReplica{orphans: ws.orphanedShards()}
	ws.view.send(to, ws.view.clock.frame())
	ws.recent.send(ws.view, to)
	ws.updateKeepers()
}

func (ws *wills) linkDown(to uint64, now time.Time) {
	delete(ws.replicas, to)
	ws.mustChooseKeepers = true
	if s := ws.sets[to]; s != nil {
		s.lastHeard, s.source = now, 0
	}
	for id := range ws.wakeups {
		ws.wake(id)
	}
}

// ownerChanged is called within coordinator.locked when a shard has another owner, or a new link to
// it. It makes the next tick repeat the requests to publish that shard's wills. If the owner is
// this node, the next connections of clients wait for their wills that are still in the shard's
// outbox.
func (ws *wills) ownerChanged(shard byte) {
	// The owner of a shard is one of the nodes that keep copies of its wills.
	ws.mustChooseKeepers = true
	for _, s := range ws.sets {
		s.shards[shard].requested = time.Time{}
	}
	if len(ws.own.shards[shard].wills) > 0 {
		ws.own.needsRequest.Add(shard) // The owner may have published some of them.
	}
	if ws.view.owns(shard) {
		ws.outbound.awaitInheritedWills(shard, ws.beginPublishing)
	}
}
