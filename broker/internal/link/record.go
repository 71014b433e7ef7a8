package link

import (
	"bytes"
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/store"
)

// A stage is how far a change has come on its way to the other broker.
type stage uint8

const (
	// lacking says that the change has missed its way, and waits until the queue is empty.
	lacking stage = iota
	// direct says that it is sent past the stored queue, or waits in memory for that.
	direct
	// committing says that the store is adding it to the queue.
	committing
	// queued says that it is in the stored queue, or in flight from there.
	queued
	// unread says that it has left, and that no acknowledgement will tell whether it has arrived.
	unread
	// unsynced says that it has arrived, but that a crash of the other broker may still undo it.
	unsynced
	// delivered says that it is only kept to judge other messages of its topic.
	delivered
	// unretained says that the other broker may have passed it on without retaining it. It waits
	// for the next connection.
	unretained
	stages
)

// maxClearings bounds the memory of clearings, in bytes. Values need no bound, because they are
// retained anyway. Each counts with changeCost more than its topic.
const maxClearings, changeCost = 64 << 20, 512

// A Change is the newest retained message of a topic, which may be a clearing.
type Change struct {
	// Delivery is how it is sent. Its Ordinal is that in the stored queue, or 0.
	store.Delivery
	// IsTwoWay says that the other broker sends changes of the topic, too.
	IsTwoWay bool
	// Replaced is the Digest of the value that the other broker is taken to have, or 0.
	Replaced uint64
	// IsStored says that the store has a mark for the topic.
	IsStored bool

	stage   stage
	element *list.Element
	since   time.Time // This is when it has become unread or unsynced.
	// connection is the number of the latest connection at the time of the change.
	connection int
	// settledOn is the number of a connection on which the change has arrived, and so have all
	// older messages of the other broker, or 0.
	settledOn int
	// sentBefore is the Digest of an older change that has left meanwhile.
	sentBefore uint64

	hasLeft      bool
	isPinged     bool // It is unread, and a PINGREQ has followed it.
	hasOvertaken bool // It has left past the queue, so older messages may follow it.
	isInQueue    bool // The last message of the topic that has left the queue has this value.
	isInherited  bool // An earlier run has queued it, and perhaps newer changes.
	mustRepeat   bool // The other broker may have replaced it with an older value.
	isSuperseded bool // The other broker has sent a newer one.
}

func (c *Change) has(payload []byte) bool { return bytes.Equal(c.Message.Payload, payload) }

// A Record has the newest change of each retained topic that the other broker may lack. It decides
// what must be sent again, which older messages must not be retained there, and which side wins a
// conflict. Any goroutine may use it.
type Record struct {
	// HasReadMarks says that it has what an earlier run has left. Holding the session guards it.
	HasReadMarks bool

	size atomic.Int64 // It lets the messages of other topics pass without the lock.

	mu        sync.Mutex
	changes   map[string]*Change
	byStage   [stages]list.List // Each has the oldest change first.
	clearings int               // They take so many bytes.
	// obsolete has the topics whose marks in the store are not needed any more.
	obsolete []string
	// committingCopies counts the results of TakeLacking that the store has not queued yet, and
	// lastCopy is the ordinal of the newest one that it has.
	committingCopies int
	lastCopy         uint64
	exchange
}

// IsEmpty reports whether the Record has no change.
func (r *Record) IsEmpty() bool { return r.size.Load() == 0 }

func (r *Record) move(c *Change, to stage) {
	if c.element != nil {
		r.byStage[c.stage].Remove(c.element)
	}
	c.stage, c.element, c.isPinged = to, r.byStage[to].PushBack(c), false
}

func (r *Record) oldest(s stage) *Change {
	if e := r.byStage[s].Front(); e != nil {
		return e.Value.(*Change)
	}
	return nil
}

func costOf(m *store.Message) int {
	if len(m.Payload) > 0 {
		return 0
	}
	return len(m.Topic) + changeCost
}

// put makes c the change of its topic, unless it is a clearing beyond their bound.
func (r *Record) put(c *Change, s stage) {
	if old := r.changes[c.Message.Topic]; old != nil {
		c.IsStored = c.IsStored || old.IsStored
		old.IsStored = false
		r.remove(old)
	}
	if r.changes == nil {
		r.changes = make(map[string]*Change)
	}
	r.changes[c.Message.Topic] = c
	r.clearings += costOf(c.Message)
	r.size.Add(1)
	r.move(c, s)
	if r.clearings > maxClearings {
		r.remove(c)
	}
}

func (r *Record) remove(c *Change) {
	r.byStage[c.stage].Remove(c.element)
	delete(r.changes, c.Message.Topic)
	r.clearings -= costOf(c.Message)
	r.size.Add(-1)
	if c.IsStored {
		r.obsolete = append(r.obsolete, c.Message.Topic)
	}
}

// find returns the change that is this very message, or nil.
func (r *Record) find(m *store.Message) *Change {
	if c := r.changes[m.Topic]; c != nil && c.Message == m {
		return c
	}
	return nil
}

