package tlsconn

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/recordsize"
)

// Conn is the server's side of a TLS connection. One goroutine at a time may read, and one may
// write. Other goroutines may close it or set deadlines at the same time.
type Conn struct {
	tls     *tls.Conn
	link    link
	readErr error       // the error that ended reading; only the reading goroutine uses it
	closing atomic.Bool // close_notify was sent, or an attempt was made
}

// chunk is the number of bytes of plaintext that are encrypted at a time.
const chunk = recordsize.Max

// closeTimeout limits the time that Close waits to write close_notify to the socket.
const closeTimeout = time.Second

// challengeProtocol is the ALPN name of an ACME authority's check of a domain (RFC 8737). Such a
// connection ends after the handshake.
const challengeProtocol = "acme-tls/1"

// ErrChallenge is the error of a handshake in which an ACME authority checked a domain. The check
// has succeeded.
var ErrChallenge = errors.New(
	"the connection was an ACME authority's check of a domain, which is over")

// ErrRenegotiation is the error of a TLS 1.2 connection whose client asked for another handshake.
// The server supports none, as in TLS 1.3.
var ErrRenegotiation = errors.New("the client asks for renegotiation, which is not to be had")

// ErrNoSocket says that the underlying connection is not a socket.
var ErrNoSocket = errors.New("the connection under TLS is no socket")

// PlainError is the error of a handshake with a client that does not speak TLS.
type PlainError struct {
	// what it seems to speak: "MQTT", "HTTP", "the PROXY protocol" or "something else"
	Speaks string
	Err    error // a tls.RecordHeaderError
}

func (e *PlainError) Error() string {
	return "the client speaks " + e.Speaks + " without TLS on a port for TLS"
}

func (e *PlainError) Unwrap() error { return e.Err }

// Server returns a TLS connection over an accepted connection.
func Server(inner net.Conn, config *tls.Config) *Conn {
	c := &Conn{}
	c.link.Conn = inner
	c.tls = tls.Server(&c.link, config)
	return c
}

// HandshakeContext does the handshake, unless it is done already: first that of the underlying
// connection, if it has one, then that of TLS. If ctx ends before that, the connection is closed.
// No other goroutine may read or write during the call.
func (c *Conn) HandshakeContext(ctx context.Context) error {
	if c.link.established.Load() {
		return nil
	}
	if h, ok := c.link.Conn.(interface{ HandshakeContext(context.Context) error }); ok {
		if err := h.HandshakeContext(ctx); err != nil {
			return err
		}
	}
	err := c.tls.HandshakeContext(ctx)
	hasHungUp := errors.Is(err, io.EOF) || errno.Is(err, syscall.ECONNRESET)
	if hasHungUp && c.link.arrived == 0 {
		return fmt.Errorf("TLS handshake: %s (%w)", reason.NothingSent, err)
	}
	if err != nil {
		return explain(err, c.link.alert)
	}
	if c.tls.ConnectionState().NegotiatedProtocol == challengeProtocol {
		return ErrChallenge
	}
	c.link.established.Store(true)
	c.link.meter = nil
	return nil
}

// Unread reports whether nothing has been read from the socket yet, so that the caller can wait for
// the socket before it begins the handshake. It must not be called during the handshake.
func (c *Conn) Unread() bool {
	_, layerBelow := c.link.Conn.(interface{ HandshakeContext(context.Context) error })
	return !layerBelow && c.link.arrived == 0
}

// Meter sets a function that limits the memory for handshakes. f is called each time that more
// bytes of the handshake have arrived. held is their total number; they stay in memory until the
// handshake is over. If f returns an error, the handshake fails. Meter must be called before the
// handshake.
func (c *Conn) Meter(f func(held int) error) { c.link.meter = f }

// explain describes why a handshake failed: which protocol the client speaks instead of TLS, or
// which alert it sent without encryption.
func explain(err error, alert tls.AlertError) error {
	e, ok := errors.AsType[tls.RecordHeaderError](err)
	if !ok || e.Conn == nil { // the connection began with TLS
		if alert != 0 && strings.Contains(err.Error(), "bad record MAC") {
			err = fmt.Errorf("remote error: %w", alert)
		}
		return fmt.Errorf("TLS handshake: %w", certs.ExplainSuites(err))
	}
	const connect = 0x10 // the first byte of CONNECT
	speaks := "something else"
	switch string(e.RecordHeader[:4]) {
	case "GET ", "POST", "HEAD", "PUT ", "OPTI", "CONN", "DELE", "PRI ":
		speaks = "HTTP"
	case "PROX", "\r\n\r\n":
		speaks = "the PROXY protocol"
	default:
		if e.RecordHeader[0] == connect {
			speaks = "MQTT"
		}
	}
	return &PlainError{Speaks: speaks, Err: err}
}

// ConnectionState returns details about the TLS connection. They are complete after the handshake.
func (c *Conn) ConnectionState() tls.ConnectionState { return c.tls.ConnectionState() }

// NetConn returns the underlying connection. Reading from it or writing to it breaks TLS.
func (c *Conn) NetConn() net.Conn { return c.link.Conn }

// SyscallConn returns the underlying socket, so that the caller can wait for it. The error is
// ErrNoSocket if there is none.
func (c *Conn) SyscallConn() (syscall.RawConn, error) {
	if sc, ok := c.link.Conn.(syscall.Conn); ok {
		return sc.SyscallConn()
	}
	return nil, ErrNoSocket
}

