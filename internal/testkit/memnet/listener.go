// Package memnet is a network inside the process. It has a [Listener] whose connections buffer data
// in both directions, like those of TCP. With [net.Pipe], in contrast, a write waits until the peer
// reads.
//
// The package is for tests, mainly for those in a [testing/synctest] bubble. A Read, Write or
// Accept that has to wait does so on a [sync.Cond]. That counts as durably blocked, so virtual time
// advances. The package starts no goroutines; only deadlines use timers.
//
// It does not simulate loss, delay or resets: the peer reads everything that was written before a
// close, then it gets io.EOF.
package memnet

import (
	"net"
	"strconv"
	"sync"
	"syscall"
)

// Backlog is the number of connections that may wait for Accept before Dial blocks.
const Backlog = 128

// Addr is an address in this network. Its text is "memory:N", where N is a number that the Listener
// gives to each client. The Listener itself has the address "memory:0".
type Addr int

// Network returns "memory".
func (Addr) Network() string { return "memory" }

// String returns the address in the form host:port.
func (a Addr) String() string { return "memory:" + strconv.Itoa(int(a)) }

// Listener is a net.Listener in memory. Several goroutines may call its methods at the same time.
type Listener struct {
	mu      sync.Mutex
	changed sync.Cond
	pending []*Conn // connections that wait for Accept; at most Backlog
	dialled int
	closed  bool
}

var _ net.Listener = (*Listener)(nil)

// Listen returns a new Listener.
func Listen() *Listener {
	l := &Listener{}
	l.changed.L = &l.mu
	return l
}

// Dial returns the client's side of a new connection. It does not wait for Accept unless Backlog
// connections wait already. After Close it fails with ECONNREFUSED.
func (l *Listener) Dial() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.closed && len(l.pending) >= Backlog {
		l.changed.Wait()
	}
	if l.closed {
		return nil, &net.OpError{
			Op: "dial", Net: "memory", Addr: l.Addr(), Err: syscall.ECONNREFUSED,
		}
	}
	l.dialled++
	client, server := newPair(Addr(l.dialled), Addr(0))
	l.pending = append(l.pending, server)
	l.changed.Broadcast()
	return client, nil
}

// Accept returns the server's side of the next connection, and waits until there is one. After
// Close it fails with net.ErrClosed.
func (l *Listener) Accept() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.closed && len(l.pending) == 0 {
		l.changed.Wait()
	}
	if l.closed {
		return nil, &net.OpError{Op: "accept", Net: "memory", Addr: l.Addr(), Err: net.ErrClosed}
	}
	c := l.pending[0]
	l.pending = l.pending[1:]
	l.changed.Broadcast()
	return c, nil
}

// Close closes the listener, and the connections that were not accepted yet. Accepted connections
// stay open. A second Close fails with net.ErrClosed.
func (l *Listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return &net.OpError{Op: "close", Net: "memory", Addr: l.Addr(), Err: net.ErrClosed}
	}
	l.closed = true
	for _, c := range l.pending {
		_ = c.Close() // the first Close of a connection cannot fail
	}
	l.pending = nil
	l.changed.Broadcast()
	return nil
}

// Addr returns the listener's address.
func (l *Listener) Addr() net.Addr { return Addr(0) }
