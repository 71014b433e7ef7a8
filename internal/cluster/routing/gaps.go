package routing

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
)

// Publishers wait only for some time for a node without a link: see forget. If the node comes back,
// its sessions that are not stored may have missed messages that were acknowledged. The others tell
// it so before they send it more, and it disconnects these clients.
//
// A node that is cut off from most voters does not wait for that, because the cut may last. It
// disconnects these clients at once, and their next SUBACK waits for the voters. When it is back,
// it disconnects the clients whose retained messages it may have lost.

// gaps is what a node knows about that.
type gaps struct {
	routing   sync.Mutex           // guards last among the readers of Node.mu
	last      time.Time            // when a message has left out a node
	forgotten map[uint64]time.Time // when nodes were forgotten that had got all until then
	present   time.Time            // when this node has run among most others
	returned  time.Time            // when it has come back to them
	isolated  time.Time            // since when it is cut off; zero: it is not
	ending    time.Time            // when it has disconnected subscribers because of that
	cleared   bool                 // it has done so, and does not know all shards again yet
	ended     int64                // connections
	shared    int64                // messages at QoS 2 whose member was on a node that is lost
}

// gapsLevel is the level from which on nodes know frameGap.
const gapsLevel = 2

// remembered is for how long a node remembers that it has forgotten another one.
const remembered = time.Hour

// Gaps returns how many clients were disconnected because messages may have been lost, and how many
// messages may have reached no member of a shared subscription.
func (n *Node) Gaps() (clients, shared int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.gaps.ended, n.gaps.shared
}

// addUnknown adds the nodes to a Parcel that may have granted subscriptions of which this node has
// not heard, and notes if it leaves out any. With stale, it trusts no feed.
func (n *Node) addUnknown(topic []byte, p *broker.Parcel, stale bool) {
	if _, rest := broker.SplitTenant(topic); bytes.HasPrefix(rest, []byte("$SYS/")) {
		return
	}
	if len(n.links) < n.members {
		n.gaps.routing.Lock()
		n.gaps.last = time.Now()
		n.gaps.routing.Unlock()
	}
	for id, v := range n.nodes {
		if id == n.id || v.fed && !stale || slices.Contains(p.Nodes, id) {
			continue
		}
		// after the end of a link, SUBACKs wait for Grace
		if stale || time.Since(v.gone) > n.o.Grace/2 {
			p.Nodes = append(p.Nodes, id)
		}
	}
}

// belongs reports whether this node has been among those that go on, for long enough to have heard
// from all of them. Each tick calls it.
func (n *Node) belongs(now time.Time) bool {
	g := &n.gaps
	if !n.inTouch() {
		return false
	}
	if !g.present.IsZero() && now.Sub(g.present) > n.o.Grace+time.Second {
		g.returned = now
	}
	g.present = now
	return now.Sub(g.returned) >= n.o.Grace
}

// cutOff reports whether the voters without a link to this node can go on without it.
func (n *Node) cutOff() bool {
	linked := 0
	for to := range n.links {
		if n.votes(to) {
			linked++
		}
	}
	return 2*linked < n.voterCount()
}

// noteIsolation ends the gaps once the others may have forgotten this node. Each tick calls it.
func (n *Node) noteIsolation(now time.Time) {
	switch g := &n.gaps; {
	case !n.cutOff():
		if g.isolated = (time.Time{}); g.cleared && n.knowsAll() {
			g.cleared = false
			n.end(n.b.EndUnretained)
		}
	case g.isolated.IsZero():
		g.isolated = now
	case g.ending.Before(g.isolated) && now.Sub(g.isolated) >= n.o.Grace:
		g.cleared, g.ending = true, now
		n.endGaps()
	}
}

// noteGap is called for a node that is being forgotten.
func (n *Node) noteGap(id uint64, v *nodeView, now time.Time) {
	g := &n.gaps
	if n.members > 2 && v.gone.Before(g.returned.Add(n.o.Grace)) {
		n.endGaps() // it has gone while this node was away, and cannot tell what it has done
	}
	if len(v.place.stream.flights) > 0 {
		g.last = now
		return
	}
	if g.forgotten == nil {
		g.forgotten = make(map[uint64]time.Time)
	}
	maps.DeleteFunc(g.forgotten,
		func(_ uint64, t time.Time) bool { return now.Sub(t) > remembered })
	g.forgotten[id] = now
}

// tellGap tells a node that this one did not know whether a message has left it out.
func (n *Node) tellGap(to uint64) {
	g := &n.gaps
	if to != n.id && n.level >= gapsLevel && !g.last.IsZero() && !g.last.Before(g.forgotten[to]) {
		n.o.Mesh.Send(to, []byte{frameGap})
	}
	delete(g.forgotten, to)
}

// endGaps disconnects the clients here that may have missed messages.
func (n *Node) endGaps() { n.end(n.b.EndGaps) }

// end calls a function that disconnects clients, and counts them.
func (n *Node) end(clients func() int) {
	n.after = append(n.after, func() {
		ended := clients()
		n.do(func() { n.gaps.ended += int64(ended) })
	})
}
