package routing

import (
	"slices"

	"github.com/uniomq/unio/store"
)

// fullCopies is the willCopies below clusterlevel.Fleets. Each node has all wills of all others.
type fullCopies struct{ *wills }

// begin sends the wills of this node, and those of lost ones.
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
