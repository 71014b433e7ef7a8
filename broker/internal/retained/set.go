// Package retained has the retained messages of a broker in memory. The store only keeps a copy for
// the next start, and the broker writes that.
package retained

import (
	"math"
	"strings"
	"sync/atomic"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// An Entry is the retained message of a topic.
type Entry struct {
	Message *store.Message
	// Serial grows with each Entry, so that a subscription can tell which are newer than itself.
	Serial  uint64
	isStale atomic.Bool
	// Counted and Charged belong to the Observer. They are the kinds of accounts that count the
	// message, and that pay for its memory.
	Counted, Charged uint8
}

// IsStale reports whether the message was replaced or cleared.
func (e *Entry) IsStale() bool { return e.isStale.Load() }

// An Observer is called after each change of a topic, without a lock. Either Entry may be nil. Two
// changes of one topic may be reported in any order, so the Observer must look at IsStale.
type Observer func(name string, old, fresh *Entry)

// A Set may be used by any goroutine.
type Set struct {
	tree    any // It is a *topic.Names[*Entry], which Tree returns.
	serial  atomic.Uint64
	observe Observer

	// No message expires before nextExpiry, in milliseconds since 1970.
	nextExpiry    atomic.Int64
	expiryChanged chan struct{}
}

// NewSet returns an empty Set.
func NewSet(observe Observer) *Set {
	s := &Set{
		tree: new(topic.Names[*Entry]), observe: observe, expiryChanged: make(chan struct{}, 1),
	}
	s.ForgetExpiry()
	return s
}

// Tree returns the entries by topic, for searches. If a field or a method had this type, Go would
// compile topic.Names again in each package that can reach a Set (ADR 109).
func Tree(s *Set) *topic.Names[*Entry] { return s.tree.(*topic.Names[*Entry]) }

// Get returns the Entry of a topic.
func (s *Set) Get(name string) (*Entry, bool) { return Tree(s).Get(name) }

// Len returns the number of messages.
func (s *Set) Len() int { return Tree(s).Len() }

// Serial returns that of the newest Entry.
func (s *Set) Serial() uint64 { return s.serial.Load() }

// Put makes m the message of its topic, or clears the topic if the payload is empty. It returns the
// new Entry and the one that it has replaced. Each may be nil.
func (s *Set) Put(m *store.Message) (fresh, old *Entry) {
	if len(m.Payload) == 0 {
		old, found := Tree(s).Delete(m.Topic)
		if found {
			s.changed(m.Topic, old, nil)
		}
		return nil, old
	}
	fresh = &Entry{Message: m, Serial: s.serial.Add(1)}
	old, _ = Tree(s).Set(m.Topic, fresh)
	s.changed(m.Topic, old, fresh)
	return fresh, old
}

// Add is Put for a topic without a message. It returns nil if the topic has one.
func (s *Set) Add(m *store.Message) *Entry {
	fresh := &Entry{Message: m, Serial: s.serial.Add(1)}
	if !Tree(s).Add(m.Topic, fresh) {
		return nil
	}
	s.changed(m.Topic, nil, fresh)
	return fresh
}

// Remove clears the topic of m, unless that has another message by now, and reports whether it did.
func (s *Set) Remove(m *store.Message) bool {
	old, found := Tree(s).DeleteFunc(m.Topic, func(e *Entry) bool { return e.Message == m })
	if found {
		s.changed(m.Topic, old, nil)
	}
	return found
}

// changed follows each change of a topic. It schedules the expiry of fresh, marks old as stale, and
// calls the Observer. Either Entry may be nil.
func (s *Set) changed(name string, old, fresh *Entry) {
	if fresh != nil && fresh.Message.Expires != 0 {
		s.ExpectExpiry(fresh.Message.Expires)
	}
	if old != nil {
		old.isStale.Store(true)
	}
	s.observe(name, old, fresh)
}

// Each calls fn for all entries, including those whose topic begins with $. fn may change the Set.
func (s *Set) Each(fn func(*Entry)) {
	each := func(e *Entry) bool {
		fn(e)
		return true
	}
	Tree(s).Match("#", each)
	// # does not match topics that begin with $, so each such first level is searched by itself.
	// The levels come in order, and % is the byte after $.
	const chunk = 64
	for after := ""; ; {
		first := Tree(s).Branches("", after, make([]topic.Branch[*Entry], 0, chunk))
		for _, branch := range first {
			after = branch.Topic + "/"
			if strings.HasPrefix(branch.Topic, "$") {
				Tree(s).Match(after+"#", each)
			}
		}
		if len(first) < chunk || after >= "%" {
			return
		}
	}
}

// NextExpiry returns a date before which no message expires. ok is false if none does at all.
func (s *Set) NextExpiry() (date int64, ok bool) {
	date = s.nextExpiry.Load()
	return date, date != math.MaxInt64
}

// ExpectExpiry says that a message may expire at a date.
func (s *Set) ExpectExpiry(date int64) {
	for was := s.nextExpiry.Load(); date < was; was = s.nextExpiry.Load() {
		if s.nextExpiry.CompareAndSwap(was, date) {
			s.WakeSweeper()
		}
	}
}

// ForgetExpiry begins a sweep, which must call ExpectExpiry for each message that it leaves.
func (s *Set) ForgetExpiry() { s.nextExpiry.Store(math.MaxInt64) }

// SweeperWakes gets a value when NextExpiry has become earlier, and after WakeSweeper.
func (s *Set) SweeperWakes() <-chan struct{} { return s.expiryChanged }

// WakeSweeper makes the goroutine that removes expired messages plan its next sweep again.
func (s *Set) WakeSweeper() {
	select {
	case s.expiryChanged <- struct{}{}:
	default:
	}
}
