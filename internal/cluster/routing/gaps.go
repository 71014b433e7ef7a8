package routing

import (
	"bytes"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// Publishers wait only for some time for a node without a link: see forgetLostNodes. If the node
// comes back, its clean sessions may have missed messages that were acknowledged. The others tell
// it so before they send it more, and it disconnects these clients.
//
// A node without a quorum does not wait for that, because the partition may last. It disconnects
// these clients at once, and their next SUBACK waits for a quorum. When it has one again, it
// disconnects the clients whose retained messages it may have lost.
//
// Such a loss is a gap. A peer is a node that has a link, or had one and is not forgotten yet. A
// quorum is more than half of the voters, which are the nodes with data. timeouts.grace is the time
// within which a node notices that a link has ended. A transfer is a message on its way, and a
// node's stream has those that its clean sessions still lack.

// gaps keeps track of the nodes that acknowledged messages may have left out, and of the times at
// which this node was itself cut off.
type gaps struct {
	// Its methods locked and nested run a function under this part's lock. What afterUnlock gets
	// runs when all locks are released.
	guard
	disconnected atomic.Int64 // It counts the clients that were disconnected.

	lastOmission time.Time // This is when a message last left out a node.
	// forgotten has when nodes were forgotten that had got all messages until then.
	forgotten       map[uint64]time.Time
	lastQuorum      time.Time // This is the last tick with a quorum.
	quorumSince     time.Time // This is when the node got a quorum again after a long time.
	absentFrom      time.Time // This is the last tick with a quorum before that long time.
	lastDispensable time.Time // This is the last tick at which the others were a quorum without it.
	isolatedFrom    time.Time // This is when the node lost its quorum. It is zero while it has one.
	lastDisconnect  time.Time // This is when it disconnected subscribers for lack of a quorum.
	wasIsolated     bool      // It has done so, and does not know all shards again yet.
	unconfirmed     int64     // It counts the messages at QoS 2 whose member was on a lost node.

	leftOut map[uint64]bool // These nodes may miss messages, and know of no gap: see leftout.go.
}

// forgottenNodeMemory is for how long a node remembers that it has forgotten another one.
const forgottenNodeMemory = time.Hour

func newGaps(v *view) *gaps {
	return &gaps{
		guard: guard{view: v}, forgotten: make(map[uint64]time.Time),
		leftOut: make(map[uint64]bool),
	}
}

// Gaps returns how many clients were disconnected because messages may have been lost, and how many
// messages may have reached no member of a shared subscription.
func (n *Node) Gaps() (clients, shared int64) {
	n.gaps.locked(func() { shared = n.gaps.unconfirmed })
	return n.gaps.disconnected.Load(), shared
}

// MemberAdded must be called before a link to a new member comes up. This node may learn of the
// member late, and has then acknowledged messages without it.
func (n *Node) MemberAdded() {
	select {
	case <-n.Ready():
		n.gaps.locked(func() { n.gaps.lastOmission = time.Now() })
	default: // It has served no client yet.
	}
}

// noteOmission notes that a message has left out a node. It takes the lock of gaps itself.
func (g *gaps) noteOmission() { g.nested(func() { g.lastOmission = time.Now() }) }

// addUnknownNodes addresses a message at QoS 1 or 2 also to the nodes whose filters of clean
// sessions this one does not have, because they may have granted subscriptions meanwhile. With
// stale, this node has been paused, and trusts the filters of no node. It needs only the lock of
// the view.
func (g *gaps) addUnknownNodes(topic []byte, p *broker.Parcel, stale bool) {
	v := g.view
	// Each node has its own topics below $SYS.
	if _, rest := broker.SplitTenant(topic); bytes.HasPrefix(rest, []byte("$SYS/")) {
		return
	}
	if v.lacksLinks() {
		g.noteOmission() // A node that links later is told that it may have missed messages.
	}
	for id, peer := range v.peers {
		// Skip this node, those whose current filters are known, and those that are addressed.
		if id == v.id || peer.hasSentFilters && !stale || slices.Contains(p.Nodes, id) {
			continue
		}
		// A node that has just lost its link delays its SUBACKs for timeouts.grace, so its last
		// filters are still complete during the first half of that. downSince is zero on a link
		// that has not brought the filters yet, so that node is added, too.
		if stale || time.Since(peer.downSince) > v.timeouts.grace/2 {
			p.Nodes = append(p.Nodes, id)
		}
	}
}

// dropUnwantedByNode is called when the filters of a node's clean sessions have come. It ends the
// transfers that were addressed to the node only because these were unknown, and match none.
// Otherwise they would wait until it has handled all feeds of the new link.
func (o *outbound) dropUnwantedByNode(node uint64) {
	s := o.nodeStreams[node]
	matches := func(m *store.Message) bool {
		return o.routes.hasMatchingFilter(s.destination, m.Topic)
	}
	// The list is copied, because delivered removes transfers from it.
	for _, t := range slices.Clone(s.transfers) {
		// The new filters may include shared subscriptions, of which one member each gets the
		// message.
		o.serveLateGroups(t)
		p := t.parcel
		// A message for a chosen member stays. So does one at QoS 0, for which the node also stands
		// for its shards.
		wanted := p.Group != "" || p.Message.QoS == 0 || matches(p.Message) ||
			slices.ContainsFunc(t.more, matches)
		if !wanted {
			o.delivered(t, s)
		}
	}
}

// hasLastingQuorum reports whether this node has a quorum, and has had it for timeouts.grace since
// it was last cut off or paused for long. That is enough to have heard from all nodes that go on.
// Each tick calls it, so it also notes when such an absence began and ended.
func (g *gaps) hasLastingQuorum(now time.Time) bool {
	t := &g.view.timeouts
	// noteForgotten uses this to tell whether the others could go on during an absence.
	if g.othersHaveQuorum() {
		g.lastDispensable = now
	}
	if !g.view.hasQuorum() {
		return false
	}
	// The others forget a node after grace, and a stall of up to t.pause does not count as a pause.
	// A longer time since the last quorum is an absence, which ends now.
	if !g.lastQuorum.IsZero() && now.Sub(g.lastQuorum) > t.grace+t.pause {
		g.absentFrom, g.quorumSince = g.lastQuorum, now
	}
	g.lastQuorum = now
	return now.Sub(g.quorumSince) >= t.grace
}

// noteIsolation disconnects the clean sessions that may be losing messages because this node has no
// quorum. Each tick calls it.
func (g *gaps) noteIsolation(now time.Time) {
	switch v := g.view; {
	case v.hasQuorum():
		g.isolatedFrom = time.Time{}
		if g.wasIsolated && v.knowsAllFilters() {
			// The node is back. Retained messages at QoS 0 may have been lost meanwhile, and
			// devices publish their state again when they reconnect.
			g.wasIsolated = false
			// EndUnretained disconnects the clean sessions that publish such messages.
			g.disconnect(v.broker.EndUnretained)
		}
	case g.isolatedFrom.IsZero():
		g.isolatedFrom = now
	case g.lastDisconnect.Before(g.isolatedFrom) && now.Sub(g.isolatedFrom) >= v.timeouts.grace:
		// By now the others may acknowledge messages without this node's subscribers. This happens
		// once for each loss of the quorum. wasIsolated also makes the next link drop the retained
		// messages that have waited here.
		g.wasIsolated, g.lastDisconnect = true, now
		g.disconnectSubscribers()
	}
}

// othersHaveQuorum reports whether the other voters can go on without this node.
func (g *gaps) othersHaveQuorum() bool {
	v := g.view
	return !v.isVoter(v.id) || v.isQuorum(v.voterCount()-1)
}

// noteForgotten is called when this node stops waiting for another one, whose link ended at
// downSince. missed says that messages still waited for it. What it notes decides whether that node
// is told of missed messages if it comes back.
func (g *gaps) noteForgotten(node uint64, downSince time.Time, missed bool) {
	// Could the others acknowledge messages during this node's last absence? They may have removed
	// a member since, so their present number does not tell.
	othersWentOn := !g.lastDispensable.Before(g.absentFrom)
	if othersWentOn && downSince.Before(g.quorumSince.Add(g.view.timeouts.grace)) {
		// The node has gone while this one was away, and can no longer report whether it has left
		// out the subscribers here.
		g.disconnectSubscribers()
	}
	now := time.Now()
	// newPeer reports a gap if lastOmission is not before the node's time in forgotten, or if it
	// has none there.
	if missed {
		g.lastOmission = now
		return
	}
	maps.DeleteFunc(g.forgotten,
		func(_ uint64, t time.Time) bool { return now.Sub(t) > forgottenNodeMemory })
	g.forgotten[node] = now
}

// newPeer returns the peer for a node that this one did not know, or has forgotten. It needs a
// report of a gap if any message has left out a node since then.
func (g *gaps) newPeer(node uint64) *peer {
	omitted := !g.lastOmission.IsZero() && !g.lastOmission.Before(g.forgotten[node])
	delete(g.forgotten, node)
	return &peer{needsGapReport: omitted}
}

// sendGapReport tells a node that a message may have left it out. A link may end before it has
// carried anything, so each new one repeats the report, until one has brought an answer.
func (g *gaps) sendGapReport(to uint64) {
	if g.view.peers[to].needsGapReport {
		g.view.send(to, []byte{frameGap})
	}
}

// disconnectSubscribers disconnects the clients here that may have missed messages. These are the
// clean sessions that have subscribed at QoS 1 or 2.
func (g *gaps) disconnectSubscribers() { g.disconnect(g.view.broker.EndGaps) }

// disconnect calls a function that disconnects clients, and counts them.
func (g *gaps) disconnect(clients func() int) {
	g.afterUnlock(func() { g.disconnected.Add(int64(clients())) })
}
