package routing

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// Other nodes must know a filter before its SUBACK, and a retained message before its
// acknowledgement. This file has the wait for that. A voter is a node with data, and a quorum is
// more than half of the voters. The feed of a shard is its filters and retained messages, which its
// owner sends to all nodes.

// announcements has the rounds by which this node finds out that the others have handled the frames
// that it has sent them so far.
type announcements struct {
	// Its methods locked and nested run a function under this part's lock. What afterUnlock gets
	// runs when all locks are released.
	guard
	feeds *feeds

	open    []*announcement // They are sorted by number.
	retries []quorumRound   // No quorum has acknowledged these.

	barriers          roundQueue // It has the rounds of frameBarrier.
	subscribeBarriers roundQueue // It has those of frameSubscribeBarrier.

	// missesFeedsSince is since when each tick has found view.missesFeeds true, or else zero.
	missesFeedsSince time.Time
}

// roundQueue lets the callers of announce share the rounds of one kind. A round costs every node a
// frame and an answer, so in a storm there must be fewer of them than devices.
type roundQueue struct {
	latest  *announcement     // It is nil once that round has ended.
	began   time.Time         // This is when the latest round began.
	waiting []func(votes int) // These get the next round, for which a timer runs.
}

// roundGap returns the least time between two rounds of one kind, unless the first has ended before
// anybody needs the second. It grows with the cluster, so that the rounds of all other nodes
// together wake a node about once in a millisecond.
func (as *announcements) roundGap() time.Duration {
	return time.Duration(max(len(as.view.links)-1, 1)) * time.Millisecond
}

// announcement is one round: this node has sent a barrier frame to the linked nodes, and waits for
// their acknowledgements. A link keeps the order of its frames, so a node that acknowledges the
// barrier has handled all frames before it.
type announcement struct {
	kind   byte // It is frameBarrier or frameSubscribeBarrier.
	number uint64
	// unanswered has the nodes that have not answered, and whether their answer is a vote.
	unanswered map[uint64]bool
	votes      int
	done       func(votes int)
	// linkedOnly says that it does not wait for nodes without a link.
	linkedOnly bool
	// aheadOfFeeds says that a node was asked before it had the feeds of all shards of this one.
	aheadOfFeeds bool
}

// quorumRound is an announcement of subscriptions that a quorum of the voters must acknowledge. It
// is repeated until they have, or until the deadline.
type quorumRound struct {
	deadline time.Time
	done     func(error)
}

// errTooFew is the error if a subscription could be unknown to the nodes that go on.
var errTooFew = fmt.Errorf("too few nodes of the cluster respond: %w", mqtt.ServerUnavailable)

func newAnnouncements(v *view, f *feeds) *announcements {
	return &announcements{guard: guard{view: v}, feeds: f}
}

// Announced calls done when the other nodes know the filters that this one has sent so far.
func (n *Node) Announced(done func()) {
	n.announcements.announce(frameSubscribeBarrier, func(int) { done() })
}

// AnnouncedToMost calls done when a quorum of the voters, and all linked nodes, know the filters
// that this one has sent so far. Without a quorum, done gets an error after Options.Timeout.
func (n *Node) AnnouncedToMost(done func(error)) {
	n.announcements.announceToQuorum(quorumRound{time.Now().Add(n.view.timeouts.ack), done})
}

// announceToQuorum begins a round for the subscriptions of this node. If a quorum acknowledges it,
// it calls p.done. Otherwise it leaves p for a tick to retry. The caller holds no lock.
func (as *announcements) announceToQuorum(p quorumRound) {
	as.announce(frameSubscribeBarrier, func(votes int) {
		as.locked(func() {
			if as.view.isQuorum(votes) {
				as.afterUnlock(func() { p.done(nil) })
			} else {
				as.retries = append(as.retries, p)
			}
		})
	})
}

// retryQuorumRounds goes through the rounds that too few voters have acknowledged. It fails those
// past their deadline, repeats the others if this node has links to a quorum now, and otherwise
// keeps them. Each tick calls it.
func (as *announcements) retryQuorumRounds(now time.Time) {
	as.retries = slices.DeleteFunc(as.retries, func(p quorumRound) bool {
		// Neither call may run under a lock. Returning true removes p from retries.
		switch {
		case now.After(p.deadline):
			as.afterUnlock(func() { p.done(errTooFew) })
		case as.view.hasQuorum():
			as.afterUnlock(func() { as.announceToQuorum(p) })
		default:
			return false
		}
		return true
	})
}

// announce calls done when the linked nodes have handled all frames that this one has sent so far.
// kind is the barrier frame that finds this out, and votes is how many voters have acknowledged it.
// Callers within one roundGap share a round. The caller holds no lock.
func (as *announcements) announce(kind byte, done func(votes int)) {
	as.locked(func() {
		q := as.queueOf(kind)
		q.waiting = append(q.waiting, done)
		switch wait := as.roundGap() - time.Since(q.began); {
		case len(q.waiting) > 1: // An earlier caller has started the timer for the next round.
		case q.latest == nil || wait <= 0:
			as.beginShared(kind)
		default:
			time.AfterFunc(wait, func() { as.locked(func() { as.beginShared(kind) }) })
		}
	})
}

// announceRetained sends the other nodes what is retained for a topic now, with its stamp unless
// that is 0. It calls done when all of them have handled it.
func (as *announcements) announceRetained(topic string, stamp uint64, done func()) {
	f := as.feeds
	f.locked(func() { f.view.broadcastBeforeRound(stamped(stamp, f.frameOfRetained(topic))) })
	as.announce(frameBarrier, func(int) { done() })
}

func (as *announcements) queueOf(kind byte) *roundQueue {
	if kind == frameSubscribeBarrier {
		return &as.subscribeBarriers
	}
	return &as.barriers
}

