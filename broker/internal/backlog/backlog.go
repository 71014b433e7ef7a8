// Package backlog finds the retained messages for the new subscriptions of one connection.
//
// It does not collect them all at once. It keeps a cursor for each subscription, and searches for
// more messages when there is space for them. So a subscription needs little memory, however many
// messages match. The search leaves out messages that were retained after the subscription, because
// the client has received them as normal messages.
//
// If the session is stored, messages at QoS 1 and 2 go through its queue in the store, like all
// other messages. A few of them at a time are put into the queue: the first ones in the transaction
// that stores the subscription, and the next ones after these have been sent.
//
// In a cluster, the messages that only other brokers have come page by page. The package does no
// I/O and starts no goroutine.
package backlog

import (
	"slices"
	"sync/atomic"

	"github.com/uniomq/unio/topic"
)

// A Backlog has the subscriptions of one connection that have not got all their retained messages
// yet. The lock of the connection guards it. The methods that say so accept a nil Backlog.
type Backlog struct {
	source Source
	// pending counts the cursors of all backlogs of a broker.
	pending *atomic.Int64

	cursors  []*Cursor // Their messages are sent in this order.
	byFilter map[string]*Cursor
	begun    int // This many searches have begun.
	// unacknowledged is the number of SUBSCRIBEs without SUBACK. Retained messages follow that.
	unacknowledged int

	// These are about the queue of a stored session.
	isStaged    bool   // A transaction that puts messages into it has not finished.
	queuedUntil uint64 // The next messages follow when the one with this ordinal has been sent.
	isQueueFull bool   // The search continues after the client has taken a message.
	takes       int    // The client has taken messages this often.

	isLong bool          // The search has run out of steps, and must not go on in an event loop.
	spent  int           // Long searches have examined this many names since the last survey.
	survey *topic.Survey // It is nil unless one is being made.

	// In a cluster a message may arrive before it is retained here. newer has the topics of such
	// messages, with what begun was then. So the older retained message does not follow.
	newer       map[string]int
	newerResets int
	isFetching  bool
}

// New returns an empty Backlog, which adds the number of its cursors to pending.
func New(source Source, pending *atomic.Int64) *Backlog {
	return &Backlog{source: source, pending: pending, byFilter: make(map[string]*Cursor)}
}

// Add starts the search for a subscription. If there is one for its filter, it starts again.
func (b *Backlog) Add(s Subscription) *Cursor {
	c := b.byFilter[s.Filter]
	if c == nil {
		c = new(Cursor)
		b.cursors, b.byFilter[s.Filter] = append(b.cursors, c), c
		b.pending.Add(1)
	}
	b.begun++
	*c = Cursor{Subscription: s, position: topic.NewCursor(s.Filter), number: b.begun}
	return c
}

// Find returns the search for a filter, or nil. b may be nil.
func (b *Backlog) Find(filter string) *Cursor {
	if b == nil {
		return nil
	}
	return b.byFilter[filter]
}

// IsEmpty reports whether all searches have ended. b may be nil.
func (b *Backlog) IsEmpty() bool { return b == nil || len(b.cursors) == 0 }

// MarkEnding records that the client has unsubscribed from a filter, and reports whether messages
// for it may be left. They are still sent until End. So a client that sends SUBSCRIBE and
// UNSUBSCRIBE together gets them. b may be nil.
func (b *Backlog) MarkEnding(filter string) bool {
	c := b.Find(filter)
	if c != nil {
		c.isEnding = true
	}
	return c != nil
}

// End removes the searches for filters that MarkEnding has marked. It keeps a search if the client
// has subscribed again since then. b may be nil.
func (b *Backlog) End(filters ...string) {
	for _, filter := range filters {
		if c := b.Find(filter); c != nil && c.isEnding {
			b.remove(slices.Index(b.cursors, c))
		}
	}
}

func (b *Backlog) remove(i int) {
	delete(b.byFilter, b.cursors[i].Filter)
	if i == 0 {
		b.cursors[0] = nil
		b.cursors = b.cursors[1:]
	} else {
		b.cursors = slices.Delete(b.cursors, i, i+1)
	}
	b.pending.Add(-1)
}

// Close returns the searches that have not finished. It is the last change of the Backlog.
func (b *Backlog) Close() []*Cursor {
	b.pending.Add(-int64(len(b.cursors)))
	return b.cursors
}

// HoldForSuback holds back messages until a call of SubackSent.
func (b *Backlog) HoldForSuback() { b.unacknowledged++ }

// SubackSent undoes one HoldForSuback. b may be nil.
func (b *Backlog) SubackSent() {
	if b != nil {
		b.unacknowledged--
	}
}

// AwaitsSuback reports whether messages are held back. b may be nil.
func (b *Backlog) AwaitsSuback() bool { return b != nil && b.unacknowledged > 0 }

// IsStaged reports whether a transaction with some of the messages has not finished. b may be nil.
func (b *Backlog) IsStaged() bool { return b != nil && b.isStaged }

// NoteTaken records that the client has taken messages from its queue, so that a search that has
// stopped at a full queue may continue. b may be nil.
func (b *Backlog) NoteTaken() {
	if b != nil {
		b.isQueueFull = false
		b.takes++
	}
}

// maxNewer is how many topics Backlog.newer has. Earlier ones are retained by then.
const maxNewer = 1024

// Supersede notes that the client gets a message that is yet to be retained, so that the present
// searches leave out its topic. b may be nil.
func (b *Backlog) Supersede(name []byte) {
	if b == nil {
		return
	}
	// To forget the topics makes the answer to a pending fetch outdated. So the limit is 16 times
	// as high during a fetch, or a flood of messages could outdate every answer.
	if n := len(b.newer); n >= maxNewer && (!b.isFetching || n >= 16*maxNewer) {
		b.newer = nil
		b.newerResets++
		for _, c := range b.cursors {
			c.DropPage() // It may be older than a message that is forgotten now.
		}
	}
	if b.newer == nil {
		b.newer = make(map[string]int)
	}
	b.newer[string(name)] = b.begun
}

// State is what another broker needs to continue a Backlog.
type State struct {
	Searches []Search
	Newer    map[string]int
	Begun    int
}

// A Search is the position of a subscription in its retained messages.
type Search struct {
	Filter, From string
	Number       int
}

// Export returns the State, for a connection that moves. It discards the pages that were fetched
// from other brokers, and leaves out the searches that have finished. b may be nil.
func (b *Backlog) Export() State {
	if b == nil {
		return State{}
	}
	s := State{Newer: b.newer, Begun: b.begun}
	for _, c := range b.cursors {
		c.DropPage()
		// After DropPage, only a search that has reached its end still has a page.
		if from, more := c.position.Position(); more && c.page == nil {
			s.Searches = append(s.Searches, Search{c.Filter, from, c.number})
		}
	}
	return s
}

// Import moves the cursors that Add has made for a State to their positions. b may be nil.
func (b *Backlog) Import(s State) {
	if b == nil {
		return
	}
	for _, search := range s.Searches {
		if c := b.byFilter[search.Filter]; c != nil {
			c.back(search.From)
			c.number = search.Number
		}
	}
	b.newer, b.begun = s.Newer, max(b.begun, s.Begun)
}
