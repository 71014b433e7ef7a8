package routing

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// announcement waits until the others know what a node has told them.
type announcement struct {
	number uint64
	// nodes that have not answered, and whether their answer is a vote
	missing map[uint64]bool
	votes   int
	done    func(votes int)
}

// question is an announcement about new subscriptions, also of this node. It is answered when the
// messages that this node has routed before it knew them are retained everywhere. So a new
// subscription gets them as retained messages.
type question struct {
	from, number uint64
	after        uint64 // the last flight that it waits for
}

func (n *Node) learnQuestion(from, number uint64) {
	n.asked = append(n.asked, question{from, number, n.launches})
	n.answer()
}

// answer answers the questions that need not wait any more.
func (n *Node) answer() {
	if len(n.asked) == 0 {
		return
	}
	now, oldest := time.Now(), n.launches+1
	if now.Before(n.lifted) || n.keeping.kept < n.keeping.lifted {
		return
	}
	for f := range n.retaining {
		if now.Before(f.holds) {
			oldest = min(oldest, f.launch)
		}
	}
	n.asked = slices.DeleteFunc(n.asked, func(q question) bool {
		if oldest <= q.after {
			return false
		}
		n.o.Mesh.Send(q.from, numberFrame(frameAnswer, q.number))
		return true
	})
}

// Retaining makes questions wait for a retained message that is not launched yet, until end is
// called. It implements an optional method of broker.Cluster.
func (n *Node) Retaining() (end func()) {
	f := new(flight)
	n.do(func() {
		n.launches++
		f.launch = n.launches
		n.retain(f)
	})
	return func() { n.do(func() { n.retained(f) }) }
}

// retain makes later questions wait for a flight. They do so only for some time, because a shard
// without quorum must not hold up all SUBACKs.
func (n *Node) retain(f *flight) {
	f.holds = time.Now().Add(n.o.Timeout / 4)
	n.retaining[f] = struct{}{}
}

// retained notes that the message of a flight is retained everywhere, or will not be.
func (n *Node) retained(f *flight) {
	if _, ok := n.retaining[f]; ok {
		delete(n.retaining, f)
		n.answer()
	}
}

// Announced implements broker.Cluster.
func (n *Node) Announced(done func()) { n.announce(frameAskAll, func(int) { done() }) }

// errTooFew is the error if a subscription could be unknown to the nodes that go on.
var errTooFew = fmt.Errorf("too few nodes of the cluster respond: %w", mqtt.ServerUnavailable)

// poll is an announcement that half of the voters must answer: see ownerless.go and gaps.go.
type poll struct {
	until time.Time
	done  func(error)
}

// AnnouncedToMost is Announced, but half of the voters must answer. It implements an optional
// method of broker.Cluster.
func (n *Node) AnnouncedToMost(done func(error)) {
	n.poll(poll{time.Now().Add(n.o.Timeout), done})
}

func (n *Node) poll(p poll) {
	n.announce(frameAskAll, func(votes int) {
		n.do(func() {
			if 2*votes >= n.voterCount() {
				n.after = append(n.after, func() { p.done(nil) })
			} else {
				n.polls = append(n.polls, p)
			}
		})
	})
}

// repeatPolls repeats the polls that had too few answers, if more can be expected now.
func (n *Node) repeatPolls(now time.Time) {
	cutOff := n.cutOff()
	n.polls = slices.DeleteFunc(n.polls, func(p poll) bool {
		switch {
		case now.After(p.until):
			n.after = append(n.after, func() { p.done(errTooFew) })
		case cutOff:
			return false
		default:
			n.after = append(n.after, func() { n.poll(p) })
		}
		return true
	})
}

// announce asks the others whether they know everything, and calls done when they do.
func (n *Node) announce(kind byte, done func(votes int)) {
	n.do(func() {
		n.announced++
		a := &announcement{
			number: n.announced, missing: make(map[uint64]bool, len(n.links)), done: done,
		}
		for to, l := range n.links {
			if to != n.id || kind == frameAskAll {
				a.missing[to] = kind == frameAskAll && l.unfed.Empty() && n.votes(to)
				n.o.Mesh.Send(to, numberFrame(kind, a.number))
			}
		}
		n.announcements = append(n.announcements, a)
		n.settle(time.Now())
	})
}

// answered notes that a node has answered an announcement, or has taken the feeds so far.
func (n *Node) answered(from, number uint64) {
	if l := n.links[from]; l.awaited == number {
		l.awaited = 0
		n.feed(l)
	}
	i, ok := slices.BinarySearchFunc(n.announcements, number,
		func(a *announcement, number uint64) int { return cmp.Compare(a.number, number) })
	if !ok {
		return
	}
	a := n.announcements[i]
	if a.missing[from] {
		a.votes++
	}
	if delete(a.missing, from); len(a.missing) == 0 {
		n.settle(time.Now())
	}
}

// settle ends the announcements that all others know. A node without a link knows little, and
// notices that after some time at the latest. From then on it sends all messages to the owners of
// shards.
func (n *Node) settle(now time.Time) {
	if len(n.links) < n.members && now.Before(n.quiet) {
		return
	}
	n.announcements = slices.DeleteFunc(n.announcements, func(a *announcement) bool {
		if len(a.missing) == 0 {
			n.after = append(n.after, func() { a.done(a.votes) })
		}
		return len(a.missing) == 0
	})
}
