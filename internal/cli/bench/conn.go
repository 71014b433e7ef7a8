package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// conn is the connection of a client. It reads many packets at a time into a buffer, and writes
// many packets at a time.
type conn struct {
	net.Conn
	version mqtt.Version
	buf     []byte
	r, w    int // buf[r:w] was received and not handled yet
	// out holds packets that the reader will send, mostly acknowledgements.
	out            []byte
	sessionPresent bool
	receiveMaximum int // how many messages this client may have in flight, by the broker's CONNACK
}

// client says how a client connects.
type client struct {
	id     string
	clean  bool // begin a new session
	stored bool // the broker keeps the session after the connection has ended
	buffer int  // initial size of the read buffer in bytes; it grows for a larger packet

	subscriber bool
	// loginSuffix follows the user name and the password of the options.
	loginSuffix string
}

// numberedClient returns client i of the scenarios idle and reconnect.
func (r *runner) numberedClient(i int) client {
	who := client{id: fmt.Sprintf("%s-%d", r.id, i), buffer: 64}
	if r.o.Numbered {
		who.loginSuffix = strconv.Itoa(i)
	}
	return who
}

const (
	smallBuffer = 512
	largeBuffer = 256 << 10
	// Session Expiry Interval with MQTT 5: the broker removes the session if the run ends before it
	// does
	storedSeconds = 3600
)

// connect opens a connection, sends CONNECT, and waits for CONNACK. It returns an error if the
// broker refuses the connection.
func (r *runner) connect(ctx context.Context, who client) (*conn, error) {
	d := r.dialer
	if who.subscriber {
		d = r.far
	}
	nc, err := d.dial(ctx)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: nc, version: r.o.Version, buf: make([]byte, who.buffer)}
	if err := c.handshake(&r.o, who, time.Now().Add(dialTimeout)); err != nil {
		nc.Close()
		return nil, fmt.Errorf("connect as %s: %w", who.id, err)
	}
	return c, nil
}

func (c *conn) handshake(o *Options, who client, deadline time.Time) error {
	if err := c.SetDeadline(deadline); err != nil {
		return err
	}
	connect := mqtt.Connect{
		Version: c.version, CleanStart: who.clean, ClientID: who.id,
		KeepAlive:   uint16(o.KeepAlive),
		HasUsername: o.Username != "", Username: o.Username + who.loginSuffix,
		HasPassword: o.Password != "", Password: []byte(o.Password + who.loginSuffix),
	}
	if who.stored && c.version == mqtt.V5 {
		connect.Properties.SetSessionExpiry(storedSeconds)
	}
	if c.version != mqtt.V5 {
		// before MQTT 5.0, this flag also decides whether the broker keeps the session
		connect.CleanStart = !who.stored
	}
	if err := c.write(connect.Append(nil, c.version)); err != nil {
		return err
	}
	frame, err := c.next()
	if err != nil {
		return fmt.Errorf("wait for CONNACK: %w", err)
	}
	var connack mqtt.Connack
	if err := connack.Decode(c.version, frame); err != nil {
		if connack.Decode(mqtt.V311, frame) == nil &&
			connack.Reason == mqtt.UnsupportedProtocolVersion {
			// the broker sent its CONNACK in the older version
			return fmt.Errorf("the broker does not support MQTT %v", c.version)
		}
		return err
	}
	if connack.Reason != 0 {
		return fmt.Errorf("the broker refused: %w", connack.Reason)
	}
	c.sessionPresent = connack.SessionPresent
	c.receiveMaximum = maxWindow
	if connack.Properties.Has(mqtt.PropReceiveMaximum) {
		c.receiveMaximum = int(connack.Properties.ReceiveMaximum)
	}
	return c.SetDeadline(time.Time{})
}

