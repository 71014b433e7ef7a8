package backlog

import (
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// An Output takes the messages that a Backlog finds, during one transaction.
type Output interface {
	// Take sends a message, puts it into the queue, or leaves it out for good. It returns false if
	// there is no space for it now.
	Take(c *Cursor, e *retained.Entry) bool
	// Commands returns how many commands the transaction has.
	Commands() int
	// IsTransactionFull reports whether it must not get further messages.
	IsTransactionFull() bool
	// AwaitCommit must lead to a call of Backlog.Committed.
	AwaitCommit(Staged)
	// ContinueOutsideLoop must lead to a call of Backlog.Continue.
	ContinueOutsideLoop()
	// FetchPage must lead to a call of Backlog.BeginFetch.
	FetchPage(*Cursor)
}

// Staged describes the messages of one cursor that a transaction puts into the queue.
type Staged struct {
	cursor   *Cursor
	serial   uint64 // The Serial of the cursor changes if the client subscribes again.
	takes    int    // This was Backlog.takes.
	from, to int    // This is the range of the messages in the commands.
}

// IsReady reports whether Send may be called: the last messages are committed and sent, the queue
// is not full, and no long search waits for Continue. sent is the ordinal up to which the session's
// queue in the store has been sent. b may be nil.
func (b *Backlog) IsReady(sent uint64) bool {
	return b != nil && !b.isStaged && !b.isQueueFull && !b.isLong && sent >= b.queuedUntil
}

// Send passes messages to out, as far as that has space and w has steps. It reports whether the
// Backlog has nothing left to do.
func (b *Backlog) Send(out Output, w *Work) (isDone bool) {
	for i := 0; i < len(b.cursors); {
		if w.Steps <= 0 {
			if !b.AwaitsSuback() {
				b.isLong = true
				out.ContinueOutsideLoop()
			}
			return false
		}
		c := b.cursors[i]
		found, more, ok := c.Next(b.source, w)
		if !ok {
			out.FetchPage(c)
			return false
		}
		hasSpace := b.offer(out, c, found)
		switch {
		// Before SUBACK the other cursors get their turn, too, so that the first messages of each
		// subscription are in the transaction that stores it.
		case !hasSpace && (!b.AwaitsSuback() || out.IsTransactionFull()):
			return false
		case !hasSpace || !more && b.isStaged:
			i++ // The cursor stays until the store has reported that the queue had space.
		case !more:
			b.remove(i)
		}
	}
	return len(b.cursors) == 0 && !b.AwaitsSuback()
}

// offer passes the results of a search to out. If there is no space for one of them, it moves the
// cursor back to that one, and returns false.
func (b *Backlog) offer(out Output, c *Cursor, found []*retained.Entry) (hasSpace bool) {
	hasSpace = true
	from := out.Commands()
	for _, e := range found {
		// A topic is skipped if the client has got a newer message for it since this search began.
		isDue := b.newer[e.Message.Topic] < c.number
		if isDue && !out.Take(c, e) {
			c.back(e.Message.Topic)
			hasSpace = false
			break
		}
	}
	clear(found)
	if to := out.Commands(); to > from {
		b.isStaged = true
		out.AwaitCommit(Staged{c, c.Serial, b.takes, from, to})
	}
	return hasSpace
}

// Committed takes the commands of a transaction that has succeeded. If the queue had no space for
// a message, the cursor moves back to it, and it no longer counts as dropped. b may be nil.
func (b *Backlog) Committed(s Staged, commands []store.Command) {
	if b == nil {
		return
	}
	b.isStaged = false
	// If the client has subscribed again, the cursor has started anew, and must not move.
	hasMovedBack := s.cursor.Serial != s.serial
	for i := s.from; i < s.to; i++ {
		command := &commands[i]
		if command.Dropped && !hasMovedBack {
			s.cursor.back(command.Delivery.Message.Topic)
			// If the client has taken messages since then, there may be space again.
			hasMovedBack, b.isQueueFull = true, b.takes == s.takes
		}
		command.Dropped = false
		b.queuedUntil = max(b.queuedUntil, command.Ordinal)
	}
}

// A survey begins if surveyCursors wait, and the searches have cost as much as surveyCost
// passes over all names.
const surveyCursors, surveyCost = 8, 2

// longSteps is how many topic names one call of Continue examines.
func longSteps() int { return sizes.Choose("steps of a long search", 4096, 8) }

// IsLong reports whether the search waits for Continue. b may be nil.
func (b *Backlog) IsLong() bool { return b != nil && b.isLong }

// Continue takes a large step outside of an event loop. If the searches have become expensive, that
// is a part of one pass over all names for many subscriptions together: see topic.Survey. It then
// returns true, and must be called again. Otherwise it gives w more steps. Either way it calls
// send, which should call Send with w.
func (b *Backlog) Continue(w *Work, send func()) (isSurveying bool) {
	if b.isLong && b.continueSurvey() {
		send()
		return true
	}
	b.isLong, w.Steps = false, longSteps()
	send()
	b.spent += longSteps() - w.Steps
	return false
}

// continueSurvey takes a step of a survey, which it begins if that is worth it, and reports whether
// it has taken one. A survey needs all retained messages, so it is abandoned if only other brokers
// have some of them.
func (b *Backlog) continueSurvey() (hasWorked bool) {
	isComplete := b.source.IfComplete(func(set *retained.Set) {
		enough := sizes.Choose("cursors of a survey", surveyCursors, 1)
		isWorthIt := len(b.cursors) >= enough && b.spent > surveyCost*set.Len()
		if b.survey == nil && isWorthIt {
			b.beginSurvey()
		}
		hasWorked = b.survey != nil
		if hasWorked && !retained.Tree(set).Survey(b.survey, longSteps()) {
			b.survey = nil
		}
	})
	if !isComplete {
		b.survey = nil
	}
	return hasWorked
}

func (b *Backlog) beginSurvey() {
	b.survey, b.spent = topic.NewSurvey(), 0
	for _, c := range b.cursors {
		// A survey takes a limited number of cursors. The others search by themselves.
		if !b.survey.Add(&c.position) {
			return
		}
	}
}
