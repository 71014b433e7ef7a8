// Package handshake has what a connection needs until it is accepted: a Reader for its packets, a
// Context, and the limits for such connections.
//
// The bytes that they use beyond a small allowance each must not exceed the total of a Budget.
//
// If a connection needs more than is left, another one is closed: the oldest that still has to send
// the rest of a packet. A normal client sends a packet without a long pause, and one that sends
// only a part could otherwise hold the memory until its timeout. A connection that waits for an
// answer of the broker is not closed. If all others wait for the broker, the connection that needs
// more must end.
package handshake

import (
	"container/list"
	"sync"
)

// allowance is how many bytes each connection may always use. A normal CONNECT needs less.
const allowance = 4 << 10

// A Budget is the memory that the handshakes of one broker share.
type Budget struct {
	// Limit returns the total in bytes. It is called without the lock.
	Limit func() int
	// Err is the cause for which a connection is closed, or must end.
	Err error

	mu   sync.Mutex // guards the fields below, and each Share in shares
	held int        // All connections use so many bytes beyond their allowances.
	// shares has the *Share of each connection that has exceeded its allowance, oldest first.
	shares list.List
}

// A Conn is a connection that another one's handshake may close.
type Conn interface{ Close(cause error) }

// A Share is the part of a Budget that one connection uses. Only the goroutine of that connection
// may call its methods.
type Share struct {
	budget *Budget
	conn   Conn
	// element is in Budget.shares. It is nil if the connection has never exceeded its allowance, so
	// that no other goroutine can find the Share.
	element     *list.Element
	held        int // bytes beyond the allowance
	isReceiving bool
	// isEvicted says that the connection must be closed, or that its handshake has ended.
	isEvicted bool
}

// Join begins the handshake of a connection. The caller must call Release at its end.
func (b *Budget) Join(c Conn) *Share { return &Share{budget: b, conn: c} }

// Hold records that the connection now uses this number of bytes. It may close other connections.
// After an error the connection must end.
func (s *Share) Hold(bytes int) error {
	bytes = max(bytes-allowance, 0)
	if bytes == 0 && s.element == nil {
		return nil
	}
	b := s.budget
	others, fits := b.resize(s, bytes, b.Limit())
	for _, other := range others {
		other.conn.Close(b.Err)
	}
	if !fits {
		return b.Err
	}
	return nil
}

// resize sets the bytes of a Share if they fit, and returns the others that it has evicted.
func (b *Budget) resize(s *Share, bytes, limit int) (others []*Share, fits bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for !s.isEvicted && b.held-s.held+bytes > limit {
		oldest := b.oldestReceiving(s)
		if oldest == nil {
			b.evict(s)
			break
		}
		b.evict(oldest)
		others = append(others, oldest)
	}
	if s.isEvicted {
		return others, false
	}
	if s.element == nil {
		s.element = b.shares.PushBack(s)
	}
	b.held += bytes - s.held
	s.held = bytes
	return others, true
}

// oldestReceiving returns the oldest Share whose client has to send more, or nil. The caller holds
// mu.
func (b *Budget) oldestReceiving(except *Share) *Share {
	for e := b.shares.Front(); e != nil; e = e.Next() {
		if s := e.Value.(*Share); s != except && s.isReceiving && s.held > 0 {
			return s
		}
	}
	return nil
}

// evict takes the bytes of a Share back. The caller holds mu.
func (b *Budget) evict(s *Share) {
	s.isEvicted = true
	b.held -= s.held
	s.held = 0
	if s.element != nil {
		b.shares.Remove(s.element)
	}
}

// SetReceiving records whether the connection waits for its client. After an error the connection
// must end, because another one has taken its memory.
func (s *Share) SetReceiving(isReceiving bool) error {
	if s.element == nil {
		s.isReceiving = isReceiving
		return nil
	}
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	s.isReceiving = isReceiving
	if s.isEvicted {
		return s.budget.Err
	}
	return nil
}

// Release gives the memory back.
func (s *Share) Release() {
	if s.element == nil {
		return
	}
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	if !s.isEvicted {
		s.budget.evict(s)
	}
}
