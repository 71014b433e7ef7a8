package websocket

import (
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

// layered is a connection above a socket that can be used without waiting. Its methods get the
// socket from the caller, who waits for the socket itself. Conn implements it, and uses it if the
// underlying connection implements it, too, as TLS does.
type layered interface {
	net.Conn
	syscall.Conn
	TryRead(sock io.Reader, p []byte) (int, error)
	TryWrite(sock io.Writer, p []byte) (int, error)
	TryClose(sock io.Writer)
}

var _ layered = (*Conn)(nil)

// controlTimeout limits the time to write a control frame to a client that does not read. It
// applies to connections that cannot be written to without waiting.
const controlTimeout = time.Second

// Conn is an upgraded connection. Read and Write transfer the payload of binary frames, which is
// the bytes of MQTT.
//
// One goroutine at a time may call Read and TryRead, and one may call Write and TryWrite, also at
// the same time. All other methods may be called at any time.
type Conn struct {
	inner net.Conn
	// inner, if it implements layered; nil otherwise, for example if it is a socket
	layer  layered
	remote net.Addr  // the client's address from X-Forwarded-For; nil: that of inner
	began  time.Time // see Began
	// data after the request that net/http had read already; only the reading goroutine uses it and
	// in
	early []byte
	in    decoder

	wmu sync.Mutex // held while writing to inner; guards out
	out output

	forwarded bool // see Forwarded
	signature *string

	mu       sync.Mutex // guards the following fields; held only for a moment
	closing  bool       // the last frame in answers is a close frame, or one was written
	answers  []byte     // control frames that wait to be written
	deadline time.Time  // the deadline for writing that the caller has set
}

func newConn(inner net.Conn, maxFrame int64) *Conn {
	c := &Conn{inner: inner, in: decoder{max: maxFrame}}
	c.layer, _ = inner.(layered)
	return c
}

// Signature returns the sigv4.Signature of the request as JSON, or "": see Options.Signatures.
func (c *Conn) Signature() string {
	if c.signature == nil {
		return ""
	}
	return *c.signature
}

// NetConn returns the underlying connection, for example to ask it about TLS. Reading from it,
// writing to it or closing it breaks the Conn.
func (c *Conn) NetConn() net.Conn { return c.inner }

// LocalAddr returns the local address of the underlying connection.
func (c *Conn) LocalAddr() net.Addr { return c.inner.LocalAddr() }

// RemoteAddr returns the address of the client: the one that a proxy of [Options.Proxies] has
// named, or else that of the underlying connection.
func (c *Conn) RemoteAddr() net.Addr {
	if c.remote != nil {
		return c.remote
	}
	return c.inner.RemoteAddr()
}

// Began returns when the connection was accepted or, if other requests were answered on it before,
// when its upgrade request began to arrive. A time limit for the login of a client should count
// from then.
func (c *Conn) Began() time.Time { return c.began }

// Forwarded reports whether the upgrade request had the header X-Forwarded-For, whether trusted or
// not. If so, RemoteAddr is the address from the header or that of a proxy. It is never an address
// that the client itself has proved to have.
func (c *Conn) Forwarded() bool { return c.forwarded }

// SyscallConn returns the underlying socket, so that the caller can wait for it. It fails if there
// is none.
func (c *Conn) SyscallConn() (syscall.RawConn, error) {
	if sc, ok := c.inner.(syscall.Conn); ok {
		return sc.SyscallConn()
	}
	return nil, syscall.EINVAL
}

// Read reads payload, and waits until there is some. It returns io.EOF after the client's close
// frame or the end of the connection, and an *[Error] if the client has broken the protocol.
func (c *Conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for c.in.err == nil {
		n, err := c.takeEarly(p), error(nil)
		if n == 0 {
			n, err = c.inner.Read(p)
		}
		n = c.in.decode(p[:n])
		if c.queueAnswers() {
			c.flushAnswersSoon()
		}
		if n > 0 || err != nil && c.in.err == nil {
			return n, err
		}
	}
	return 0, c.in.err
}

// TryRead is like Read, but does not wait. It reads from sock, whose Read returns EAGAIN if there
// is no data; TryRead then returns EAGAIN, too. It decodes in place, so all of p may change.
func (c *Conn) TryRead(sock io.Reader, p []byte) (int, error) {
	for c.in.err == nil {
		n, err := c.takeEarly(p), error(nil)
		switch {
		case n > 0:
		case c.layer != nil:
			n, err = c.layer.TryRead(sock, p)
		default:
			n, err = sock.Read(p)
		}
		if n > 0 {
			n = c.in.decode(p[:n])
			if c.queueAnswers() {
				c.flushAnswersSoon()
			}
		} else if err == nil {
			err = syscall.EAGAIN
		}
		if n > 0 {
			return n, nil // the next call returns the error again
		}
		if err != nil && c.in.err == nil {
			return 0, err
		}
	}
	return 0, c.in.err
}

// Drained reports whether all further input is in the socket. Only the reader may call it.
func (c *Conn) Drained() bool { return c.early == nil && c.layer == nil && c.in.err == nil }

// takeEarly copies data that net/http had read already into p.
func (c *Conn) takeEarly(p []byte) (n int) {
	if c.early != nil {
		n = copy(p, c.early)
		if c.early = c.early[n:]; len(c.early) == 0 {
			c.early = nil
		}
	}
	return n
}

// queueAnswers moves the decoder's control frames to answers, where writers find them. It reports
// whether there were any.
func (c *Conn) queueAnswers() bool {
	if len(c.in.answer) == 0 {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closing: // nothing may follow a close frame
	case len(c.answers)+len(c.in.answer) > maxAnswers:
		// the socket is full, so the older ones are dropped
		c.answers = c.in.answer
	default:
		c.answers = append(c.answers, c.in.answer...)
	}
	c.closing = c.closing || c.in.closing
	c.in.answer = nil
	return true
}

// TryClose sends a close frame, and the closing message of the layer below, if sock takes them at
// once.
func (c *Conn) TryClose(sock io.Writer) {
	c.queueClose()
	c.flushAnswers(sock)
	if c.layer != nil {
		c.layer.TryClose(sock)
	}
}

// Close sends a close frame if that is possible without a long wait. Then it closes the connection.
func (c *Conn) Close() error {
	c.queueClose()
	c.flushAnswersSoon()
	return c.inner.Close()
}

func (c *Conn) queueClose() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closing {
		c.answers, c.closing = appendClose(c.answers, closeNormal), true
	}
}

// SetDeadline sets the deadlines for reading and for writing.
func (c *Conn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

// SetReadDeadline sets the deadline for Read.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.inner.SetReadDeadline(t) }

// SetWriteDeadline sets the deadline for Write.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	return c.inner.SetWriteDeadline(t)
}
