package routing

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
)

// The nodes that have a copy of a shard's wills are its keepers. The owner of the shard publishes a
// will on request: of the origin when the connection has ended, or of a keeper when the origin is
// lost. It answers with an entry of the shard's ledger, a stored list of the wills that are
// published or revoked. A claim is a node's request to that owner to let a client connect, and
// timeouts.claim is how long a node that is cut off waits for the answer. timeouts.grace is the
// time within which a node notices that a link has ended. timeouts.lostNode is how long a node must
// be silent until the others publish its wills.

// willSet has the wills of the clients of one node, its origin. The origin numbers them, and sends
// them to the others in this order. So a copy has all wills of its shards up to a number, and one
// number says which wills of a lost node are published.
type willSet struct {
	origin  uint64
	highest uint64 // The set has all wills up to this number that have not ended.
	// position is how many changes of the origin the set has.
	position      uint64
	presentShards store.ShardSet // The set has these shards.
	shards        [store.Shards]shardWills
	needsRequest  store.ShardSet // The owners of these shards must get a request.
	inflightBytes int            // This is the size of the requests without an answer.

	source uint64 // This node sends the copy. It is 0 once the link of the origin has ended.
	// lastHeard is when the origin was last linked, or another node had a later copy.
	lastHeard time.Time
	// lastCompared is when this node last asked the others whether they have a later copy.
	lastCompared time.Time
	lost         bool // The origin is lost, and all wills are submitted.
}

// shardWills is the part of a willSet for one shard.
type shardWills struct {
	wills         map[uint64]*will // The key is the number.
	due           []*will          // The owner must publish these.
	upTo          uint64           // The ledger has all wills up to this number.
	requested     time.Time        // It is zero while no answer is expected.
	inflightBytes int              // This is the size of the last request.

	changedAt uint64       // This is the position of the shard's last change, or a later one.
	lastAdded uint64       // This is the number of the shard's last will. Only the origin knows it.
	passedOn  shardVersion // It is zero unless a node other than the origin has sent the shard.
	lastHeard time.Time    // This is when another node had a later copy of the shard.
}

// size returns about how many bytes a will has in a frame.
func (w *will) size() int { return len(w.key) + len(w.data) + 16 }

// all returns the wills in any order.
func (s *willSet) all() iter.Seq[*will] {
	return func(yield func(*will) bool) {
		for i := range s.shards {
			for _, w := range s.shards[i].wills {
				if !yield(w) {
					return
				}
			}
		}
	}
}

func byNumber(a, b *will) int { return cmp.Compare(a.number, b.number) }

func (ws *wills) add(s *willSet, w *will) {
	p := &s.shards[store.ShardOf(w.key)]
	if p.wills == nil {
		p.wills = make(map[uint64]*will)
	}
	w.set, w.next = s, ws.byKey[w.key]
	p.wills[w.number], ws.byKey[w.key] = w, w
}

// remove takes a will out of its set, and out of the linked list of its client's wills, and wakes
// the connections that wait for it. Other lists that have it skip it from then on, because its set
// is nil.
func (ws *wills) remove(w *will) {
	delete(w.set.shards[store.ShardOf(w.key)].wills, w.number)
	switch before := ws.byKey[w.key]; {
	case before != w:
		for before.next != w {
			before = before.next
		}
		before.next = w.next
	case w.next != nil:
		ws.byKey[w.key] = w.next
	default:
		delete(ws.byKey, w.key)
	}
	w.set, w.next, w.data = nil, nil, nil
	ws.wake(w.key)
}

// removeSet forgets a set with all its wills.
func (ws *wills) removeSet(s *willSet) {
	for w := range s.all() {
		ws.remove(w)
	}
	delete(ws.sets, s.origin)
}

// willReplica is a node with a link, which gets copies of the sets here.
type willReplica struct {
	keeperState
	// The node has all wills of this one up to this number, of the shards in
	// keeperState.confirmedShards.
	confirmedUpTo uint64
	incoming      []*will // These are of a shard that the node is sending.
}