// beginShared begins one round for all callers that wait for its kind of barrier, and empties their
// queue. At its end each of them gets the number of votes.
func (as *announcements) beginShared(kind byte) {
	q := as.queueOf(kind)
	waiting := q.waiting
	a := &announcement{kind: kind, done: func(votes int) {
		for _, done := range waiting {
			done(votes)
		}
	}}
	*q = roundQueue{latest: a, began: time.Now()}
	as.begin(a)
}

// announceToLinked calls done when the other nodes with a link have handled what was sent so far.
func (as *announcements) announceToLinked(done func()) {
	as.begin(&announcement{kind: frameBarrier, done: func(int) { done() }, linkedOnly: true})
}

// begin numbers a round, and sends its barrier to all linked nodes. A barrier for subscriptions
// also goes to this node, whose own retained messages may still be on their way. The round stays
// open unless there is nothing to wait for.
func (as *announcements) begin(a *announcement) {
	v := as.view
	// Feeds take numbers from the same counter, so a number identifies one barrier.
	a.number, a.unanswered = v.lastBarrier.Add(1), make(map[uint64]bool, len(v.links))
	for to := range v.links {
		if to != v.id || a.kind == frameSubscribeBarrier {
			as.sendBarrier(a, to)
		}
	}
	if !as.tryToEnd(a, time.Now()) {
		as.open = append(as.open, a)
	}
}

// sendBarrier sends the barrier of a round to one node, and makes the round wait for it. The
// acknowledgement is a vote only if the node is a voter, and has been sent the filters of all
// shards here before the barrier.
func (as *announcements) sendBarrier(a *announcement, to uint64) {
	a.unanswered[to] = false
	if a.kind == frameSubscribeBarrier {
		hasFeeds := as.followsFeeds(to)
		a.unanswered[to] = hasFeeds && as.view.isVoter(to)
		a.aheadOfFeeds = a.aheadOfFeeds || !hasFeeds
	}
	as.view.send(to, numberFrame(a.kind, a.number))
}

// followsFeeds reports whether a frame that is sent to a node now follows all feeds of this one.
func (as *announcements) followsFeeds(to uint64) (follows bool) {
	as.feeds.nested(func() { follows = as.feeds.hasSentAll(to) })
	return follows
}

// learnBarrierAck handles a node's acknowledgement of a barrier. It counts the vote, and ends the
// round if that was the last one missing.
func (as *announcements) learnBarrierAck(from, number uint64) {
	i, ok := slices.BinarySearchFunc(as.open, number,
		func(a *announcement, number uint64) int { return cmp.Compare(a.number, number) })
	if !ok {
		// Feeds send barriers too, with numbers from the same counter.
		as.feeds.nested(func() { as.feeds.learnBarrierAck(from, number) })
		return
	}
	a := as.open[i]
	// The value says whether this node's answer is a vote: see sendBarrier.
	if a.unanswered[from] {
		a.votes++
	}
	delete(a.unanswered, from)
	if as.tryToEnd(a, time.Now()) {
		as.open = slices.Delete(as.open, i, i+1)
	}
}

// linkUp sends a new link the barriers of the open rounds for subscriptions, so that these wait for
// it, too. If no other link is missing, they no longer wait for view.graceEnds.
func (as *announcements) linkUp(to uint64) {
	for _, a := range as.open {
		if a.kind == frameSubscribeBarrier {
			as.sendBarrier(a, to)
		}
	}
}

func (as *announcements) linkDown(to uint64, now time.Time) {
	for _, a := range as.open {
		delete(a.unanswered, to)
	}
	as.complete(now)
}

// complete ends the announcements that need not wait any more.
func (as *announcements) complete(now time.Time) {
	as.open = slices.DeleteFunc(as.open, func(a *announcement) bool { return as.tryToEnd(a, now) })
}

// noteMissingFeeds updates missesFeedsSince. Each tick calls it.
func (as *announcements) noteMissingFeeds(now time.Time) {
	switch {
	case !as.view.missesFeeds():
		as.missesFeedsSince = time.Time{}
	case as.missesFeedsSince.IsZero():
		as.missesFeedsSince = now
	}
}

// awaitsFeeds reports whether new subscriptions must wait, because the retained messages that
// follow their SUBACK may be out of date. They wait no longer than a publisher does: if most nodes
// have restarted, a shard may get neither an owner nor enough records. See ADR 88.
func (as *announcements) awaitsFeeds(now time.Time) bool {
	since := as.missesFeedsSince
	return as.view.missesFeeds() && (since.IsZero() || now.Sub(since) < as.view.timeouts.ack)
}

// tryToEnd ends a round if all linked nodes have acknowledged it, and reports whether it has. If
// some node may not have got this one's filters, for lack of a link or because they were still
// queued, the round also lasts until view.graceEnds. By then that node has noticed what it lacks,
// and sends all messages to the owners of the shards.
func (as *announcements) tryToEnd(a *announcement, now time.Time) bool {
	// lacksLinks says that some member has no link here. graceEnds is Options.Grace after this
	// node's start, its last loss of a link, or its last gain of a shard.
	uninformed := a.aheadOfFeeds || as.view.lacksLinks() && !a.linkedOnly
	if len(a.unanswered) > 0 || uninformed && now.Before(as.view.graceEnds) {
		return false
	}
	if a.kind == frameSubscribeBarrier && as.awaitsFeeds(now) {
		return false
	}
	// The next caller of announce may then begin a round without waiting for roundGap.
	if q := as.queueOf(a.kind); q.latest == a {
		q.latest = nil
	}
	as.afterUnlock(func() { a.done(a.votes) })
	return true
}
