package routing

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/uniomq/unio/store"
)

// book has the wills of the clients of one node, its origin. The origin numbers them, and sends
// them to all others in this order. So a copy has all wills up to a number, and one number says
// which wills of a lost node are published.
type book struct {
	origin   uint64
	highest  uint64 // the book has all wills up to this number that have not ended
	position uint64 // how many changes of the origin it has; 0: the copy is not complete
	shards   [store.Shards]page
	open     store.ShardSet // whose owners must be asked
	flying   int            // bytes of requests without an answer

	source uint64    // the node that sends the copy
	heard  time.Time // when the origin was linked, or another node had a better copy
	doubt  time.Time // when this node has asked for a better copy
	lost   bool      // all wills are submitted
}

// page is the part of a book for one shard.
type page struct {
	wills  map[uint64]*will // by number
	due    []*will          // that the owner must publish
	upTo   uint64           // the ledger has all wills up to this number
	asked  time.Time        // zero: no answer is expected
	flying int              // bytes of the last request
}

// size returns about how many bytes a will has in a frame.
func (w *will) size() int { return len(w.key) + len(w.data) + 16 }

// all returns the wills in any order.
func (b *book) all() iter.Seq[*will] {
	return func(yield func(*will) bool) {
		for i := range b.shards {
			for _, w := range b.shards[i].wills {
				if !yield(w) {
					return
				}
			}
		}
	}
}

func byNumber(a, b *will) int { return cmp.Compare(a.number, b.number) }

func (ws *wills) add(b *book, w *will) {
	p := &b.shards[store.ShardOf(w.key)]
	if p.wills == nil {
		p.wills = make(map[uint64]*will)
	}
	w.book, w.next = b, ws.byKey[w.key]
	p.wills[w.number], ws.byKey[w.key] = w, w
}

// remove takes a will out of its book. Lists that have it skip it from then on.
func (ws *wills) remove(w *will) {
	delete(w.book.shards[store.ShardOf(w.key)].wills, w.number)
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
	w.book, w.next, w.data = nil, nil, nil
	ws.wake(w.key)
}

// close forgets a book.
func (ws *wills) close(b *book) {
	for w := range b.all() {
		ws.remove(w)
	}
	delete(ws.books, b.origin)
}

// reader is a node with a link, which gets copies of the books here.
type reader struct {
	// what is not sent yet of each book; nil: the level of the cluster is too low
	copying map[uint64]*copying
	has     uint64 // all wills of this node up to this number
}

// copying is a book on its way. The next part follows when the reader has got the last one.
type copying struct {
	book *book
	left []*will
}

// partSize is how many bytes of wills a frame has, and one will more.
const partSize = 64 << 10

// beginCopies sends the books of this node and of lost ones over a link, once.
func (n *Node) beginCopies(to uint64, r *reader) {
	if r.copying != nil {
		return
	}
	r.copying = make(map[uint64]*copying)
	n.o.Mesh.Send(to, numberFrame(frameTime, n.clock.now()))
	n.tellRecent(to)
	for origin, b := range n.wills.books {
		if origin == n.id || n.links[origin] == nil {
			r.copying[origin] = &copying{b, slices.SortedFunc(b.all(), byNumber)}
			n.copyPart(to, r, origin, true)
		}
	}
}

func (n *Node) copyPart(to uint64, r *reader, origin uint64, first bool) {
	c := r.copying[origin]
	if c == nil || n.wills.books[origin] != c.book {
		delete(r.copying, origin)
		return
	}
	p := &part{origin: origin, first: first, position: c.book.position}
	if p.wills, c.left = take(c.left); len(c.left) > 0 {
		p.highest = p.wills[len(p.wills)-1].number
	} else {
		p.highest, p.last = c.book.highest, true
		delete(r.copying, origin)
	}
	n.o.Mesh.Send(to, p.frame())
}

// take returns the first wills of a list that fill a frame, and the rest.
func take(all []*will) (some, rest []*will) {
	for size := 0; len(all) > 0 && size < partSize; all = all[1:] {
		if w := all[0]; w.book != nil {
			some, size = append(some, w), size+w.size()
		}
	}
	return some, all
}