// has reports whether the node has confirmed a will of this one.
func (r *willReplica) has(w *will) bool {
	return r.confirmedUpTo >= w.number && r.confirmedShards.Has(store.ShardOf(w.key))
}

// partSize is how many bytes of wills a frame has, and one will more.
func partSize() int { return sizes.Choose("frame of wills", 64<<10, 32) }

// takeFrameOfWills returns the first wills of a list that fill a frame, and the rest. It skips
// removed ones.
func takeFrameOfWills(all []*will) (some, rest []*will) {
	for size := 0; len(all) > 0 && size < partSize(); all = all[1:] {
		if w := all[0]; w.set != nil {
			some, size = append(some, w), size+w.size()
		}
	}
	return some, all
}

// addOwn numbers the will of a new connection, adds it to the set of this node, and sends it to the
// nodes that keep copies of its shard.
func (ws *wills) addOwn(w *will) {
	s := ws.own
	s.highest++
	s.position++ // It counts all changes, by which copies tell which of them is more recent.
	w.number = s.highest
	ws.add(s, w)
	frame := newWill{origin: s.origin, position: s.position, highest: s.highest, will: w}.frame()
	shard := store.ShardOf(w.key)
	// Copies of a shard are compared by changedAt. A node is relieved of the shard only when the
	// other keepers have confirmed lastAdded.
	s.shards[shard].changedAt, s.shards[shard].lastAdded = s.position, w.number
	for to, r := range ws.replicas {
		if r.sent.Has(shard) {
			ws.view.send(to, frame)
		}
	}
}

// discard removes a will from the set of this node, and tells the nodes that keep copies of its
// shard to do the same.
func (ws *wills) discard(w *will) {
	shard := store.ShardOf(w.key)
	// Its connection has ended, so queueEnded has counted it among the bytes that wait.
	if w.own.end == nil {
		ws.endedBytes[shard] -= w.size()
	}
	ws.remove(w)
	// position counts all changes, by which copies tell which of them is more recent.
	ws.own.position++
	ws.own.shards[shard].changedAt = ws.own.position
	frame := discardFrame(shard, w.number, ws.own.position)
	for to, r := range ws.replicas {
		if r.sent.Has(shard) {
			ws.view.send(to, frame)
		}
	}
}

// awaitCopies delays the CONNACK of a connection until enough other nodes have its will to publish
// it if this one fails. It also waits until the owner of the client's shard has it, who must know
// it to grant the client's next claim. For that owner, and without a quorum, it waits only until
// timeouts.claim after began. The caller holds no lock.
func (ws *wills) awaitCopies(ctx context.Context, w *will, began time.Time) {
	id, _ := store.SplitKey(w.key)
	limit := ws.view.timeouts.claim
	// The condition below runs only when the client id is woken, so a timer wakes it at the limit.
	t := time.AfterFunc(limit-time.Since(began), func() { ws.locked(func() { ws.wake(id) }) })
	defer t.Stop()
	defer ws.locked(func() { delete(ws.awaitingCopies, w.number) })
	// The result is ignored: if the wait times out, the client is accepted with fewer copies.
	ws.await(ctx, id, func() bool {
		late := time.Since(began) >= limit
		// owner is nil if it is this node, is unknown, or has no link. w.set is nil if the will was
		// removed meanwhile.
		owner := ws.replicas[ws.view.owner(store.ShardOf(w.key))]
		if w.set == nil || ws.hasEnoughCopies(w) && (late || owner == nil || owner.has(w)) {
			return true
		}
		ws.awaitingCopies[w.number] = w // Each confirmation of a copy then wakes this wait.
		return !ws.view.hasQuorum() && late
	})
}

