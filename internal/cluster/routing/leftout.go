package routing

import (
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/store/wire"
)

// A node that has left out another one may fail before it can report that gap. So it tells its
// linked nodes beforehand whom it leaves out, and they report it in its place once their own link
// to it ends. All these methods are called within coordinator.locked.
//
// To leave out a node is to acknowledge messages without it, after it has had no link for
// timeouts.grace and is forgotten. Its clean subscribers then have a gap. The report of a gap is a
// frame that makes the node disconnect them.

// announceLeftOut updates the set of nodes that this one has lost, and whose subscribers may
// therefore miss its messages, and sends it to the linked nodes if it has changed. If this node
// fails, they tell the lost ones in its place. A node leaves the set when it has answered on a new
// link, which begins with that report, or is no member any more. Each tick calls it.
func (g *gaps) announceLeftOut(now time.Time, pulse *Pulse) {
	v := g.view
	hasChanged := false
	for id, p := range v.peers {
		// The news gets half of the time until the node is forgotten. A node that shuts down has
		// ended all its links before.
		isLost := !p.downSince.IsZero() && now.Sub(p.downSince) >= v.timeouts.grace/2
		if isLost && !g.leftOut[id] {
			g.leftOut[id], hasChanged = true, true
		}
	}
	for id := range g.leftOut {
		// If all members are linked and id is not among them, it is no member.
		hasLeftCluster := !v.links[id] && !v.lacksLinks()
		// hasAnswered says that it has answered a ping on its present link.
		if hasLeftCluster || pulse.hasAnswered(id) {
			delete(g.leftOut, id)
			hasChanged = true
		}
	}
	if hasChanged {
		v.broadcast(g.leftOutFrame())
	}
}

// sendLeftOut tells a new link whom this node leaves out.
func (g *gaps) sendLeftOut(to uint64) {
	if len(g.leftOut) > 0 {
		g.view.send(to, g.leftOutFrame())
	}
}

func (g *gaps) leftOutFrame() []byte {
	return appendNumbers([]byte{frameLeftOut}, slices.Sorted(maps.Keys(g.leftOut))...)
}

func readLeftOut(d *wire.Decoder) (nodes []uint64) {
	for len(d.P) > 0 && !d.Bad {
		nodes = append(nodes, d.Uint())
	}
	return nodes
}

// reportInPlaceOf is called when the link to a node has ended. That node has listed others whose
// subscribers may have missed its messages, and may never be able to tell them. So this node does.
func (g *gaps) reportInPlaceOf(lost *peer) {
	for _, id := range lost.leavesOut {
		p := g.view.peers[id]
		switch {
		case id == g.view.id: // This node has got the report when that link began.
		case p == nil: // It is not linked, and gets the report when it is.
			// newPeer then marks it as needing the report.
			g.lastOmission = time.Now()
		default:
			// The report makes the node disconnect its clean subscribers. Without a link, it
			// follows on the next one.
			p.needsGapReport = true
			g.sendGapReport(id)
		}
	}
	lost.leavesOut = nil
}
