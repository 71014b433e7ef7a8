package psk

import (
	"context"
	"crypto/subtle"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Conn is the client's or the server's side of a TLS connection. As with other connections, several
// goroutines may call its methods at the same time, but only one may read.
//
// In addition to the methods of [net.Conn] it has TryRead, TryWrite and TryClose, for a caller that
// itself waits for the socket.
type Conn struct {
	inner  net.Conn
	server *ServerConfig // nil: this is the client's side
	client *ClientConfig // nil: this is the server's side

	handshakeMu  sync.Mutex
	handshakeErr error
	done         atomic.Bool // the handshake has succeeded, and state, in and out are set
	state        State
	key          []byte // on the server's side: the key that the client has
	// recordSize is the most plaintext in a record to a client. It is 0 on the client's side.
	recordSize int

	// Fields for reading. They belong to the goroutine that reads; during the handshake, to the one
	// that calls HandshakeContext.
	in             protector // nil: the peer does not encrypt yet
	greeted        bool      // the peer has sent a record, so it speaks TLS
	negotiated     bool      // version and suite are chosen
	raw            []byte    // the part of a record that has arrived; nil while idle
	plain          []byte    // decrypted data that was not read yet; nil while idle
	messages       []byte    // handshake messages, the last one possibly incomplete; nil while idle
	handshakeBytes int       // length of all handshake messages so far
	useless        int       // records without data in a row
	refusals       int       // refused attempts to renegotiate
	readErr        error

	// owedAlert is an alert that reading has caused and that is not sent yet, as level<<8 | alert;
	// 0 for none. The goroutine that holds writeMu sends it.
	owedAlert atomic.Uint32

	writeMu     sync.Mutex
	out         protector // nil: this side does not encrypt yet
	sealed      []byte    // records that the socket has not taken yet, a part of buffer
	buffer      *[]byte   // nil while idle
	closeSealed bool      // close_notify or a fatal alert is in sealed: nothing may follow it
}

// State is the result of a handshake.
type State struct {
	// Version is 0x0303, TLS 1.2.
	Version uint16
	Suite   Suite
	// Identity is the client's identity. The client has proved that it has the key for it.
	Identity string
	// Protocol is the protocol that ALPN has chosen; empty for none.
	Protocol string
	// ExtendedMasterSecret says that the keys depend on the whole handshake (RFC 7627).
	ExtendedMasterSecret bool
}

var (
	errClosed       = net.ErrClosed
	errNoHandshake  = errors.New("tls-psk: the handshake is not over")
	errNoDescriptor = errors.New("tls-psk: the connection underneath has no descriptor")
)

// alertTimeout limits the time to write an alert that ends the connection.
const alertTimeout = 5 * time.Second

// Server returns the server's side of a TLS connection over conn. config must not change
// afterwards.
func Server(conn net.Conn, config *ServerConfig) *Conn {
	return &Conn{inner: conn, server: config}
}

// Client returns the client's side of a TLS connection over conn. config must not change
// afterwards.
func Client(conn net.Conn, config *ClientConfig) *Conn {
	return &Conn{inner: conn, client: config}
}

// HandshakeContext does the handshake, unless it was done already, and returns its error. If the
// context ends before the handshake, the connection is closed. Read and Write call
// HandshakeContext. The caller must limit its time, by the context or by deadlines.
func (c *Conn) HandshakeContext(ctx context.Context) error {
	if c.done.Load() {
		return nil
	}
	c.handshakeMu.Lock()
	defer c.handshakeMu.Unlock()
	if c.done.Load() || c.handshakeErr != nil {
		return c.handshakeErr
	}
	closed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(closed)
		_ = c.inner.Close()
	})
	err := c.handshake()
	if !stop() {
		<-closed
		err = ctx.Err()
	}
	c.messages = nil
	if err != nil {
		c.handshakeErr = err
		return err
	}
	c.done.Store(true)
	return nil
}

func (c *Conn) handshake() error {
	var err error
	if c.server != nil {
		err = c.serve()
	} else {
		err = c.connect()
	}
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	if v, ok := errors.AsType[*violation](err); ok {
		c.owedAlert.Store(levelFatal<<8 | uint32(v.alert))
		c.sendAlert(c.inner)
	}
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return refused // without the violation, which adds nothing
	}
	return err
}

// State returns the result of the handshake. Before the end of the handshake it returns the zero
// State.
func (c *Conn) State() State {
	if !c.done.Load() {
		return State{}
	}
	return c.state
}

// Identity returns the client's identity. Before the end of the handshake it returns "".
func (c *Conn) Identity() string { return c.State().Identity }

// Valid reports whether the server's Lookup still returns the key with which the client has
// connected.
func (c *Conn) Valid() bool {
	if !c.done.Load() || c.server == nil {
		return false
	}
	key, ok := c.server.Lookup(c.state.Identity)
	return ok && subtle.ConstantTimeCompare(key, c.key) == 1
}

// Read reads data from the peer. It returns io.EOF after the peer's close_notify, and if the
// connection ends between two records. Read may use all of p as scratch space.
func (c *Conn) Read(p []byte) (int, error) {
	if err := c.HandshakeContext(context.Background()); err != nil {
		return 0, err
	}
	return c.read(c.inner, c.inner, p)
}

// TryRead reads without waiting. It returns data that was read before, or data from sock, whose
// Read returns (0, syscall.EAGAIN) if there is none. TryRead then returns the same, and the caller
// should wait until the socket is readable. TryRead may use all of p as scratch space. An alert
// that answers the data is written to sock if sock is an [io.Writer]; otherwise the next write
// sends it.
func (c *Conn) TryRead(sock io.Reader, p []byte) (int, error) {
	if !c.done.Load() {
		return 0, errNoHandshake
	}
	w, _ := sock.(io.Writer)
	return c.read(sock, w, p)
}