// subscribe subscribes to one filter and waits for the SUBACK, which must be the next packet.
// Messages after it stay in the buffer.
func (c *conn) subscribe(filter string, qos int) error {
	s := mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
		{Filter: filter, Options: mqtt.SubscribeOptions(qos)},
	}}
	if err := c.write(s.Append(nil, c.version)); err != nil {
		return err
	}
	frame, err := c.next()
	if err != nil {
		return fmt.Errorf("wait for SUBACK: %w", err)
	}
	return granted(c.version, frame, qos)
}

// granted checks a SUBACK for one filter.
func granted(v mqtt.Version, frame []byte, qos int) error {
	var suback mqtt.Suback
	if err := suback.Decode(v, frame); err != nil {
		return fmt.Errorf("SUBACK: %w", err)
	}
	if len(suback.Reasons) != 1 || int(suback.Reasons[0]) != qos {
		return fmt.Errorf("subscribe at QoS %d: the broker answered %v", qos, suback.Reasons)
	}
	return nil
}

// ping checks that the broker still answers.
func (c *conn) ping() error {
	if err := c.SetDeadline(time.Now().Add(dialTimeout)); err != nil {
		return err
	}
	if err := c.write((*mqtt.Pingreq)(nil).Append(nil, c.version)); err != nil {
		return err
	}
	frame, err := c.next()
	if err != nil {
		return fmt.Errorf("wait for PINGRESP: %w", err)
	}
	if t := mqtt.Type(frame[0] >> 4); t != mqtt.PINGRESP {
		return fmt.Errorf("received %v, expected PINGRESP", t)
	}
	return nil
}

// disconnect sends DISCONNECT and waits until the broker has closed the connection. Then the
// broker's side of the connection stays in the state TIME_WAIT, and this side can use its port
// again immediately.
func (c *conn) disconnect() {
	defer c.Close()
	if c.write((&mqtt.Disconnect{}).Append(nil, c.version)) != nil {
		return
	}
	const wait = time.Second
	if c.SetReadDeadline(time.Now().Add(wait)) != nil {
		return
	}
	var rest [64]byte
	for {
		if _, err := c.Read(rest[:]); err != nil {
			break
		}
	}
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // a failure only blocks the port for some time
	}
}

func (c *conn) write(p []byte) error {
	_, err := c.Write(p)
	return err
}

// flush writes the packets in out.
func (c *conn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	err := c.write(c.out)
	c.out = c.out[:0]
	return err
}

// frame returns the next packet in the buffer, or nil if the buffer has no whole packet. The packet
// is valid until the next call of fill.
func (c *conn) frame() ([]byte, error) {
	frame, _, err := mqtt.Split(c.buf[c.r:c.w], 0)
	c.r += len(frame)
	return frame, err
}

// next returns the next packet, and waits for it if necessary.
func (c *conn) next() ([]byte, error) {
	for {
		if frame, err := c.frame(); frame != nil || err != nil {
			return frame, err
		}
		if err := c.fill(); err != nil {
			return nil, err
		}
	}
}

// fill reads once from the connection into the buffer.
func (c *conn) fill() error {
	copy(c.buf, c.buf[c.r:c.w])
	c.r, c.w = 0, c.w-c.r
	if c.w == len(c.buf) { // one packet is larger than the buffer
		c.buf = append(c.buf, make([]byte, len(c.buf))...)
	}
	n, err := c.Read(c.buf[c.w:])
	c.w += n
	if n > 0 {
		return nil // the next read returns the error again
	}
	if errors.Is(err, io.EOF) {
		return errors.New("the broker closed the connection")
	}
	return err
}

// serve reads packets until the connection ends, and returns the error that ended it. It calls
// handle for each packet. When the buffer has no whole packet any more, it writes out and calls
// batch, before it reads again.
func (c *conn) serve(handle func(frame []byte) error, batch func() error) error {
	for {
		frame, err := c.frame()
		switch {
		case err != nil:
			return err
		case frame != nil:
			if err := handle(frame); err != nil {
				return err
			}
			continue
		}
		if err := c.flush(); err != nil {
			return err
		}
		if err := batch(); err != nil {
			return err
		}
		if err := c.fill(); err != nil {
			return err
		}
	}
}
