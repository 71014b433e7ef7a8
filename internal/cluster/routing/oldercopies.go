package routing

import (
	"slices"

	"github.com/uniomq/unio/store"
)

// A willSet has the wills of the clean sessions of one node, its origin, which numbers them.
// wills.sets has this node's own set and its copies of others, by origin. A willReplica is what
// this node has sent to one linked node, and a setPart is one frame of a set.

// fullCopies is the willCopies below clusterlevel.Fleets. Each node has all wills of all others.
type fullCopies struct{ *wills }

// begin starts to send a new link the whole set of this node's wills, and the sets that it keeps
// for lost nodes.
func (f fullCopies) begin(to uint64, r *willReplica) {
	r.sent, r.confirmedShards, r.awaitsLastPart = store.AllShards, store.AllShards, true
	for origin, s := range f.sets {
		if origin == f.view.id || !f.view.links[origin] {
			r.copying[origin] = &wholeSetCopy{s, slices.SortedFunc(s.all(), byNumber)}
			f.copyPart(to, r, origin, true)
		}
	}
}

func (fullCopies) update() {}

// copiesNeeded returns so many that they are a majority of the nodes, with this one.
func (f fullCopies) copiesNeeded(byte) int { return min(f.view.members/2, len(f.replicas)) }

func (fullCopies) positionFrame(s *willSet) []byte { return positionFrame(s.origin, s.position) }

// wholeSetCopy is a set of wills that is being sent to a node. The next part follows when the node
// has confirmed the last one.
type wholeSetCopy struct {
	set  *willSet
	left []*will
}

// copyPart sends a node the next frame of a set of wills that it gets whole, and ends the copy with
// the last one. It gives up if the set was replaced or removed meanwhile. first marks the frame
// that makes the node drop its earlier copy.
func (ws *wills) copyPart(to uint64, r *willReplica, origin uint64, first bool) {
	c := r.copying[origin]
	if c == nil || ws.sets[origin] != c.set {
		delete(r.copying, origin)
		return
	}
	p := &setPart{origin: origin, first: first, position: c.set.position}
	p.wills, c.left = takeFrameOfWills(c.left)
	// highest tells the node up to which number its copy is complete. The wills are sorted.
	if len(c.left) > 0 {
		p.highest = p.wills[len(p.wills)-1].number
	} else {
		p.highest, p.last = c.set.highest, true
		delete(r.copying, origin)
	}
	ws.view.send(to, p.frame())
}

// beginWholeCopy replaces the copy of a set by an empty one, which the parts from p on fill. It
// returns false, and changes nothing, if a third node passes on a set of which this one has a
// better source: a link to the origin, or a copy that is at least as recent.
func (ws *wills) beginWholeCopy(from uint64, p *setPart) bool {
	s := ws.sets[p.origin]
	// position counts the changes that a copy has.
	needless := ws.view.links[p.origin] || s != nil && s.position >= p.position
	if from != p.origin && needless {
		return false
	}
	if s != nil {
		ws.removeSet(s)
	}
	// Only the parts that come from source are added to the copy.
	ws.sets[p.origin] = &willSet{origin: p.origin, source: from, presentShards: store.AllShards}
	return true
}
