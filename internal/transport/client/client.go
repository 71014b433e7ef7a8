// Package client is a small MQTT client for the versions 3.1, 3.1.1 and 5.0. It is made for bridges
// and for the command line. A [Client] is one connection, from CONNECT to its end. A [Session]
// outlives the connection: it holds packet identifiers and the messages that are not acknowledged.
// The package does not reconnect: the caller connects again, and chooses the delay and the version.
//
//	conn, err := (&client.Dialer{Address: "localhost:1883"}).Dial(ctx)
//	c, err := client.Connect(ctx, conn, client.Options{Connect: mqtt.Connect{CleanStart: true}})
//	d, err := c.Publish(ctx, &mqtt.Publish{QoS: 1, Topic: []byte("a/b"), Payload: []byte("hi")})
//	<-d.Done()
//	err = c.Disconnect(ctx, nil)
//
// The package deliberately does not support enhanced authentication. It does not choose topic
// aliases, and it does not store sessions on a disk.
//
// # Goroutines
//
// A Client has two goroutines. readLoop reads from the connection: it decodes packets, calls
// OnPublish and handles acknowledgements. writeLoop writes to the connection: it sends the packets
// that other goroutines appended to the outgoing buffer, many packets in one write, and it sends
// PINGREQ. Neither goroutine waits for the other. Both have ended when Close or Disconnect returns.
//
// # Limits
//
// Options.Queue limits the messages that are accepted and not yet acknowledged. Options.Inflight
// and the server's Receive Maximum limit how many of them are sent at a time. MaxBuffered limits
// the bytes that wait to be written: when there are more, Publish waits. Incoming messages are not
// queued. If OnPublish is slow, the client reads more slowly, and TCP slows down the server.
package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// The defaults of Options.
const (
	DefaultInflight = 20
	DefaultQueue    = 1000
	DefaultTimeout  = 20 * time.Second
)

// MaxBuffered is how many bytes may wait to be written. When there are as many, Publish waits.
const MaxBuffered = 1 << 20

// closeTimeout is how long the client waits after DISCONNECT for the server to close the
// connection.
const closeTimeout = time.Second

// Errors that end a connection or refuse a message.
var (
	ErrClosed           = errors.New("client: the connection is closed")
	ErrLost             = errors.New("client: the connection was lost")
	ErrKeepAlive        = errors.New("client: the server did not respond to PINGREQ")
	ErrQueueFull        = errors.New("client: the queue is full")
	ErrQoSNotSupported  = errors.New("client: the server does not support this QoS")
	ErrRetainNotAllowed = errors.New("client: the server does not support retained messages")
	ErrPacketTooLarge   = errors.New("client: the packet is larger than the server accepts")
	ErrNoPacketID       = errors.New("client: all packet identifiers are in use")
)

// RefusedError is a CONNACK that refuses the connection.
type RefusedError struct {
	Connack mqtt.Connack
	Version mqtt.Version // the version of the CONNECT packet
}

// Error returns the reason.
func (e *RefusedError) Error() string {
	return "client: the connection was refused: " + e.Connack.Reason.String()
}

// Unwrap returns the reason code.
func (e *RefusedError) Unwrap() error { return e.Connack.Reason }

// DisconnectedError is the error of a connection that the server ended with a DISCONNECT.
type DisconnectedError struct{ Packet mqtt.Disconnect }

// Error returns the reason.
func (e *DisconnectedError) Error() string {
	return "client: the server disconnected: " + e.Packet.Reason.String()
}

// Unwrap returns the reason code.
func (e *DisconnectedError) Unwrap() error { return e.Packet.Reason }

// Direction says whether the client sent or received a packet.
type Direction bool

// The directions.
const (
	Sent     Direction = false
	Received Direction = true
)

// Options are the options of one connection. The zero value connects with MQTT 3.1.1.
type Options struct {
	// Connect is the CONNECT packet. If its Version is 0, the client uses 3.1.1. The client
	// enforces the packet's Receive Maximum, Maximum Packet Size and Topic Alias Maximum.
	Connect mqtt.Connect

	// Session holds the state of earlier connections. nil stands for a new session.
	Session *Session

	// OnPublish is called for each received message, one after the other, in the reading goroutine.
	// p is valid until OnPublish returns. After that the client acknowledges the message. OnPublish
	// may call TryPublish, but no other method of the Client. For a QoS 2 message it is called
	// once, when the message first arrives.
	OnPublish func(p *mqtt.Publish)

	// Trace is called for each packet, in order, before the packet is handled or written. It must
	// not call the client, which is locked while a packet is being sent. p is valid until Trace
	// returns.
	Trace func(dir Direction, p mqtt.Packet)

	Inflight int           // messages sent and not acknowledged; 0: DefaultInflight
	Queue    int           // messages accepted and not acknowledged; 0: DefaultQueue
	Timeout  time.Duration // for CONNACK and for each write; 0: DefaultTimeout
}

