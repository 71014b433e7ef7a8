package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/stack"
	"github.com/uniomq/unio/internal/transport/tlsconn"
	"github.com/uniomq/unio/internal/transport/websocket"
)

// The ALPN names that clients of AWS IoT offer on port 443.
const (
	alpnMQTT    = "mqtt"
	alpnAWSMQTT = "x-amzn-mqtt-ca"
	alpnHTTP    = "http/1.1"
	alpnAWSHTTP = "x-amzn-http-ca"
)

// webSocketRequest is how a request for MQTT over WebSocket begins. A space or a query follows.
const webSocketRequest = "GET /mqtt"

// demux serves a listener with aws_endpoint (ADR 130). It does the TLS handshake of each
// connection, and then passes it on by its protocol. As a net.Listener it returns the MQTT clients,
// with or without WebSocket.
//
// A connection has a goroutine until it has been passed on. Close waits for all of them.
type demux struct {
	// inner accepts connections of the type *tlsconn.Conn.
	inner net.Listener
	// timeout limits the time from accepting a connection until its protocol is known.
	timeout time.Duration
	// refused reports a connection that has failed before its protocol was known.
	refused func(client net.Addr, cause error)

	// mqtt has the connections for the broker, upgrades those for webSockets, and api those for the
	// server of the HTTP APIs.
	mqtt, upgrades, api *connQueue
	// webSockets answers the upgrade requests.
	webSockets *websocket.Listener

	// ctx ends when Close is called.
	ctx    context.Context
	cancel context.CancelFunc
	// goroutines waits for all goroutines.
	goroutines sync.WaitGroup
}

// newDemux starts to accept connections on inner, and then owns it. The timeout and the function
// for refusals in o apply to all protocols.
func newDemux(inner net.Listener, o websocket.Options) (*demux, error) {
	d := &demux{inner: inner, timeout: o.HandshakeTimeout, refused: o.Refused}
	if d.timeout <= 0 {
		d.timeout = websocket.DefaultHandshakeTimeout
	}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.mqtt = newConnQueue(d.ctx, inner.Addr())
	d.upgrades = newConnQueue(d.ctx, inner.Addr())
	d.api = newConnQueue(d.ctx, inner.Addr())
	var err error
	d.webSockets, err = websocket.New(d.upgrades, o)
	if err != nil {
		d.cancel()
		return nil, err
	}
	d.goroutines.Go(d.acceptAll)
	d.goroutines.Go(d.passUpgraded)
	return d, nil
}

// Accept returns the next MQTT connection, or an error of the socket.
func (d *demux) Accept() (net.Conn, error) { return d.mqtt.Accept() }

// Addr returns the address of the socket.
func (d *demux) Addr() net.Addr { return d.inner.Addr() }

// Close closes the socket and all connections that have not been passed on.
func (d *demux) Close() error {
	d.cancel()
	err := d.inner.Close()
	// This fails only if it has been closed before.
	_ = d.webSockets.Close()
	d.goroutines.Wait()
	return err
}

// acceptAll accepts connections until Close is called. The caller of Accept gets the errors, and
// waits after a temporary one.
func (d *demux) acceptAll() {
	for d.ctx.Err() == nil {
		nc, err := d.inner.Accept()
		if err != nil {
			d.mqtt.fail(err)
			continue
		}
		c := &sniffedConn{Conn: nc.(*tlsconn.Conn), began: time.Now()}
		d.goroutines.Go(func() { d.dispatch(c) })
	}
}

// passUpgraded passes WebSocket connections to the broker until Close is called.
func (d *demux) passUpgraded() {
	for {
		nc, err := d.webSockets.Accept()
		if err != nil {
			return
		}
		d.mqtt.put(nc)
	}
}

// dispatch passes a new connection to the queue for its protocol, or closes it.
func (d *demux) dispatch(c *sniffedConn) {
	stack.Grow()
	stop := context.AfterFunc(d.ctx, func() { _ = c.Close() })
	queue, err := d.queueFor(c)
	stop()
	if err != nil {
		if d.ctx.Err() == nil && !errors.Is(err, io.EOF) {
			d.refused(c.RemoteAddr(), err)
		}
		_ = c.Close()
		return
	}
	if queue == d.api {
		// The HTTP server has a limit of its own.
		uncountHTTP(c)
	}
	queue.put(c)
}

// queueFor does the handshake, and finds the protocol of a connection. ALPN decides only for MQTT,
// because WebSocket and the APIs share a name, and many clients offer none.
func (d *demux) queueFor(c *sniffedConn) (_ *connQueue, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	// Setting a deadline fails only if the connection is closed, which the next read reports.
	_ = c.SetDeadline(c.began.Add(d.timeout))
	defer func() { _ = c.SetDeadline(time.Time{}) }()
	ctx, cancel := context.WithDeadline(d.ctx, c.began.Add(d.timeout))
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	if alpn := c.ConnectionState().NegotiatedProtocol; alpn == alpnMQTT || alpn == alpnAWSMQTT {
		return d.mqtt, nil
	}
	// Each CONNECT packet and each request line is at least this long.
	c.early = make([]byte, len(webSocketRequest)+1)
	if _, err := io.ReadFull(c.Conn, c.early); err != nil {
		return nil, fmt.Errorf("neither CONNECT nor an HTTP request has followed TLS: %w", err)
	}
	const connect = 0x10 // the first byte of CONNECT
	rest, isMQTTPath := bytes.CutPrefix(c.early, []byte(webSocketRequest))
	switch {
	case c.early[0] == connect:
		return d.mqtt, nil
	case isMQTTPath && (rest[0] == ' ' || rest[0] == '?'):
		return d.upgrades, nil
	}
	return d.api, nil
}

// sniffedConn is a TLS connection whose first bytes may have been read to find its protocol. It
// returns them again. It is a broker.LayeredConn.
type sniffedConn struct {
	*tlsconn.Conn
	// early has the bytes that the next read returns.
	early []byte
	// began is when the connection was accepted.
	began time.Time
}

// Began returns when the connection was accepted. The time for the login counts from then.
func (c *sniffedConn) Began() time.Time { return c.began }

// NetConn returns the TLS connection.
func (c *sniffedConn) NetConn() net.Conn { return c.Conn }

// takeEarly moves the bytes that were read before to p.
func (c *sniffedConn) takeEarly(p []byte) int {
	n := copy(p, c.early)
	c.early = c.early[n:]
	return n
}

// Read implements net.Conn.
func (c *sniffedConn) Read(p []byte) (int, error) {
	if len(c.early) > 0 {
		return c.takeEarly(p), nil
	}
	return c.Conn.Read(p)
}

// TryRead implements broker.LayeredConn.
func (c *sniffedConn) TryRead(sock io.Reader, p []byte) (int, error) {
	if len(c.early) > 0 {
		return c.takeEarly(p), nil
	}
	return c.Conn.TryRead(sock, p)
}