// makeLacking has a change sent again.
func (r *Record) makeLacking(c *Change) {
	c.isInQueue, c.mustRepeat, c.settledOn = false, false, 0
	r.move(c, lacking)
}

// Begin notes a new change, before it is sent or queued. Routed must follow. isReplaced reports
// whether the topic has a newer value already, whose Begin may have come first.
func (r *Record) Begin(c Change, isReplaced func() bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if isReplaced() {
		return
	}
	c.connection = r.connection
	old := r.changes[c.Message.Topic]
	if old != nil && !old.isSuperseded && (old.stage < unsynced || r.isInDoubt) {
		c.Replaced, c.sentBefore, c.connection = old.Replaced, old.sentBefore, old.connection
		if old.hasLeft && c.IsTwoWay {
			c.sentBefore = Digest(old.Message.Payload)
		}
	}
	r.put(&c, direct)
}

// Refit adapts the changes to the options of a new Link. fit returns what these make of a message,
// and whether they select it.
func (r *Record) Refit(fit func(*store.Message) (Change, bool)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range stages {
		for e := r.byStage[s].Front(); e != nil; {
			c := e.Value.(*Change)
			e = e.Next()
			fitted, isWanted := fit(c.Message)
			c.IsTwoWay = fitted.IsTwoWay
			if !isWanted {
				r.remove(c)
			} else if !c.hasLeft {
				c.QoS, c.SubscriptionID = fitted.QoS, fitted.SubscriptionID
			}
		}
	}
}

// A Way is what routing has done with a change.
type Way uint8

// The ways.
const (
	Sent    Way = iota // It is sent past the stored queue, or waits in memory.
	Queued             // It is staged for the stored queue. Committed must follow.
	Missed             // There was no connection, or no room.
	Refused            // It can never be sent.
)

// Routed notes the way of a change. If a restart would forget the change, and mayStore is set, it
// returns the Mark that the store must get.
func (r *Record) Routed(m *store.Message, way Way, mayStore bool) (_ Mark, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.find(m)
	switch {
	case c == nil:
		return Mark{}, false
	case way == Queued:
		r.move(c, committing)
	case way == Missed:
		r.move(c, lacking)
	case way == Refused:
		r.move(c, delivered)
	}
	// The queue remembers a change by itself, but cannot tell of a conflict.
	return c.mark(mayStore && (way != Queued || c.IsTwoWay))
}

func (c *Change) mark(isNeeded bool) (_ Mark, isNew bool) {
	isNew = isNeeded && !c.IsStored
	c.IsStored = c.IsStored || isNeeded
	return Mark{c.Replaced}, isNew
}

// Committed notes the ordinal of a message that the store has queued.
func (r *Record) Committed(m *store.Message, ordinal uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.find(m); c != nil && c.stage == committing {
		c.Ordinal = ordinal
		r.move(c, queued)
	}
}

// Dropped notes that a retained message was dropped for lack of room. d has its ordinal if it was
// in the stored queue. The results are as for Routed.
func (r *Record) Dropped(d store.Delivery, mayStore bool) (_ Mark, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.changes[d.Message.Topic]
	switch {
	case c != nil && (c.Message == d.Message || c.stage == queued && c.Ordinal == d.Ordinal):
		r.makeLacking(c)
	case d.Ordinal != 0 && !IsCopy(d.Message) && (c == nil || c.isInherited):
		c = &Change{Delivery: d, isInherited: true}
		r.put(c, lacking)
	default: // A newer change has its own way.
		return Mark{}, false
	}
	return c.mark(mayStore)
}

// Add notes that the other broker may lack a current value. A change that is on its way stays. The
// results are as for Routed, with IsStored of c for a mark that the store has.
func (r *Record) Add(c Change, mayStore bool) (_ Mark, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.changes[c.Message.Topic]
	if old == nil || old.isInherited {
		r.put(&c, lacking)
		return c.mark(mayStore)
	}
	if c.IsStored {
		old.IsStored, old.Replaced = true, c.Replaced
	} else if old.stage == delivered && !old.isSuperseded {
		r.makeLacking(old)
	}
	return old.mark(mayStore)
}

// TakeLacking returns copies of at most n lacking changes, and about maxBytes. sent is the ordinal
// up to which the stored queue has left. With isForQueue, the caller must put them into that, and
// call Committed or Dropped for each, and CopyCommitted. No more follow until they have
// left. Otherwise the caller sends them, and calls Routed for those that it cannot send.
func (r *Record) TakeLacking(n, maxBytes int, sent uint64, isForQueue bool) []store.Delivery {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.committingCopies > 0 || sent < r.lastCopy {
		return nil
	}
	var copies []store.Delivery
	for c := r.oldest(lacking); c != nil && len(copies) < n && maxBytes > 0; c = r.oldest(lacking) {
		c.isInherited = false
		if c.isInQueue {
			c.Ordinal = sent
			r.move(c, queued)
			continue
		}
		c.Delivery = store.Delivery{
			Message: markAsCopy(c.Message), QoS: c.QoS, SubscriptionID: c.SubscriptionID,
			Retain: true,
		}
		copies, maxBytes = append(copies, c.Delivery), maxBytes-len(c.Message.Payload)
		if isForQueue {
			r.committingCopies++
			r.move(c, committing)
		} else {
			r.move(c, direct)
		}
	}
	return copies
}