// hold adds a will to the book of this node, and to its copies.
func (n *Node) hold(w *will) {
	b := n.wills.own
	b.highest++
	b.position++
	w.number = b.highest
	n.wills.add(b, w)
	frame := (&part{
		origin: n.id, last: true, position: b.position, highest: b.highest, wills: []*will{w},
	}).frame()
	for to, r := range n.wills.readers {
		if c := r.copying[n.id]; c != nil {
			c.left = append(c.left, w)
		} else if r.copying != nil {
			n.o.Mesh.Send(to, frame)
		}
	}
}

// discard removes a will from the book of this node, and from its copies.
func (n *Node) discard(w *will) {
	ws, shard := &n.wills, store.ShardOf(w.key)
	if w.own.end == nil {
		ws.waiting[shard] -= w.size()
	}
	ws.remove(w)
	ws.own.position++
	frame := discardFrame(shard, w.number, ws.own.position)
	for to, r := range ws.readers {
		if r.copying != nil {
			n.o.Mesh.Send(to, frame)
		}
	}
}

// awaitCopies waits until most nodes have a will, and the owner that grants the next claim. For
// that one, and if it is cut off, a node waits until claimTime after the claim has begun.
func (n *Node) awaitCopies(ctx context.Context, w *will, began time.Time) {
	id, _ := store.SplitKey(w.key)
	t := time.AfterFunc(claimTime-time.Since(began), func() { n.do(func() { n.wills.wake(id) }) })
	defer t.Stop()
	defer n.do(func() { delete(n.wills.uncopied, w.number) })
	n.await(ctx, id, func() bool {
		late := time.Since(began) >= claimTime
		owner := n.wills.readers[n.shards[store.ShardOf(w.key)].owner]
		if n.level < willsLevel || w.book == nil ||
			n.copied(w) && (late || owner == nil || owner.has >= w.number) {
			return true
		}
		n.wills.uncopied[w.number] = w
		return !n.inTouch() && late
	})
}

// copied reports whether enough nodes have a will of this one.
func (n *Node) copied(w *will) bool {
	copies := 0
	for _, r := range n.wills.readers {
		if r.has >= w.number {
			copies++
		}
	}
	return copies >= min(n.members/2, len(n.wills.readers)) && n.inTouch()
}

// learnCopied notes that another node has a part of a book.
func (n *Node) learnCopied(from, origin, highest uint64, last bool) {
	r := n.wills.readers[from]
	if r == nil {
		return
	}
	if !last {
		n.copyPart(from, r, origin, false)
	}
	if origin != n.id {
		return
	}
	if w := n.wills.uncopied[highest]; w != nil && highest == r.has+1 {
		n.wills.wake(w.key)
	} else if highest > r.has+1 {
		for _, w := range n.wills.uncopied {
			n.wills.wake(w.key)
		}
	}
	r.has = highest
}

// learnPart adds to the copy of a book. It comes from the origin, or from another node that has
// lost the origin.
func (n *Node) learnPart(from uint64, p *part) {
	ws := &n.wills
	n.o.Mesh.Send(from, copiedFrame(p.origin, p.highest, p.last))
	b := ws.books[p.origin]
	if p.first {
		if from != p.origin && (n.links[p.origin] != nil || b != nil && b.position >= p.position) {
			return
		}
		if b != nil {
			ws.close(b)
		}
		b = &book{origin: p.origin, source: from}
		ws.books[p.origin] = b
	}
	if b == nil || b.source != from || b.lost {
		return
	}
	for _, w := range p.wills {
		ws.add(b, w)
	}
	if b.highest, b.heard = p.highest, time.Now(); p.last {
		b.position = p.position
	}
}

func (n *Node) learnDiscard(from uint64, shard byte, number, position uint64) {
	b := n.wills.books[from]
	if b == nil || b.source != from {
		return
	}
	if w := b.shards[shard].wills[number]; w != nil {
		n.wills.remove(w)
	}
	if b.position != 0 {
		b.position = position
	}
}

