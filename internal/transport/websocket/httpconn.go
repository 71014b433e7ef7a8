package websocket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// accepted is a connection for http.Server, or an error of the underlying listener.
type accepted struct {
	conn net.Conn
	err  error
}

// accept greets the connections of the underlying listener. http.Server gets the errors: it backs
// off after a temporary one, and ends after any other.
func (l *Listener) accept() {
	defer l.greeters.Close()
	for {
		nc, err := l.inner.Accept()
		if err == nil {
			hc := &httpConn{Conn: nc, timeout: l.o.HandshakeTimeout, started: time.Now()}
			if earlier, ok := nc.(interface{ Began() time.Time }); ok {
				// The underlying listener has used a part of the time.
				hc.started = earlier.Began()
			}
			l.greeters.Start(greeting{l, hc})
			continue
		}
		select {
		case l.requests <- accepted{err: err}:
		case <-l.ended:
			return
		}
	}
}

// httpListener is the listener that net/http accepts from.
type httpListener struct{ l *Listener }

func (a httpListener) Accept() (net.Conn, error) {
	next := <-a.l.requests
	return next.conn, next.err
}

func (a httpListener) Close() error   { return a.l.inner.Close() }
func (a httpListener) Addr() net.Addr { return a.l.inner.Addr() }

// httpConn is a connection while net/http reads requests from it. It records what the client sends
// before its first request is complete, to explain afterwards why there was none. Until then only
// the connection's goroutine uses its fields. Later they are not used.
type httpConn struct {
	net.Conn
	timeout time.Duration
	early   []byte // what greet has read
	// net/http has read a request; it may already be reading the data after it
	handled atomic.Bool
	begun   bool // the client has sent something
	err     error
	// when the connection was accepted or, after an answered request, when the next request began
	// to arrive
	started time.Time
	idle    bool // a request was answered, and the next one has not begun
}

// begin does the handshake of the layers below, and returns the first bytes. It may set c.err.
func (c *httpConn) begin(buf []byte) []byte {
	_ = c.SetReadDeadline(c.started.Add(c.timeout))
	if c.err = c.handshake(); c.err != nil {
		return nil
	}
	var n int
	if n, c.err = io.ReadAtLeast(c.Conn, buf, 1); n > 0 {
		// without this check, net/http would wait for the end of a line
		c.begun, c.err = true, otherProtocol(buf[0])
	}
	return buf[:n]
}

// Read implements net.Conn.
func (c *httpConn) Read(p []byte) (int, error) {
	if n := copy(p, c.early); n > 0 {
		c.early = c.early[n:]
		// net/http has restarted the timeout
		_ = c.SetReadDeadline(c.started.Add(c.timeout))
		return n, nil
	}
	n, err := c.Conn.Read(p)
	if n > 0 && c.idle {
		c.idle, c.started = false, time.Now()
	}
	if !c.handled.Load() {
		c.err = err
	}
	return n, err
}

// otherProtocol returns an error if a first byte belongs to another protocol that clients often
// send here by mistake.
func otherProtocol(first byte) error {
	switch first {
	case 0x10: // CONNECT [MQTT-3.1.0-1]
		return errors.New("MQTT without WebSocket came to a WebSocket listener")
	case 0x16: // a handshake record (RFC 8446, 5.1)
		return errors.New("TLS came to a WebSocket listener without TLS")
	}
	return nil
}

func (c *httpConn) handshake() error {
	hs, ok := c.Conn.(interface{ HandshakeContext(context.Context) error })
	if !ok {
		return nil
	}
	ctx, cancel := context.WithDeadline(context.Background(), c.started.Add(c.timeout))
	defer cancel()
	return hs.HandshakeContext(ctx)
}

// CloseWrite closes the writing side, so that the client receives the answer before the connection
// is reset.
func (c *httpConn) CloseWrite() error {
	if cw, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return cw.CloseWrite()
	}
	return nil
}

// failure says why the client has sent no complete request. It returns nil if there was one, or if
// the client sent nothing and disconnected.
func (c *httpConn) failure() error {
	late := errors.Is(c.err, os.ErrDeadlineExceeded) || errors.Is(c.err, context.DeadlineExceeded)
	switch {
	case c.handled.Load(), errors.Is(c.err, io.EOF) && !c.begun:
		return nil
	case late:
		return fmt.Errorf("no complete HTTP request within %v", c.timeout)
	case c.err != nil && !errors.Is(c.err, io.EOF):
		return c.err
	case !c.begun:
		return nil
	}
	return errors.New("no valid HTTP request, or its headers are too long")
}