func (o *Options) complete() {
	if o.Connect.Version == 0 {
		o.Connect.Version = mqtt.V311
	}
	if o.Session == nil {
		o.Session = new(Session)
	}
	if o.OnPublish == nil {
		o.OnPublish = func(*mqtt.Publish) {}
	}
	if o.Trace == nil {
		o.Trace = func(Direction, mqtt.Packet) {}
	}
	if o.Inflight <= 0 {
		o.Inflight = DefaultInflight
	}
	if o.Queue <= 0 {
		o.Queue = DefaultQueue
	}
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
}

// Client is one connection. Its methods may be called from several goroutines.
type Client struct {
	conn      net.Conn
	opts      Options
	version   mqtt.Version
	connack   mqtt.Connack
	window    int           // messages that may be sent and not acknowledged
	keepAlive time.Duration // 0: none
	in        reader        // only readLoop uses it
	incoming  mqtt.Publish  // only readLoop uses it
	aliases   map[uint16][]byte
	wake      chan struct{} // writeLoop has something to do
	room      chan struct{} // the queue may have room for another message
	done      chan struct{} // closed when err is set
	loops     sync.WaitGroup

	mu      sync.Mutex
	session *Session
	out     []byte
	// for each SUBSCRIBE and UNSUBSCRIBE without an answer, the channel for the answer
	requests map[uint16]chan mqtt.Packet
	pinged   bool             // a PINGREQ has no answer yet
	heard    bool             // something was received since the last check
	handling bool             // readLoop handles a PUBLISH that is not acknowledged yet
	last     *mqtt.Disconnect // the DISCONNECT to send after that acknowledgement
	leaving  bool             // DISCONNECT is in out, or was sent; no other packet follows
	// why the client sends DISCONNECT; err gets this value when the connection ends
	cause error
	err   error
}