// isLost reports whether this node must have the wills of another one published. It must not while
// a third one has a link to the origin, or a later copy. Then it would publish wills that their
// clients have discarded.
func (n *Node) isLost(b *book, now time.Time) bool {
	ws := &n.wills
	if n.links[b.origin] != nil {
		return false
	}
	if b.highest == 0 || b.lost && b.open.Empty() {
		ws.close(b)
		return false
	}
	if now.Sub(b.doubt) >= n.o.Grace/2 {
		b.doubt = now
		n.tell(positionFrame(b.origin, b.position))
	}
	if min(now.Sub(b.heard), now.Sub(ws.apart)) < n.lostTime() || n.doubts() {
		return false
	}
	if !b.lost {
		// Also shards without wills note the number, because other copies may be older.
		b.lost, b.open = true, store.AllShards
		for i := range b.shards {
			b.shards[i].due = slices.SortedFunc(maps.Values(b.shards[i].wills), byNumber)
		}
	}
	return true
}

// learnPosition compares the copy of another node with that of this one.
func (n *Node) learnPosition(from, origin, position uint64) {
	b, here := n.wills.books[origin], uint64(0)
	switch {
	case n.links[origin] != nil:
		here = math.MaxUint64
	case b != nil:
		here = b.position
	}
	if here > position {
		n.o.Mesh.Send(from, positionFrame(origin, here))
	} else if here < position && b != nil {
		b.heard = time.Now()
	}
}

// submit adds a will to those that the owner must publish.
func (b *book) submit(w *will) {
	shard := store.ShardOf(w.key)
	b.shards[shard].due = append(b.shards[shard].due, w)
	b.open.Add(shard)
}

// maxFlying is how many bytes of requests for one book may be without an answer.
const maxFlying = 4 << 20

// request sends the due wills of a book to the owners of their shards.
func (n *Node) request(b *book, now time.Time) {
	b.open.All(func(shard byte) bool {
		n.requestOf(b, shard, now)
		return true
	})
}

func (n *Node) requestOf(b *book, shard byte, now time.Time) {
	p, owner := &b.shards[shard], n.shards[shard].owner
	if now.Sub(p.asked) < n.o.Grace || b == n.wills.own && n.level < willsLevel {
		return
	}
	b.flying, p.flying = b.flying-p.flying, 0
	if n.links[owner] == nil || b.flying > maxFlying {
		return
	}
	r := &request{origin: b.origin, shard: shard}
	var rest []*will
	if r.wills, rest = take(p.due); b.lost && len(rest) > 0 {
		r.upTo = r.wills[len(r.wills)-1].number
	} else if b.lost {
		r.upTo = b.highest
	}
	frame := r.frame()
	b.flying, p.flying, p.asked = b.flying+len(frame), len(frame), now
	n.o.Mesh.Send(owner, frame)
}

// learnEntry takes what the ledger of a shard says about a book.
func (n *Node) learnEntry(from uint64, shard byte, e *entry) {
	ws, now := &n.wills, time.Now()
	b := ws.books[e.origin]
	if b == nil || b != ws.own && !b.lost {
		return
	}
	p := &b.shards[shard]
	for number := range e.numbers {
		if w := p.wills[number]; w != nil {
			n.settled(w)
		}
	}
	if e.upTo > p.upTo {
		p.upTo = e.upTo
		for number, w := range p.wills {
			if number <= e.upTo {
				n.settled(w)
			}
		}
	}
	p.due = slices.DeleteFunc(p.due, func(w *will) bool { return w.book == nil })
	if from != n.shards[shard].owner {
		return
	}
	b.flying, p.flying, p.asked = b.flying-p.flying, 0, time.Time{}
	switch {
	case len(p.due) == 0 && (b == ws.own || p.upTo >= b.highest):
		p.due = nil
		b.open.Remove(shard)
	case b == ws.own || n.isLost(b, now):
		n.requestOf(b, shard, now)
	}
	if b == ws.own {
		ws.unanswered[shard] = now
	}
}
