package routing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// The will of a session that is not stored is in the memory of all nodes (books.go). The owner of
// the client's shard publishes it, through the outbox, and notes that in the same transaction
// (ledger.go). So it does not matter how many nodes ask for it, and how often:
//
//   - the node of the client, when the connection has ended;
//   - all others, when that node is lost.
//
// A later connection of the client waits for the will. If that takes too long, the owner notes the
// will without publishing it. See ADR 83.

// willsLevel is the level from which on nodes share wills. Before it, each one publishes its own.
const willsLevel = 2

// wills is what a Node knows of wills. Node.mu guards it.
type wills struct {
	own     *book
	books   map[uint64]*book   // by origin, own included
	byKey   map[string]*will   // of all books; see will.next
	readers map[uint64]*reader // by link
	ledgers [store.Shards]ledger
	recent  recent

	uncopied map[uint64]*will // of own, whose clients wait for CONNACK; by number

	ended   []*will           // of own, which may still overtake the client's last messages
	asking  bool              // an announcement is on its way for some that were in ended
	waiting [store.Shards]int // bytes of the ended wills of own
	// since when these wait without an answer of the owner
	unanswered [store.Shards]time.Time
	apart      time.Time // when this node was out of touch with the cluster for the last time

	moving  map[string]int           // how many wills of a client id are being published here
	changed map[string]chan struct{} // closed when something changes for a client id
}

// will is one in a book.
type will struct {
	book   *book
	next   *will // with the same key
	key    string
	data   []byte // see encodeWill
	number uint64 // in the book
	claim  uint64
	own    *ownWill // nil: the client is not of this node
	noted  bool     // this node has written it into the ledger
}

// ownWill is what only the node of the client knows of a will.
type ownWill struct {
	end    func(error) // ends the connection; nil: it has ended
	launch uint64      // the last flight before the end of the connection
}

func (ws *wills) init(id uint64) {
	ws.own = &book{origin: id, source: id}
	ws.books = map[uint64]*book{id: ws.own}
	ws.byKey, ws.readers = make(map[string]*will), make(map[uint64]*reader)
	ws.moving, ws.changed = make(map[string]int), make(map[string]chan struct{})
	ws.uncopied, ws.apart = make(map[uint64]*will), time.Now()
}

// SharesWills reports whether all nodes have willsLevel. It implements an optional method of
// broker.Cluster.
func (n *Node) SharesWills() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.level >= willsLevel
}

// lostTime is how long a node is silent until its wills are published. A broken link is mended or
// relayed sooner.
func (n *Node) lostTime() time.Duration { return 3 * n.o.Grace }

// inTouch reports whether this node is in the part of the cluster that can write.
func (n *Node) inTouch() bool { return 2*len(n.links) > n.members || n.knowsAll() }

// Accept is called before CONNACK. It implements an optional method of broker.Cluster.
func (n *Node) Accept(
	ctx context.Context, key string, claim uint64, w *store.Will, end func(error),
) {
	id, _ := store.SplitKey(key)
	n.await(ctx, id, func() bool { return n.wills.moving[id] == 0 })
	var began time.Time
	var held *will
	n.do(func() {
		c := n.claims[key]
		if c == nil || c.number != claim {
			return // the connection ends
		}
		// Without an answer of the owner, or if it has no link to the node of an earlier will,
		// nobody has ended the earlier connection.
		unended := !c.done && !c.stored || len(n.earlierWills(key, n.id, claim)) > 0
		if unended && n.level >= willsLevel {
			n.tell(replacedFrame(claim, key))
			n.replaceEarlier(key, claim)
		}
		began = c.since
		c.grant() // also if nobody has answered
		n.noteRecent(key, claim)
		if w != nil {
			held = &will{key: key, data: encodeWill(w), claim: claim}
			held.own = &ownWill{end: end}
			n.hold(held)
		}
	})
	if held != nil {
		n.awaitCopies(ctx, held, began)
	}
}