// CopyCommitted notes that the commit of a copy has ended. ordinal is 0 if it is not queued.
func (r *Record) CopyCommitted(ordinal uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.committingCopies, r.lastCopy = max(r.committingCopies-1, 0), max(r.lastCopy, ordinal)
}

// HasUnsentCopies reports whether results of TakeLacking wait behind an ordinal of the queue.
func (r *Record) HasUnsentCopies(sent uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.committingCopies > 0 || sent < r.lastCopy
}

// HasLacking reports whether a change waits for TakeLacking.
func (r *Record) HasLacking() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.oldest(lacking) != nil
}

// NeedsCopy reports whether a copy in the queue must be sent, now that it is its turn.
func (r *Record) NeedsCopy(m *store.Message) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.changes[m.Topic]
	if c == nil { // The store may have nothing but the copy to remember a clearing.
		return len(m.Payload) == 0
	}
	isAwaited := c.stage == lacking || IsCopy(c.Message) && c.stage <= queued
	return isAwaited && c.has(m.Payload) && !c.isInQueue
}

// IsOutdated reports whether a newer change of its topic may reach the other broker before d.
func (r *Record) IsOutdated(d *store.Delivery) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, isFromQueue := r.changes[d.Message.Topic], d.Ordinal != 0
	switch {
	case c == nil: // A change stays until the queue has passed it, but not for those in memory.
		return !isFromQueue
	case c.has(d.Message.Payload):
		return false
	}
	isAheadInQueue := c.stage >= queued && c.Ordinal < d.Ordinal
	return c.hasOvertaken || isAheadInQueue || !isFromQueue && c.stage > direct
}

// Left notes that a retained message has left. mayBeUndone says that an older one of its topic may
// take effect later, as one at QoS 2 can.
func (r *Record) Left(d *store.Delivery, mayBeUndone bool, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.changes[d.Message.Topic]
	switch {
	case c == nil || c.isSuperseded:
	case d.Ordinal == 0:
		if c.Message == d.Message && c.stage == direct {
			c.hasLeft, c.hasOvertaken, c.mustRepeat, c.since = true, true, mayBeUndone, now
			r.move(c, unread)
		}
	case c.isInherited && d.Ordinal > c.Ordinal:
		r.remove(c)
	case c.stage == lacking || IsCopy(c.Message) && !IsCopy(d.Message):
		c.isInQueue = c.has(d.Message.Payload)
		fallthrough
	case c.stage == committing || c.stage == queued:
		if c.has(d.Message.Payload) {
			c.hasLeft, c.QoS = true, d.QoS
		} else if c.IsTwoWay && !r.isInDoubt {
			c.sentBefore = Digest(d.Message.Payload)
		}
	}
}

// Answered notes that the stored queue has nothing left up to an ordinal.
func (r *Record) Answered(ordinal uint64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answered = ordinal
	for c := r.oldest(queued); c != nil && c.Ordinal <= ordinal; c = r.oldest(queued) {
		if c.QoS == 0 && c.hasLeft {
			c.since = now
			r.move(c, unread)
		} else {
			r.deliver(c, c.Ordinal)
		}
	}
	for c := r.oldest(delivered); c != nil && r.isSpent(c); c = r.oldest(delivered) {
		r.remove(c)
	}
}

// deliver notes that the other broker has a change. It stays until the queue has passed an ordinal.
func (r *Record) deliver(c *Change, ordinal uint64) {
	c.Ordinal = ordinal
	switch {
	case c.mustRepeat:
		r.makeLacking(c)
	case r.isSpent(c):
		r.remove(c)
	default:
		// The answer has come behind the other broker's first window, which was not full.
		if r.received < r.window {
			c.settledOn = r.connection
		}
		r.move(c, delivered)
	}
}

// isSpent reports whether a delivered change has no more messages to judge.
func (r *Record) isSpent(c *Change) bool {
	return (!c.hasOvertaken || c.Ordinal <= r.answered) && (!c.IsTwoWay || !r.isInDoubt)
}

// TakeObsolete returns at most n topics whose marks the store must delete.
func (r *Record) TakeObsolete(n int) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	n = min(n, len(r.obsolete))
	taken := r.obsolete[:n:n]
	r.obsolete = r.obsolete[n:]
	return taken
}

// Newest returns the message of a topic's change, or nil.
func (r *Record) Newest(topic string) *store.Message {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.changes[topic]; c != nil {
		return WithoutCopyMark(c.Message)
	}
	return nil
}

// MarkOf returns the Mark that the store must have for a topic, if it must have one.
func (r *Record) MarkOf(topic string) (_ Mark, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.changes[topic]; c != nil {
		return Mark{c.Replaced}, c.IsStored
	}
	return Mark{}, false
}
