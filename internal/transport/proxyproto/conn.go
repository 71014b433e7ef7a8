package proxyproto

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// Listener accepts connections that begin with a PROXY header. Accept does not wait for the header;
// the goroutine of the connection reads it later.
type Listener struct {
	net.Listener
	// Admit is called for each client as soon as its header is read, with its address and the
	// header. If Admit returns an error, the connection fails with it. nil accepts all clients. It
	// must be set before the first Accept.
	Admit   func(client net.Addr, h *Header) error
	version int
}

// NewListener returns a Listener that accepts from inner. version is the version of the headers, 1
// or 2.
func NewListener(inner net.Listener, version int) (*Listener, error) {
	if version != 1 && version != 2 {
		return nil, fmt.Errorf("version %d of the PROXY protocol is not known; want 1 or 2",
			version)
	}
	return &Listener{Listener: inner, version: version}, nil
}

// Accept returns the next connection, a *Conn.
func (l *Listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: nc, version: l.version, admit: l.Admit}, nil
}

// Conn is a connection from a load balancer. Its methods may be called at the same time, as those
// of any net.Conn. The first call reads the header.
type Conn struct {
	net.Conn
	version int
	admit   func(net.Addr, *Header) error
	header  atomic.Pointer[Header] // nil: not read yet

	mu  sync.Mutex // held while the header is read; guards err, which is final
	err error
}

// ErrNoSocket says that the underlying connection is not a socket.
var ErrNoSocket = errors.New("the connection under the PROXY protocol is no socket")

// HandshakeContext reads the header, unless it was read already. If ctx ends before that, the
// connection is closed.
func (c *Conn) HandshakeContext(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.header.Load() != nil {
		return c.err
	}
	stop := context.AfterFunc(ctx, func() { c.Close() })
	h, err := read(c.Conn, c.version)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		c.err = err
		return err
	}
	c.header.Store(h)
	if c.admit != nil {
		c.err = c.admit(c.RemoteAddr(), h)
	}
	return c.err
}

// Header returns what the load balancer has said; nil before HandshakeContext.
func (c *Conn) Header() *Header { return c.header.Load() }

// RemoteAddr returns the client's address if the header is read and has it, otherwise that of the
// load balancer.
func (c *Conn) RemoteAddr() net.Addr {
	if h := c.header.Load(); h != nil && h.Source != nil {
		return h.Source
	}
	return c.Conn.RemoteAddr()
}

// LocalAddr returns the address that the client connected to if the header is read and has it,
// otherwise that of the underlying connection.
func (c *Conn) LocalAddr() net.Addr {
	if h := c.header.Load(); h != nil && h.Destination != nil {
		return h.Destination
	}
	return c.Conn.LocalAddr()
}

// NetConn returns the underlying connection, which has the load balancer's addresses. After the
// header is read, the caller may use it directly.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Read reads the data after the header.
func (c *Conn) Read(p []byte) (int, error) {
	if err := c.HandshakeContext(context.Background()); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Write first reads the header, so that a client without a header gets no answer.
func (c *Conn) Write(p []byte) (int, error) {
	if err := c.HandshakeContext(context.Background()); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// SyscallConn returns the underlying socket. The error is ErrNoSocket if there is none.
func (c *Conn) SyscallConn() (syscall.RawConn, error) {
	if sc, ok := c.Conn.(syscall.Conn); ok {
		return sc.SyscallConn()
	}
	return nil, ErrNoSocket
}

// TryRead reads directly from sock. The header must have been read.
func (c *Conn) TryRead(sock io.Reader, p []byte) (int, error) { return sock.Read(p) }

// TryWrite writes directly to sock. The header must have been read.
func (c *Conn) TryWrite(sock io.Writer, p []byte) (int, error) { return sock.Write(p) }

// TryClose does nothing: the PROXY protocol has no message for the end of a connection.
func (c *Conn) TryClose(io.Writer) {}

// Drained reports whether all further input is in the socket.
func (c *Conn) Drained() bool { return c.header.Load() != nil }