// await waits until so returns true, for as long as a claim may. so is called with the lock, and
// again after each change for the client id.
func (n *Node) await(ctx context.Context, id string, so func() bool) bool {
	var late <-chan time.Time
	for {
		var changed chan struct{}
		n.do(func() {
			if so() {
				return
			}
			if changed = n.wills.changed[id]; changed == nil {
				changed = make(chan struct{})
				n.wills.changed[id] = changed
			}
		})
		if changed == nil {
			return true
		}
		if late == nil {
			late = time.After(n.patience())
		}
		select {
		case <-changed:
			continue
		case <-late:
		case <-ctx.Done():
		case <-n.stop:
		}
		n.do(func() { n.wills.wake(id) }) // so that the channel does not stay
		return false
	}
}

// wake wakes those who wait for a client. key may be its id.
func (ws *wills) wake(key string) {
	id, _ := store.SplitKey(key)
	if changed := ws.changed[id]; changed != nil {
		close(changed)
		delete(ws.changed, id)
	}
}

// Publishing makes the next connection of a client wait until done is called. It implements an
// optional method of broker.Cluster.
func (n *Node) Publishing(id string) (done func()) {
	n.do(func() { done = n.publishing(id) })
	return done
}

func (n *Node) publishing(id string) (done func()) {
	ws := &n.wills
	ws.moving[id]++
	return func() {
		n.do(func() {
			if ws.moving[id]--; ws.moving[id] == 0 {
				delete(ws.moving, id)
				ws.wake(id)
			}
		})
	}
}

// ownWill returns the latest will of a client of this node, or nil.
func (n *Node) ownWill(key string) *will {
	w := n.wills.byKey[key]
	for w != nil && w.own == nil {
		w = w.next
	}
	return w
}

// maxWaiting is how many bytes of wills may wait for a shard that does not answer.
const maxWaiting = 256 << 10

var errTooManyWills = errors.New("too many wills are queued for the other nodes")

// EndWill says that a connection with a will has ended. It implements an optional method of
// broker.Cluster.
func (n *Node) EndWill(key string, claim uint64, m *store.Message) (kept bool, err error) {
	n.do(func() {
		ws, now, shard := &n.wills, time.Now(), store.ShardOf(key)
		kept = n.level >= willsLevel
		w := n.ownWill(key)
		for w != nil && (w.own == nil || w.claim != claim) {
			w = w.next
		}
		switch {
		case w == nil: // it is published already, or never
			return
		case m == nil || !kept:
			n.discard(w)
			return
		case ws.waiting[shard] == 0:
			ws.unanswered[shard] = now
		case ws.waiting[shard] > maxWaiting && now.Sub(ws.unanswered[shard]) > n.lostTime():
			n.discard(w)
			err = errTooManyWills
			return
		}
		w.data, w.own.end, w.own.launch = encodeWill(&store.Will{Message: m}), nil, n.launches
		ws.waiting[shard] += w.size()
		ws.ended = append(ws.ended, w)
		n.followMessages(now)
	})
	return kept, err
}

// followMessages hands the ended wills to the owners as soon as they cannot overtake messages of
// their clients. After a partition, it also waits for what the others tell: see recent.
func (n *Node) followMessages(now time.Time) {
	ws := &n.wills
	if ws.asking || len(ws.ended) == 0 ||
		len(n.links) < n.members && now.Sub(ws.apart) < n.lostTime() {
		return
	}
	ended := ws.ended
	ws.ended, ws.asking = nil, true
	answered := func() { // all nodes have the messages at QoS 0
		first := make(map[string]uint64) // flight of each client
		for f := range n.waiting {
			if f.relayed {
				continue
			}
			if id := f.parcel.Message.ClientID; first[id] == 0 || f.launch < first[id] {
				first[id] = f.launch
			}
		}
		more := len(ws.ended) > 0
		for _, w := range ended {
			switch id, _ := store.SplitKey(w.key); {
			case w.book == nil:
			case first[id] != 0 && first[id] <= w.own.launch:
				ws.ended = append(ws.ended, w)
			default:
				ws.own.submit(w)
			}
		}
		now := time.Now()
		n.request(ws.own, now)
		if ws.asking = false; more { // otherwise the next tick goes on
			n.followMessages(now)
		}
	}
	n.after = append(n.after, func() { n.announce(frameAsk, func(int) { n.do(answered) }) })
}

// earlierWills returns the wills of a client that must not come after the CONNACK of a claim.
func (n *Node) earlierWills(key string, node, claim uint64) (all []*will) {
	for w := n.wills.byKey[key]; w != nil; w = w.next {
		if !w.noted && (w.book.origin != node || w.claim != claim) {
			all = append(all, w)
		}
	}
	return all
}

