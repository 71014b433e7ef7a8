package routing

import (
	"slices"
	"time"
)

// question is an announcement of new subscriptions, also of this node. It is answered when the
// messages that this node has routed before it knew them are retained everywhere. So a new
// subscription gets them as retained messages.
type question struct {
	from, number uint64
	sequence     uint64 // It waits for the transfers up to this one.
}

// Retaining makes questions wait for a retained message that is not enqueued yet, until end is
// called. It implements an optional method of broker.Cluster.
func (n *Node) Retaining() (end func()) {
	o, t := n.outbound, new(transfer)
	o.do(func() {
		t.sequence = o.nextSequence()
		o.beginRetaining(t)
	})
	return func() { o.do(func() { o.endRetaining(t) }) }
}

func (o *outbound) learnQuestion(from, number uint64) {
	o.questions = append(o.questions, question{from, number, o.lastSequence})
	o.answerQuestions()
}

// answerQuestions answers the questions that need not wait any more.
func (o *outbound) answerQuestions() {
	if len(o.questions) == 0 {
		return
	}
	now, oldest := time.Now(), o.lastSequence+1
	if o.records.isLifting(now) {
		return
	}
	for t := range o.retaining {
		if now.Before(t.blocksUntil) {
			oldest = min(oldest, t.sequence)
		}
	}
	o.questions = slices.DeleteFunc(o.questions, func(q question) bool {
		if oldest <= q.sequence {
			return false
		}
		o.view.send(q.from, numberFrame(frameAnswer, q.number))
		return true
	})
}

// beginRetaining makes later questions wait for a transfer. They do so only for some time, because
// a shard without quorum must not hold up all SUBACKs.
func (o *outbound) beginRetaining(t *transfer) {
	t.blocksUntil = time.Now().Add(o.view.timeouts.ack / 4)
	o.retaining[t] = struct{}{}
}

// endRetaining notes that the message of a transfer is retained everywhere, or never will be.
func (o *outbound) endRetaining(t *transfer) {
	if _, ok := o.retaining[t]; ok {
		delete(o.retaining, t)
		o.answerQuestions()
	}
}