// hasEnoughCopies reports whether enough nodes have a will of this one.
func (ws *wills) hasEnoughCopies(w *will) bool {
	copies := 0
	for _, r := range ws.replicas {
		if r.has(w) {
			copies++
		}
	}
	return copies >= ws.copiesNeeded(store.ShardOf(w.key)) && ws.view.hasQuorum()
}

// learnCopied handles a node's confirmation that it has the new will with a number, and wakes the
// client whose CONNACK waits for that copy.
func (ws *wills) learnCopied(from, number uint64) {
	r := ws.replicas[from]
	if r == nil {
		return
	}
	r.confirmedUpTo = number
	if w := ws.awaitingCopies[number]; w != nil {
		ws.wake(w.key)
	}
}

func (ws *wills) wakeAwaitingCopies() {
	for _, w := range ws.awaitingCopies {
		ws.wake(w.key)
	}
}

// learnNewWill adds a will to this node's copy of the sender's set, and confirms the frame.
func (ws *wills) learnNewWill(from uint64, n newWill) {
	ws.view.send(from, copiedFrame(n.origin, n.highest))
	s := ws.sets[n.origin]
	// Only a copy that the sender's present link feeds follows its changes.
	if s == nil || s.source != from || s.lost {
		return
	}
	// A shard that another node has passed on meanwhile is complete.
	if shard := &s.shards[store.ShardOf(n.will.key)]; shard.passedOn.position == 0 {
		ws.add(s, n.will)
		shard.changedAt = n.position
	}
	// isLost counts the origin's silence from lastHeard.
	s.highest, s.position, s.lastHeard = n.highest, n.position, time.Now()
}

// learnDiscard removes a will from this node's copy of the sender's set, because its client has
// left in good order or it is published. position is the number of changes that the sender's set
// has had.
func (ws *wills) learnDiscard(from uint64, shard byte, number, position uint64) {
	s := ws.sets[from]
	// Only a copy that the sender's present link feeds follows its changes.
	if s == nil || s.source != from {
		return
	}
	if w := s.shards[shard].wills[number]; w != nil {
		ws.remove(w)
	}
	s.position, s.shards[shard].changedAt = position, position
}

// isLost reports whether the origin of a set of wills has been silent for so long that this node
// must have them published. The first time, it marks them all as due. It must not while a third
// node has a link to the origin, or a more recent copy, because it would publish wills that their
// clients have discarded. So it periodically sends the others how recent its copy is, and their
// objections reset s.lastHeard. It also removes a set of which nothing is left to publish.
func (ws *wills) isLost(s *willSet, now time.Time) bool {
	if ws.view.links[s.origin] {
		return false
	}
	if !s.hasHadWills() || s.lost && s.needsRequest.Empty() {
		ws.removeSet(s)
		return false
	}
	// timeouts.lostNode is three times grace, so several reports can be answered within it.
	if now.Sub(s.lastCompared) >= ws.view.timeouts.grace/2 {
		s.lastCompared = now
		ws.view.broadcast(positionsOf(s).frame())
	}
	// Time in which this node had no quorum does not count.
	silence := min(now.Sub(s.lastHeard), now.Sub(ws.lastIsolated))
	// After a pause, the objections of the others may still be unread.
	if silence < ws.view.timeouts.lostNode || ws.view.hasStaleOwners() {
		return false
	}
	if !s.lost {
		s.lost = true
		for shard := range s.presentShards.All {
			// This makes the shard's wills due, so that requestDue sends them to its owner.
			s.submitShard(shard)
		}
	}
	return true
}

// learnOriginLinked handles the objection of a node that still has a link to the origin of a set.
// The origin is not lost then, so this node puts off publishing its copy.
func (ws *wills) learnOriginLinked(origin uint64) {
	if s := ws.sets[origin]; s != nil {
		// isLost counts the origin's silence from here.
		s.lastHeard = time.Now()
	}
}