// willTime is how long a claim waits for the node with an earlier will to have it published.
const willTime = 2 * time.Second

// awaitWills waits until the earlier wills of a client have arrived, or will never be published. It
// returns false if the claim must not be granted yet.
func (n *Node) awaitWills(key string, node, claim uint64) bool {
	id, _ := store.SplitKey(key)
	late := false
	giveUp := func(anyway bool) {
		n.do(func() {
			// While another node is missing, a healthy one delays its wills: see followMessages.
			late = anyway || len(n.links) >= n.members
			n.wills.wake(id)
		})
	}
	defer time.AfterFunc(willTime, func() { giveUp(false) }).Stop()
	defer time.AfterFunc(willTime+n.lostTime(), func() { giveUp(true) }).Stop()
	holds := true
	return n.await(context.Background(), id, func() bool {
		h := n.holders[key]
		if holds = h.node == node && h.number == claim; !holds {
			return true
		}
		earlier := n.earlierWills(key, node, claim)
		for _, w := range earlier {
			if late || n.links[w.book.origin] == nil {
				n.revoke(w)
			}
		}
		return len(earlier) == 0 && n.wills.moving[id] == 0
	}) && holds
}

// errWillPublished ends a connection that the other nodes have given up.
var errWillPublished = fmt.Errorf("this node was cut off from its cluster, which treated the "+
	"connection as lost: %w", mqtt.ServerBusy)

// settled forgets a will that the ledger has.
func (n *Node) settled(w *will) {
	if w.own == nil {
		n.wills.remove(w)
		return
	}
	if c := n.claims[w.key]; c != nil && c.number == w.claim {
		c.lost = true
	}
	if end := w.own.end; end != nil {
		n.after = append(n.after, func() { end(errWillPublished) })
	}
	n.discard(w)
}

// EndWills ends the connections whose wills this node keeps, and waits until these are published.
// Call it before the node stops. The other nodes publish what is left.
func (n *Node) EndWills(ctx context.Context) {
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for {
		left := false
		n.do(func() {
			for w := range n.wills.own.all() {
				if end := w.own.end; end != nil {
					n.after = append(n.after, func() { end(mqtt.ServerShuttingDown) })
				}
				left = n.inTouch()
			}
		})
		if !left {
			return
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
	}
}

// tickWills does what is late.
func (n *Node) tickWills(now time.Time) {
	ws := &n.wills
	if !n.inTouch() {
		ws.apart = now
		ws.ended = slices.DeleteFunc(ws.ended, func(w *will) bool { return w.book == nil })
	}
	n.expireRecent(now)
	n.tellTime(now)
	if n.level >= willsLevel {
		for to, r := range ws.readers {
			n.beginCopies(to, r)
		}
	}
	n.followMessages(now)
	for _, b := range ws.books {
		if b == ws.own || n.isLost(b, now) {
			n.request(b, now)
		}
	}
}

// willsUp is called for a new link to another node.
func (n *Node) willsUp(to uint64) {
	r := new(reader)
	n.wills.readers[to] = r
	if n.level >= willsLevel {
		n.beginCopies(to, r)
	}
}

// willsDown is called when a link has ended.
func (n *Node) willsDown(to uint64, now time.Time) {
	ws := &n.wills
	delete(ws.readers, to)
	if b := ws.books[to]; b != nil {
		b.heard = now
	}
	for id := range ws.changed {
		ws.wake(id)
	}
}

// willsMoved is called when a shard has another owner, or a new link to it.
func (n *Node) willsMoved(shard byte) {
	ws := &n.wills
	for _, b := range ws.books {
		b.shards[shard].asked = time.Time{}
	}
	if len(ws.own.shards[shard].wills) > 0 {
		ws.own.open.Add(shard) // the owner may have published some of them
	}
	if n.shards[shard].owner != n.id {
		return
	}
	for id, f := range n.outbox { // that an earlier owner has left
		if id.shard == shard && f.done == nil && f.parcel.Message.Origin == store.OriginWill {
			done := n.publishing(f.parcel.Message.ClientID)
			f.done, f.until = func(error) { done() }, time.Now().Add(n.o.Timeout)
			n.waiting[f] = struct{}{}
		}
	}
}