func (c *Conn) read(sock io.Reader, w io.Writer, p []byte) (int, error) {
	for len(p) > 0 {
		if len(c.plain) > 0 {
			n := copy(p, c.plain)
			if c.plain = c.plain[n:]; len(c.plain) == 0 {
				c.plain = nil
			}
			return n, nil
		}
		if c.readErr != nil {
			return 0, c.readErr
		}
		n, err := 0, error(nil)
		if c.fits(len(p)) {
			n, err = c.readMany(sock, p)
		} else {
			err = c.readOne(sock)
		}
		if c.owedAlert.Load() != 0 && w != nil {
			c.sendAlert(w)
		}
		if n > 0 || err != nil {
			return n, err
		}
	}
	return 0, nil
}

// fits reports whether n bytes of scratch space are enough for the record that is arriving.
func (c *Conn) fits(n int) bool {
	if len(c.raw) < headerLen {
		return n > headerLen
	}
	return n >= c.rawLen()
}

// rawLen returns the length of the record that begins in raw. Its header must be there.
func (c *Conn) rawLen() int { return headerLen + int(c.raw[3])<<8 + int(c.raw[4]) }

// readMany calls Read of the socket once, and decrypts all complete records in place in p. It keeps
// the rest of an incomplete one. It returns an error of the socket. The error of a record goes to
// readErr, so that the caller first gets the data before it.
func (c *Conn) readMany(sock io.Reader, p []byte) (int, error) {
	start := len(c.raw)
	m, err := sock.Read(p[start:])
	if m == 0 {
		return 0, c.ended(err)
	}
	if start >= headerLen && start+m < c.rawLen() {
		// the record is not complete, so nothing needs to be moved yet
		c.raw = append(c.raw, p[start:start+m]...)
		return 0, nil
	}
	copy(p, c.raw)
	p = p[:start+m]
	n, rest := 0, p
	for len(rest) >= headerLen {
		length, err := c.header(rest)
		if err != nil {
			c.endReading(err)
			return n, nil
		}
		if len(rest) < length {
			break
		}
		data, err := c.receive(c.open(rest[:length]))
		if err != nil {
			c.endReading(err)
			return n, nil
		}
		n += copy(p[n:], data)
		rest = rest[length:]
	}
	c.raw = append(c.raw[:0], rest...)
	if len(rest) == 0 {
		c.raw = nil
	}
	return n, nil
}

// readOne reads and decrypts one record in separate memory, and reads no byte more. The data goes
// to plain.
func (c *Conn) readOne(sock io.Reader) error {
	if err := c.fill(sock, headerLen); err != nil {
		return err
	}
	n, err := c.header(c.raw)
	if err == nil {
		if err := c.fill(sock, n); err != nil {
			return err
		}
		record := c.raw
		c.raw = nil
		c.plain, err = c.receive(c.open(record))
	}
	if err != nil {
		c.endReading(err)
	}
	return nil
}

// receive returns the data of a record. It handles records of other types itself.
func (c *Conn) receive(typ recordType, p []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	switch typ {
	case recordApplicationData:
		return p, nil
	case recordAlert:
		return nil, c.handleAlert(p)
	case recordHandshake:
		return nil, c.refuseRenegotiation(p)
	default:
		return nil, violates(alertUnexpectedMessage, "a record of type %d after the handshake", typ)
	}
}

// refuseRenegotiation answers the peer's attempts to renegotiate (RFC 5246, 7.2.2). After a few
// attempts it returns an error.
func (c *Conn) refuseRenegotiation(p []byte) error {
	if err := c.collect(p); err != nil {
		return err
	}
	wish := typeHelloRequest
	if c.server != nil {
		wish = typeClientHello
	}
	for {
		m, err := c.takeMessage()
		if m == nil || err != nil {
			return err
		}
		if messageType(m[0]) != wish {
			return violates(alertUnexpectedMessage,
				"a handshake message of type %d after the handshake", m[0])
		}
		if c.refusals++; c.refusals > maxRefusals {
			return violates(alertUnexpectedMessage, "more than %d attempts to renegotiate",
				maxRefusals)
		}
		c.owedAlert.Store(levelWarning<<8 | uint32(alertNoRenegotiation))
	}
}

// endReading ends reading with a final error.
func (c *Conn) endReading(err error) {
	c.readErr = err
	c.raw, c.messages = nil, nil
	if v, ok := errors.AsType[*violation](err); ok {
		c.owedAlert.Store(levelFatal<<8 | uint32(v.alert))
	}
}

// SyscallConn returns the underlying socket, so that the caller can wait for it. It returns an
// error if there is none.
func (c *Conn) SyscallConn() (syscall.RawConn, error) {
	if sc, ok := c.inner.(syscall.Conn); ok {
		return sc.SyscallConn()
	}
	return nil, errNoDescriptor
}

// NetConn returns the underlying connection.
func (c *Conn) NetConn() net.Conn { return c.inner }

// LocalAddr returns the local address of the underlying connection.
func (c *Conn) LocalAddr() net.Addr { return c.inner.LocalAddr() }

// RemoteAddr returns the peer's address.
func (c *Conn) RemoteAddr() net.Addr { return c.inner.RemoteAddr() }

// SetDeadline sets the deadlines for reading and for writing. After a timeout the caller may set a
// new deadline and repeat the call.
func (c *Conn) SetDeadline(t time.Time) error { return c.inner.SetDeadline(t) }

// SetReadDeadline sets the time after which Read fails.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.inner.SetReadDeadline(t) }

// SetWriteDeadline sets the time after which Write fails.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.inner.SetWriteDeadline(t) }