// submit adds a will to those that the owner must publish.
func (s *willSet) submit(w *will) {
	shard := store.ShardOf(w.key)
	s.shards[shard].due = append(s.shards[shard].due, w)
	s.needsRequest.Add(shard)
}

// maxRequestBytes is how many bytes of requests for one set may be without an answer.
const maxRequestBytes = 4 << 20

// requestDue sends the due wills of a set to the owners of their shards.
func (ws *wills) requestDue(s *willSet, now time.Time) {
	s.needsRequest.All(func(shard byte) bool {
		ws.requestDueInShard(s, shard, now)
		return true
	})
}

// requestDueInShard asks the owner of a shard to publish the next frame of a set's due wills. It
// waits while an earlier request may still be answered, while another node has a more recent copy
// of the shard, while the owner has no link, and while too many bytes of requests are open. Ticks
// call it again.
func (ws *wills) requestDueInShard(s *willSet, shard byte, now time.Time) {
	p, owner := &s.shards[shard], ws.view.owner(shard)
	// A request gets timeouts.grace for its answer.
	if now.Sub(p.requested) < ws.view.timeouts.grace ||
		now.Sub(p.lastHeard) < ws.view.timeouts.lostNode {
		return
	}
	// An earlier request without an answer counts as lost.
	s.inflightBytes -= p.inflightBytes
	p.inflightBytes = 0
	if !ws.view.links[owner] || s.inflightBytes > maxRequestBytes {
		return
	}
	r := &publishRequest{origin: s.origin, shard: shard}
	var rest []*will
	r.wills, rest = takeFrameOfWills(p.due)
	// For a lost origin, the request says that it has all wills up to a number. The owner then
	// refuses the others up to there, which only older copies still have.
	if s.lost && len(rest) > 0 {
		r.upTo = r.wills[len(r.wills)-1].number
	} else if s.lost {
		r.upTo = s.versionOf(shard).highest
	}
	frame := r.frame()
	s.inflightBytes += len(frame)
	p.inflightBytes, p.requested = len(frame), now
	ws.view.send(owner, frame)
}

// learnEntry handles the answer of a shard's owner to a request to publish wills. e lists the wills
// of one origin that are published or revoked, and this node forgets them. If the sender still owns
// the shard, the request is over, and the next one follows if more wills are due.
func (ws *wills) learnEntry(from uint64, shard byte, e *ledgerEntry) {
	ws.settleHeld(shard, e) // The origin may be an earlier run of this node.
	now := time.Now()
	s := ws.sets[e.origin]
	// The copy of a node that is not lost changes only when that node says so.
	if s == nil || s != ws.own && !s.lost {
		return
	}
	p := &s.shards[shard]
	// settle forgets a will, and closes its connection if that is still open here.
	for number := range e.numbers {
		if w := p.wills[number]; w != nil {
			ws.settle(w)
		}
	}
	// The origin was taken for lost, and all its wills up to this number are done.
	if e.upTo > p.upTo {
		p.upTo = e.upTo
		for number, w := range p.wills {
			if number <= e.upTo {
				ws.settle(w)
			}
		}
	}
	// A settled will has no set any more.
	p.due = slices.DeleteFunc(p.due, func(w *will) bool { return w.set == nil })
	if from != ws.view.owner(shard) {
		return
	}
	s.inflightBytes -= p.inflightBytes
	p.inflightBytes, p.requested = 0, time.Time{}
	switch {
	// For a lost origin, the ledger must also cover all numbers of this copy, so that it refuses
	// the wills that only older copies have.
	case len(p.due) == 0 && (s == ws.own || p.upTo >= s.versionOf(shard).highest):
		p.due = nil
		s.needsRequest.Remove(shard)
	case s == ws.own || ws.isLost(s, now):
		ws.requestDueInShard(s, shard, now)
	}
	if s == ws.own {
		// The owner answers, so queueEnded goes on accepting wills beyond maxEndedBytes.
		ws.unansweredSince[shard] = now
	}
}