// Read reads plaintext, and waits until there is some.
func (c *Conn) Read(p []byte) (int, error) {
	if err := c.HandshakeContext(context.Background()); err != nil {
		return 0, err
	}
	if len(p) == 0 {
		return 0, nil
	}
	return c.read(p)
}

// read calls Read of crypto/tls once. It returns either data or an error, never both. It remembers
// a final error, because crypto/tls does not remember all of them.
func (c *Conn) read(p []byte) (int, error) {
	if c.readErr != nil {
		return 0, c.readErr
	}
	n, err := c.tls.Read(p)
	if n > 0 {
		c.link.sinceData = 0
	}
	if n == 0 && errors.Is(err, syscall.EAGAIN) {
		return 0, syscall.EAGAIN
	}
	if err != nil && strings.Contains(err.Error(), "*tls.clientHelloMsg") {
		// the error names the unexpected message; crypto/tls has sent an alert
		err = ErrRenegotiation
	}
	if e, ok := errors.AsType[net.Error](err); err != nil && (!ok || !e.Timeout()) {
		c.readErr = err
	}
	if n > 0 {
		return n, nil
	}
	return 0, err
}

// TryRead reads plaintext without waiting. It takes data that was read before, and data from sock,
// whose Read returns syscall.EAGAIN when there is none. TryRead returns syscall.EAGAIN if there is
// no plaintext; it has then read everything from sock. Otherwise it reads as many records into p as
// have arrived and fit, so that the caller needs few calls. The handshake must be over.
func (c *Conn) TryRead(sock io.Reader, p []byte) (int, error) {
	c.link.source = sock
	defer func() { c.link.source = nil }()
	total := 0
	for total < len(p) {
		n, err := c.read(p[total:])
		total += n
		switch {
		case err == nil:
		case total > 0:
			return total, nil // the next call returns the error again
		case errors.Is(err, syscall.EAGAIN):
			return 0, syscall.EAGAIN
		default:
			return 0, err
		}
	}
	return total, nil
}

// Write first writes the data that earlier calls left in memory, then p. If it returns a timeout,
// the first n bytes of p are taken, and the next Write continues after them.
func (c *Conn) Write(p []byte) (int, error) {
	if err := c.HandshakeContext(context.Background()); err != nil {
		return 0, err
	}
	if err := c.link.flush(); err != nil {
		return 0, err
	}
	for total := 0; ; {
		n, err := c.encrypt(p[total:])
		total += n
		if err == nil {
			err = c.link.flush()
		}
		if err != nil || total == len(p) {
			return total, err
		}
	}
}

// encrypt encrypts the beginning of p into records, which wait in link. It returns how many bytes
// of p they hold.
func (c *Conn) encrypt(p []byte) (int, error) {
	total := 0
	for part := range slices.Chunk(p[:min(len(p), chunk)], int(cmp.Or(c.link.recordSize, chunk))) {
		n, err := c.tls.Write(part)
		total += n
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// TryWrite first writes the data that earlier calls left in memory, then p, without waiting. sock's
// Write returns syscall.EAGAIN when the socket is full. The result (len(p), nil) means that
// everything was written to sock. After (n, syscall.EAGAIN), the first n bytes of p are taken, and
// the caller must call Write with the rest, even if the rest is empty. The handshake must be over.
func (c *Conn) TryWrite(sock io.Writer, p []byte) (int, error) {
	l := &c.link
	if !l.flushing.TryLock() {
		return 0, syscall.EAGAIN // another goroutine is writing, for example in a Read that waits
	}
	defer l.flushing.Unlock()
	if err := l.flushTo(sock); err != nil {
		return 0, err
	}
	for total := 0; ; {
		n, err := c.encrypt(p[total:])
		total += n
		if err == nil {
			err = l.flushTo(sock)
		}
		if err != nil || total == len(p) {
			return total, err
		}
	}
}

// TryClose sends close_notify if the socket takes it at once. It does not close the underlying
// connection.
func (c *Conn) TryClose(sock io.Writer) {
	if c.closing.Swap(true) {
		return
	}
	// writes to link, which does not wait; fails before the end of the handshake
	_ = c.tls.CloseWrite()
	l := &c.link
	if l.flushing.TryLock() {
		defer l.flushing.Unlock()
		_ = l.flushTo(sock)
	}
}

// Close closes the connection. Before that it sends close_notify, unless other data still waits for
// the socket.
func (c *Conn) Close() error {
	l := &c.link
	if !l.flushing.TryLock() { // another goroutine is writing: Close interrupts it
		return l.Close()
	}
	defer l.flushing.Unlock()
	if l.sending == nil && !c.closing.Swap(true) {
		_ = l.Conn.SetWriteDeadline(time.Now().Add(closeTimeout))
		if c.tls.CloseWrite() == nil { // fails before the end of the handshake
			_ = l.flushTo(l.Conn)
		}
	}
	return l.Close()
}

// LocalAddr returns the local address of the underlying connection.
func (c *Conn) LocalAddr() net.Addr { return c.link.LocalAddr() }

// RemoteAddr returns the remote address of the underlying connection.
func (c *Conn) RemoteAddr() net.Addr { return c.link.RemoteAddr() }

// SetDeadline sets the deadlines for reading and for writing.
func (c *Conn) SetDeadline(t time.Time) error { return c.link.SetDeadline(t) }

// SetReadDeadline sets the deadline for Read, and for reading during a handshake.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.link.SetReadDeadline(t) }

// SetWriteDeadline sets the deadline for Write, and for writing during a handshake.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.link.Conn.SetWriteDeadline(t) }
