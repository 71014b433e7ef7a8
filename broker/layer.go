package broker

import (
	"context"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/uniomq/unio/broker/internal/handshake"
	"github.com/uniomq/unio/broker/internal/netio"
)

// LayeredConn is a net.Conn with a protocol between the socket and MQTT, such as TLS or WebSocket,
// that can read and write without waiting. The broker uses it like a plain socket: while it waits
// for data, it waits for the socket itself, and holds no buffer. Any other net.Conn works, too, but
// needs goroutines that wait in Read and Write.
//
// Only one goroutine at a time reads, and only one writes, but both may do so at the same time.
// While the layer reads, it may have to send data of its own, such as a pong or an alert. It must
// keep this data until the next TryWrite. The broker calls TryWrite, if necessary with an empty
// slice, before it waits for the socket again.
type LayeredConn interface {
	net.Conn
	syscall.Conn // the socket
	// TryRead reads from sock, whose Read returns syscall.EAGAIN if no data has arrived. TryRead
	// returns the same error if it has no data for the caller. The broker calls it again until it
	// returns that error.
	TryRead(sock io.Reader, p []byte) (int, error)
	// TryWrite writes p to sock, and returns how many bytes of p it has taken. If the socket is
	// full, it returns syscall.EAGAIN. The layer may then still hold some of the bytes that it has
	// taken. Another goroutine calls Write with the rest of p, which may be empty. That Write must
	// write everything.
	TryWrite(sock io.Writer, p []byte) (int, error)
	// TryClose announces the end of the connection to the other side, if that is possible without
	// waiting.
	TryClose(sock io.Writer)
}

// Offer is what a client has sent below MQTT, and no layer has verified. A listener keeps only what
// it has a use for.
type Offer struct {
	ServerName string `json:",omitempty"` // that the client has asked for by TLS (SNI)
	// Certificate is the fingerprint of a certificate whose key the client has. Its issuer is
	// unknown.
	Certificate string `json:",omitempty"`
	Signature   string `json:",omitempty"` // of the WebSocket request (SigV4), for the Authenticator
	// DER points to the client's certificate, verified or not, for an Authenticator that registers
	// it. It may be nil. It is a pointer so that Offers can be compared.
	DER *[]byte `json:",omitempty"`
}

// Transport is what the layers below MQTT know about a client.
type Transport struct {
	TLS         string // version, such as "TLSv1.3"; empty: no TLS
	Cipher      string
	CommonName  string // of the client certificate, which was verified
	Subject     string // of the certificate, in the form of RFC 2253
	Names       []string
	Fingerprint string // of the certificate, SHA-256 in hexadecimal
	PSKIdentity string
	Offer       *Offer `json:",omitempty"` // may be nil
	// Forwarded says that there may be a proxy between the client and the broker that sends no
	// PROXY header. The client's address is then from an HTTP header, or it is the address of the
	// proxy.
	Forwarded bool
	// Username, if it is not empty, replaces the user name in CONNECT, as use_identity_as_username
	// does in Mosquitto.
	Username string
	// Certificate is nil unless a broker has verified the client's certificate itself.
	Certificate *Certificate `json:",omitempty"`
}

// Certificate has further facts about the certificate of a client.
type Certificate struct {
	Issuer  string // It has the form of RFC 2253.
	Expires time.Time
	Key     string // This is the SHA-256 of its SubjectPublicKeyInfo, in hexadecimal.
}

// handshaker is a net.Conn with a handshake before CONNECT. A *tls.Conn is one.
type handshaker interface{ HandshakeContext(context.Context) error }

// beginner is a net.Conn that was used for another protocol, such as HTTP, before the broker got
// it. ConnectTimeout counts from the time that Began returns.
type beginner interface{ Began() time.Time }

// metered is a handshaker that reports its memory use. It calls the function each time that it
// holds more data from the other side, with the total in bytes. If the function returns an error,
// the handshake ends.
type metered interface{ Meter(func(held int) error) }

// openLayers does everything that comes before CONNECT: it runs the handshakes of the layers, and
// asks ListenerOptions.Identify about the client.
func (c *conn) openLayers(deadline time.Time, memory *handshake.Share) error {
	nc := c.Net()
	if h, ok := nc.(handshaker); ok {
		ctx, cancel := context.WithDeadline(c.b.ctx, deadline)
		defer cancel()
		err := c.shakeHands(ctx, h, memory)
		c.client.RemoteAddr, c.client.LocalAddr = nc.RemoteAddr(), nc.LocalAddr()
		if err != nil {
			return handshakeError{err}
		}
	}
	// Behind a load balancer the client's address is known only after the handshakes.
	if c.ns.Proxied {
		c.reportOpened()
	}
	// For a client that another broker has passed on, that broker has identified the transport. An
	// error of Identify is kept for later, so that CONNACK can refuse the client.
	if f, ok := nc.(*forwardedConn); ok {
		c.client.Transport = f.transport
		if s, ok := f.Conn.(netio.Stream); ok {
			c.UseStream(s)
		}
	} else if c.ns.Identify != nil {
		t, err := c.ns.Identify(nc)
		c.client.Transport = t
		if err != nil {
			c.withExtra().identifyErr = err
		}
	}
	// From here on writes do not wait. Only clients may be read by an event loop, not a Link.
	c.Settle(!c.b.options.Load().GoroutinePerConnection && c.ns.hasClients())
	return c.Net().SetDeadline(deadline)
}

// shakeHands runs the handshake of a layer. The memory that the handshake holds counts in the
// budget until it ends.
func (c *conn) shakeHands(ctx context.Context, h handshaker, memory *handshake.Share) error {
	if m, ok := c.Net().(metered); ok {
		m.Meter(memory.Hold)
	}
	_ = memory.SetReceiving(true) // a new connection
	err := h.HandshakeContext(ctx)
	if gone := memory.SetReceiving(false); gone != nil {
		return gone
	}
	if err != nil {
		return err
	}
	return memory.Hold(0)
}

// connContext is the broker's context, with a connection for Gone. Making one allocates nothing.
type connContext struct{ c *conn }

type connKey struct{}

func (x connContext) Deadline() (time.Time, bool) { return x.c.b.ctx.Deadline() }
func (x connContext) Done() <-chan struct{}       { return x.c.b.ctx.Done() }
func (x connContext) Err() error                  { return x.c.b.ctx.Err() }

func (x connContext) Value(key any) any {
	if key == (connKey{}) {
		return x.c
	}
	return x.c.b.ctx.Value(key)
}

// Gone reports whether a client's connection is closed while an Authenticator checks it, or a
// [Blocking] Interceptor its message. ctx is the context that they got; for any other context Gone
// returns false. Gone does not wait, and returns false if the system cannot tell. One that has let
// a client wait should call Gone before it begins expensive work.
//
// A client may publish and leave without waiting for CONNACK. It does not count as gone during its
// login, because its messages depend on the result.
//
// ctx does not end when the client closes the connection. A check that has begun must be finished
// and counted. Otherwise an attacker could guess passwords, and hide failed attempts by closing the
// connection.
func Gone(ctx context.Context) bool {
	c, _ := ctx.Value(connKey{}).(*conn)
	switch {
	case c == nil:
		return false
	case c.Stopped():
		return true
	}
	in, _ := ctx.Value(loginKey{}).(*login)
	return c.HungUp() && (in == nil || !in.hasLeftMessage())
}
