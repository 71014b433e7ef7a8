package simnet

import (
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/uniomq/unio/internal/lib/fifo"
	"github.com/uniomq/unio/internal/simulator/process"
)

// backlog is how many connections may wait for Accept.
const backlog = 4096

// listener is a listening socket. Network.mu guards its fields.
type listener struct {
	stack     *Stack
	at        netip.AddrPort
	pending   fifo.Queue[*conn]
	closed    bool
	accepting waiters
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	mu := &l.stack.host.network.mu
	mu.Lock()
	defer mu.Unlock()
	for {
		switch {
		case l.closed:
			return nil, &net.OpError{Op: "accept", Net: "tcp", Err: net.ErrClosed}
		case process.Now() >= l.accepting.deadline:
			return nil, &net.OpError{Op: "accept", Net: "tcp", Err: os.ErrDeadlineExceeded}
		case l.pending.Len() > 0:
			return l.take(), nil
		}
		l.accepting.wait(mu, never)
	}
}

func (l *listener) take() *conn {
	defer l.pending.Pop()
	return *l.pending.At(0)
}

// SetDeadline is that of a net.TCPListener.
func (l *listener) SetDeadline(t time.Time) error {
	n := l.stack.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	l.accepting.setDeadline(t)
	l.accepting.wakeAt(0)
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

// Close implements net.Listener.
func (l *listener) Close() error {
	n := l.stack.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	l.close()
	return nil
}

func (l *listener) close() {
	if l.closed {
		return
	}
	l.closed = true
	delete(l.stack.host.listeners, l.at.Port())
	l.accepting.wakeAt(0)
	for l.pending.Len() > 0 {
		l.take().close()
	}
}
