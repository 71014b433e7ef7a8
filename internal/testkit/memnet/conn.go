package memnet

import (
	"net"
	"time"
)

// Conn is one side of a connection. Several goroutines may call its methods at the same time.
type Conn struct {
	in, out       *stream
	local, remote Addr
}

var _ net.Conn = (*Conn)(nil)

// Pipe returns the two sides of a connection without a Listener.
func Pipe() (net.Conn, net.Conn) {
	return newPair(1, 0)
}

func newPair(client, server Addr) (*Conn, *Conn) {
	up, down := newStream(), newStream()
	return &Conn{in: down, out: up, local: client, remote: server},
		&Conn{in: up, out: down, local: server, remote: client}
}

// Read reads what the peer has written. It returns io.EOF if everything was read and the peer has
// called Close or CloseWrite. It returns net.ErrClosed after Close, and os.ErrDeadlineExceeded
// after the read deadline, even if there is data.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.in.read(p)
	return n, c.wrap("read", err)
}

// Write writes p to a buffer for the peer. It waits only if MaxBuffered bytes are in the buffer.
// After the peer has closed the connection, Write fails with EPIPE.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.out.write(p)
	return n, c.wrap("write", err)
}

// CloseWrite closes the writing side. The peer reads the data that was written before, and then
// gets io.EOF. This side can still read.
func (c *Conn) CloseWrite() error {
	return c.wrap("close", c.out.closeWrite())
}

// Close closes the connection for reading and writing. A second Close fails with net.ErrClosed.
func (c *Conn) Close() error {
	if err := c.in.closeRead(); err != nil {
		return c.wrap("close", err)
	}
	_ = c.out.closeWrite() // fails only after CloseWrite
	return nil
}

// LocalAddr returns the address of this side.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr returns the peer's address.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline sets the deadlines for reading and for writing.
func (c *Conn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

// SetReadDeadline sets the time after which Read fails; the zero time means never.
func (c *Conn) SetReadDeadline(t time.Time) error {
	return c.wrap("set", c.in.setReadDeadline(t))
}

// SetWriteDeadline sets the time after which Write fails; the zero time means never.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	return c.wrap("set", c.out.setWriteDeadline(t))
}

// wrap adds the addresses to an error. It does not wrap io.EOF, because readers compare with it.
func (c *Conn) wrap(op string, err error) error {
	if err == nil || isEOF(err) {
		return err
	}
	return &net.OpError{Op: op, Net: "memory", Source: c.local, Addr: c.remote, Err: err}
}