// Connect sends CONNECT over conn and waits for CONNACK, until ctx ends or Options.Timeout is over.
// The Client owns conn from then on, and Connect closes it if it returns an error. If the server
// refuses the connection, the error is a *RefusedError. The client sends the messages of the
// session that were not acknowledged again [MQTT-4.4.0-1].
func Connect(ctx context.Context, conn net.Conn, o Options) (*Client, error) {
	o.complete()
	c := &Client{
		conn: conn, opts: o, version: o.Connect.Version, session: o.Session,
		in:       reader{conn: conn, limit: mqtt.MaxPacketSize},
		wake:     make(chan struct{}, 1),
		room:     make(chan struct{}, 1),
		done:     make(chan struct{}),
		requests: map[uint16]chan mqtt.Packet{},
		aliases:  map[uint16][]byte{},
	}
	if p := &o.Connect.Properties; c.version == mqtt.V5 && p.Has(mqtt.PropMaximumPacketSize) {
		c.in.limit = p.MaximumPacketSize
	}
	if err := c.handshake(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	c.mu.Lock()
	c.session.resume(c.connack.Resumes(&c.opts.Connect))
	c.pump()
	c.mu.Unlock()
	c.loops.Go(c.readLoop)
	c.loops.Go(c.writeLoop)
	return c, nil
}

// handshake exchanges CONNECT and CONNACK.
func (c *Client) handshake(ctx context.Context) error {
	if err := c.conn.SetDeadline(time.Now().Add(c.opts.Timeout)); err != nil {
		return fmt.Errorf("%w: %w", ErrLost, err)
	}
	// When the context ends, the deadline in the past makes reading and writing fail immediately.
	stop := context.AfterFunc(ctx, func() { _ = c.conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	c.opts.Trace(Sent, &c.opts.Connect)
	if _, err := c.conn.Write(c.opts.Connect.Append(nil, c.version)); err != nil {
		return c.handshakeFailed(ctx, err)
	}
	frame, err := c.in.next()
	if err != nil {
		return c.handshakeFailed(ctx, err)
	}
	if t := mqtt.Type(frame[0] >> 4); t != mqtt.CONNACK {
		return &mqtt.Error{Reason: mqtt.ProtocolError, Detail: t.String() + " instead of CONNACK"}
	}
	// The properties point into the frame, which the next packet overwrites.
	if err := c.connack.DecodeAnswer(c.version, append([]byte(nil), frame...)); err != nil {
		return err
	}
	c.opts.Trace(Received, &c.connack)
	if c.connack.Reason != mqtt.Success {
		return &RefusedError{c.connack, c.version}
	}
	if !stop() { // the context has ended, and the deadline stays in the past
		return ctx.Err()
	}
	if err := c.conn.SetDeadline(time.Time{}); err != nil {
		return fmt.Errorf("%w: %w", ErrLost, err)
	}
	c.negotiate()
	return nil
}

func (c *Client) handshakeFailed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if _, ok := errors.AsType[*mqtt.Error](err); ok {
		return err
	}
	return fmt.Errorf("%w: %w", ErrLost, err)
}

// negotiate applies the limits in CONNACK.
func (c *Client) negotiate() {
	p := &c.connack.Properties
	c.window = c.opts.Inflight
	if p.Has(mqtt.PropReceiveMaximum) { // [MQTT-3.3.4-7]
		c.window = min(c.window, int(p.ReceiveMaximum))
	}
	seconds := c.opts.Connect.KeepAlive
	if p.Has(mqtt.PropServerKeepAlive) { // [MQTT-3.2.2-21]
		seconds = p.ServerKeepAlive
	}
	c.keepAlive = time.Duration(seconds) * time.Second
}

// Connack returns the server's CONNACK. The caller must not change it.
func (c *Client) Connack() *mqtt.Connack { return &c.connack }

// ClientID returns the client id. If the server chose the client id, it returns that one.
func (c *Client) ClientID() string {
	if p := &c.connack.Properties; p.Has(mqtt.PropAssignedClientID) {
		return string(p.AssignedClientID)
	}
	return c.opts.Connect.ClientID
}

// Done returns a channel that is closed when the connection has ended.
func (c *Client) Done() <-chan struct{} { return c.done }

// Err returns why the connection ended, or nil if it has not ended. The error is ErrClosed if the
// caller ended the connection. Otherwise it is a *DisconnectedError, a *mqtt.Error if the server
// broke the protocol, ErrKeepAlive or ErrLost.
func (c *Client) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// fail ends the connection with the error err, unless it has ended already.
func (c *Client) fail(err error) {
	c.mu.Lock()
	if c.err == nil {
		c.err = err
		close(c.done)
	}
	c.mu.Unlock()
	_ = c.conn.Close()
}

// Close ends the connection without a DISCONNECT, and waits until the client's goroutines have
// ended. The server then publishes the will.
func (c *Client) Close() error {
	c.fail(ErrClosed)
	c.loops.Wait()
	return nil
}

// leave sends DISCONNECT as the last packet. If readLoop is handling a message, DISCONNECT follows
// after the acknowledgement of that message. The cause is what Err returns later.
func (c *Client) leave(d *mqtt.Disconnect, cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.leaving || c.last != nil {
		return
	}
	c.cause = cause
	if c.last = d; !c.handling {
		c.sendLast()
	}
}

// sendLast sends the DISCONNECT that leave has stored, if there is one. The caller holds mu.
func (c *Client) sendLast() {
	if c.err == nil && c.last != nil && !c.leaving {
		c.send(c.last)
		c.leaving = true
	}
}

// Disconnect sends the packets that are still buffered, and then DISCONNECT, and ends the
// connection. If d is nil, it sends a normal DISCONNECT. The client drops messages that arrive
// after that, without an acknowledgement. Disconnect returns an error if DISCONNECT could not be
// written before ctx ended.
func (c *Client) Disconnect(ctx context.Context, d *mqtt.Disconnect) error {
	if d == nil {
		d = &mqtt.Disconnect{}
	}
	c.leave(d, ErrClosed)
	// writeLoop writes DISCONNECT and closes the writing half of the connection. The server then
	// closes the connection [MQTT-3.14.4-1], and readLoop ends it. If we closed the connection
	// here, data that the server has not read yet could be lost.
	var err error
	select {
	case <-c.done:
		if reason := c.Err(); !errors.Is(reason, ErrClosed) {
			err = reason
		}
	case <-ctx.Done():
		err = ctx.Err()
	}
	_ = c.Close()
	return err
}
