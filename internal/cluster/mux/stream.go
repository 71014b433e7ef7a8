package mux

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"
)

// Each direction of a stream may have window bytes that were sent and not read. The sender's credit
// is what is left of that, and the receiver gives it back as it reads. So a slow reader stops only
// its own writer. The streams of a Session share one connection, and one bounded queue before it.

// A Stream is the connection of one client. One goroutine may read it, and one may write it.
//
// After the other side has ended, writes are discarded without an error. So the reader always gets
// the last packets, such as DISCONNECT, and then reports the end.
type Stream struct {
	session *Session
	id      uint64

	mu          sync.Mutex // guards the rest
	in          []byte     // bytes that have arrived, and were not read yet
	uncredited  int        // bytes that were read, and not credited yet
	credit      int        // bytes that may be sent
	err         error      // Read returns it once in is empty.
	closed      bool
	read, write waiter
	parked      func() // It is called when a parked reader should go on.
}

// waiter is one direction of a Stream.
type waiter struct {
	deadline time.Time
	changed  chan struct{} // nil: nobody waits
}

func (w *waiter) isPastDeadline() bool {
	return !w.deadline.IsZero() && time.Until(w.deadline) <= 0
}

// wait releases the lock until the deadline of w passes, w is signalled, receiveFrom has a value,
// or sendTo takes one. Both channels may be nil. It reports whether it has sent to sendTo.
func (st *Stream) wait(w *waiter, receiveFrom, sendTo chan struct{}) (sent bool) {
	var timeout <-chan time.Time
	if !w.deadline.IsZero() {
		t := time.NewTimer(time.Until(w.deadline))
		defer t.Stop()
		timeout = t.C
	}
	changed := make(chan struct{}, 1)
	w.changed = changed
	st.mu.Unlock()
	select {
	case <-changed:
	case <-timeout:
	case <-receiveFrom:
	case sendTo <- struct{}{}:
		sent = true
	}
	st.mu.Lock()
	w.changed = nil
	return sent
}

// wakeReader wakes a Read that waits, or resumes a reader that is parked. The lock is held.
func (st *Stream) wakeReader() {
	signal(st.read.changed)
	if st.parked != nil {
		go st.parked()
		st.parked = nil
	}
}

// Park reports whether Read would wait without a deadline. If so, resume is called in a new
// goroutine when that may have changed.
func (st *Stream) Park(resume func()) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	if len(st.in) > 0 || st.err != nil || !st.read.deadline.IsZero() {
		return false
	}
	st.parked = resume
	return true
}

// Read implements net.Conn. It returns all bytes that have arrived before it returns the error that
// has ended the stream.
func (st *Stream) Read(p []byte) (int, error) {
	st.mu.Lock()
	defer st.mu.Unlock()
	for ; !st.read.isPastDeadline(); st.wait(&st.read, nil, nil) {
		if len(st.in) > 0 {
			return st.takeInput(p), nil
		}
		if st.err != nil {
			return 0, st.err
		}
	}
	return 0, os.ErrDeadlineExceeded
}

// takeInput moves bytes that have arrived into p. After each quarter of the window, it gives the
// other side credit to send as much again. That needs few frames, and comes well before a steady
// sender runs out. The lock is held.
func (st *Stream) takeInput(p []byte) int {
	n := copy(p, st.in)
	st.in = st.in[n:]
	if len(st.in) == 0 {
		st.in = nil // An idle stream holds no buffer.
	}
	st.uncredited += n
	if st.uncredited >= window/4 {
		st.session.sendControl(frameCredit, st.id, st.uncredited)
		st.uncredited = 0
	}
	return n
}

// Offer writes as much as it can without waiting.
func (st *Stream) Offer(p []byte) int {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.offer(p, false)
}

