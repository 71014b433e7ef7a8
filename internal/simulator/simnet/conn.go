package simnet

import (
	"io"
	"math"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/fifo"
	"github.com/uniomq/unio/internal/simulator/process"
)

const (
	// window is how many bytes may be on their way or unread before a write waits.
	window = 128 << 10
	never  = time.Duration(math.MaxInt64)
)

// segment has the bytes of one write. One without bytes is the end of the stream.
type segment struct {
	data               []byte
	departure, arrival time.Duration
}

// conn is one end of a connection. Network.mu guards its fields.
type conn struct {
	stack *Stack
	mu    *sync.Mutex
	local *net.TCPAddr
	peer  *conn

	incoming     fifo.Queue[segment]
	buffered     int // It is the number of bytes in incoming.
	lastArrival  time.Duration
	readArrival  time.Duration // It is when the bytes have arrived that were read last.
	segmentsRead int           // It counts the segments that have left incoming.
	lastWrite    time.Duration // Before the first write, it is when the connection began.
	resetAt      time.Duration // when the peer's host says that it has no such connection
	closed       bool
	shutDown     bool // This end has sent the end of its stream.

	reading, writing waiters
}

func newConn(s *Stack, local netip.AddrPort) *conn {
	c := &conn{
		stack: s, mu: &s.host.network.mu, local: net.TCPAddrFromAddrPort(local), resetAt: never,
		reading: newWaiters(), writing: newWaiters(), lastWrite: process.Now(),
	}
	s.conns = append(s.conns, c)
	return c
}

// readableAt returns when a read can return, unless something else happens first.
func (c *conn) readableAt() time.Duration {
	switch {
	case c.closed:
		return 0
	case c.incoming.Len() > 0:
		return min(c.incoming.At(0).arrival, c.resetAt)
	}
	return c.resetAt
}

// writableAt is readableAt for a write.
func (c *conn) writableAt() time.Duration {
	if c.closed || c.stack.Unbounded || c.peer.buffered < window {
		return 0
	}
	return c.resetAt
}

func (c *conn) wake() {
	c.reading.wakeAt(c.readableAt())
	c.writing.wakeAt(c.writableAt())
}

// await waits until ready returns a time that has come. It returns the error for an operation.
func (c *conn) await(op string, w *waiters, ready func() time.Duration) error {
	for {
		now := process.Now()
		switch {
		case c.closed:
			return &net.OpError{Op: op, Net: "tcp", Err: net.ErrClosed}
		case now >= w.deadline:
			return &net.OpError{Op: op, Net: "tcp", Err: os.ErrDeadlineExceeded}
		case now >= ready():
			return nil
		}
		w.wait(c.mu, ready())
	}
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (n int, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.await("read", &c.reading, c.readableAt); err != nil || len(p) == 0 {
		return 0, err
	}
	now, atEnd := process.Now(), false
	for n < len(p) && c.incoming.Len() > 0 && c.incoming.At(0).arrival <= now {
		next := c.incoming.At(0)
		atEnd = next.data == nil
		if atEnd {
			break
		}
		c.readArrival = next.arrival
		copied := copy(p[n:], next.data)
		n += copied
		next.data = next.data[copied:]
		if len(next.data) == 0 {
			c.incoming.Pop()
			c.segmentsRead++
		}
	}
	c.buffered -= n
	c.peer.writing.wakeAt(c.peer.writableAt())
	switch {
	case n > 0:
		return n, nil
	case atEnd:
		return 0, io.EOF
	}
	return 0, opError("read", syscall.ECONNRESET)
}

// Ages returns what Linux can tell of a socket: how long ago its last bytes have arrived, read or
// not, and an upper bound for the age of the first bytes that have no answer.
func (c *conn) Ages() (last, first time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, arrival, segments := process.Now(), c.readArrival, c.segmentsRead
	for i := range c.incoming.Len() {
		unread := c.incoming.At(i)
		if unread.data == nil || unread.arrival > now {
			break
		}
		arrival = unread.arrival
		segments++
	}
	if segments <= 1 {
		return now - arrival, now - arrival
	}
	return now - arrival, now - min(arrival, c.lastWrite)
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.await("write", &c.writing, c.writableAt); err != nil || len(p) == 0 {
		return 0, err
	}
	if c.shutDown || process.Now() >= c.resetAt {
		return 0, opError("write", syscall.EPIPE)
	}
	c.send(slices.Clone(p))
	c.lastWrite = process.Now()
	return len(p), nil
}

func (c *conn) send(data []byte) {
	peer := c.peer
	if peer.closed {
		c.provokeReset()
		return
	}
	departure, arrival := c.stack.host.network.travel(c.stack.host, peer.stack.host)
	peer.lastArrival = max(peer.lastArrival, arrival)
	peer.incoming.Push(segment{data, departure, peer.lastArrival})
	peer.buffered += len(data)
	if peer.incoming.Len() == 1 {
		peer.reading.wakeAt(peer.readableAt())
	}
}

// provokeReset is called when bytes are on their way to an end that is closed. Its host answers
// once it runs, and after all that the end has sent.
func (c *conn) provokeReset() {
	n, here, there := c.stack.host.network, c.stack.host, c.peer.stack.host
	_, arrival := n.travel(here, there)
	_, answer := n.travel(there, here)
	c.resetAt = min(c.resetAt, max(arrival, answer, there.offUntil, c.lastArrival)+n.latency)
	c.wake()
}

// CloseWrite sends the end of the stream.
func (c *conn) CloseWrite() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shutDownWriting()
	return nil
}

func (c *conn) shutDownWriting() {
	if !c.shutDown && !c.closed {
		c.shutDown = true
		c.send(nil)
	}
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.close()
	return nil
}

func (c *conn) close() {
	c.shutDownWriting()
	c.release()
}

// vanish ends a connection whose host has lost its power. What has not left the host is lost.
func (c *conn) vanish() {
	now, peer := process.Now(), c.peer
	var sent fifo.Queue[segment]
	for hasGap := false; peer.incoming.Len() > 0; peer.incoming.Pop() {
		s := peer.incoming.At(0)
		hasGap = hasGap || s.departure > now
		if hasGap {
			peer.buffered -= len(s.data)
		} else {
			sent.Push(*s)
		}
	}
	peer.incoming, peer.lastArrival = sent, now
	c.release()
}

// release frees this end, and wakes all that wait at either end.
func (c *conn) release() {
	if c.closed {
		return
	}
	c.closed = true
	unread := c.buffered > 0
	c.incoming, c.buffered = fifo.Queue[segment]{}, 0
	c.stack.conns = slices.DeleteFunc(c.stack.conns, func(other *conn) bool { return other == c })
	c.wake()
	c.peer.wake()
	if unread {
		c.peer.provokeReset()
	}
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.peer.local }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	c.setDeadline(&c.reading, t)
	c.setDeadline(&c.writing, t)
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.setDeadline(&c.reading, t)
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.setDeadline(&c.writing, t)
	return nil
}

func (c *conn) setDeadline(w *waiters, t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w.setDeadline(t)
	c.wake()
}