// offer queues as much of p as the credit of the stream allows, if the session has space, and
// returns how many bytes that is. A large write does not pass a writer that waits for space, unless
// hasTurn says that the caller is that writer. After the other side has ended the stream, offer
// discards all of p as if it were sent. The lock is held.
func (st *Stream) offer(p []byte, hasTurn bool) int {
	n := min(len(p), st.credit)
	switch {
	case st.closed:
		return 0
	case st.err != nil:
		return len(p)
	case n == 0 || !st.session.trySend(st.id, p[:n], hasTurn):
		return 0
	}
	st.credit -= n
	return n
}

// Write implements net.Conn. It waits for credit from the other side, and for space in the queue of
// the session. Writers get that space in turns: one holds the turn and waits for the queue to
// drain, and the others wait for the turn. A writer without credit gives up its turn.
func (st *Stream) Write(p []byte) (n int, _ error) {
	st.mu.Lock()
	defer st.mu.Unlock()
	hasTurn := false
	releaseTurn := func() {
		if hasTurn {
			<-st.session.turn
			hasTurn = false
		}
	}
	defer releaseTurn()
	for !st.write.isPastDeadline() {
		n += st.offer(p[n:], hasTurn)
		switch {
		case st.closed:
			return n, net.ErrClosed
		case n == len(p):
			return n, nil
		case st.credit == 0: // grant wakes the writer when the other side has read.
			releaseTurn()
			st.wait(&st.write, nil, nil)
		case hasTurn: // The session signals drained when it has taken its queue.
			st.wait(&st.write, st.session.drained, nil)
		default:
			hasTurn = st.wait(&st.write, nil, st.session.turn) // A send to turn takes the turn.
		}
	}
	return n, os.ErrDeadlineExceeded
}

// receive buffers data from the other side, and wakes the reader. It fails if that side has sent
// more than its credit.
func (st *Stream) receive(p []byte) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	// Bytes that were read still use up the window until they are credited.
	if len(st.in)+st.uncredited+len(p) > window {
		return fmt.Errorf("stream %d has exceeded its credit", st.id)
	}
	if st.err == nil { // Otherwise the stream has ended, and the data is dropped.
		st.in = append(st.in, p...)
		st.wakeReader()
	}
	return nil
}

// grant lets the stream send n more bytes, which the other side has read.
func (st *Stream) grant(n int) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.credit == 0 { // A writer that waits for its turn is not woken, and keeps its place.
		signal(st.write.changed)
	}
	st.credit += n
}

// end records why nothing more arrives, and wakes the reader and the writer. The first error stays.
func (st *Stream) end(err error) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.err = cmp.Or(st.err, err)
	st.wakeReader()
	signal(st.write.changed)
}

// Close implements net.Conn. The other side still gets what was written.
func (st *Stream) Close() error {
	st.closeWith(frameClose)
	return nil
}

// SendAway closes the stream so that the other side reads ErrSentAway instead of io.EOF.
func (st *Stream) SendAway() { st.closeWith(frameSendAway) }

// closeWith closes the stream once, discards what was not read, and sends a frame of the given kind
// to the other side.
func (st *Stream) closeWith(frame byte) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if !st.closed {
		st.closed, st.in, st.err = true, nil, net.ErrClosed
		st.session.sendControl(frame, st.id, 0)
		st.wakeReader()
		signal(st.write.changed)
	}
}

// SetDeadline implements net.Conn.
func (st *Stream) SetDeadline(t time.Time) error {
	return errors.Join(st.SetReadDeadline(t), st.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (st *Stream) SetReadDeadline(t time.Time) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.read.deadline = t
	st.wakeReader()
	return nil
}

// SetWriteDeadline implements net.Conn.
func (st *Stream) SetWriteDeadline(t time.Time) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.write.deadline = t
	signal(st.write.changed)
	return nil
}

// LocalAddr implements net.Conn.
func (st *Stream) LocalAddr() net.Addr { return st.session.conn.LocalAddr() }

// RemoteAddr implements net.Conn.
func (st *Stream) RemoteAddr() net.Addr { return st.session.conn.RemoteAddr() }
