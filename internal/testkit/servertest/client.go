package servertest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// Addr is an address as text: "host:port", or the absolute path of a Unix socket.
type Addr string

// Network implements net.Addr.
func (a Addr) Network() string {
	if filepath.IsAbs(string(a)) {
		return "unix"
	}
	return "tcp"
}

func (a Addr) String() string { return string(a) }

// Client is one end of an MQTT connection, packet by packet. It has no goroutine and sends only
// what the test asks for, so a test can stop in the middle of an exchange. It never reads beyond a
// packet, so a test can also use the connection directly.
//
// The methods whose names begin with Try return errors; the others fail the test. One goroutine
// may send while another receives.
type Client struct {
	net.Conn
	Version mqtt.Version
	// Timeout bounds the sending or receiving of one packet. If it is 0, the client leaves the
	// connection's deadlines alone.
	Timeout time.Duration

	t     testing.TB
	id    uint16          // the last packet identifier that the client chose
	early []*mqtt.Publish // messages that came while the client waited for an acknowledgement
}

// NewClient returns a client on a connection, which is closed at the end of the test.
func NewClient(t testing.TB, conn net.Conn, v mqtt.Version) *Client {
	t.Cleanup(func() { _ = conn.Close() })
	return &Client{Conn: conn, Version: v, Timeout: Timeout, t: t}
}

// Dial returns a client that has sent nothing yet.
func Dial(t testing.TB, addr net.Addr, v mqtt.Version) *Client {
	t.Helper()
	conn, err := net.DialTimeout(addr.Network(), addr.String(), Timeout)
	if err != nil {
		t.Fatal(err)
	}
	return NewClient(t, conn, v)
}

// Connect dials, sends a CONNECT, and returns the client and the CONNACK, which may be a refusal.
func Connect(t testing.TB, addr net.Addr, p mqtt.Connect) (*Client, mqtt.Connack) {
	t.Helper()
	c := Dial(t, addr, p.Version)
	return c, c.Connect(p)
}

// MustConnect is like Connect, but the server must accept the client.
func MustConnect(t testing.TB, addr net.Addr, p mqtt.Connect) *Client {
	t.Helper()
	c, _, err := TryConnect(t, addr, p)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TryConnect is like Connect, but returns an error unless the server accepts the client. After an
// error the connection is closed.
func TryConnect(t testing.TB, addr net.Addr, p mqtt.Connect) (*Client, mqtt.Connack, error) {
	conn, err := net.DialTimeout(addr.Network(), addr.String(), Timeout)
	if err != nil {
		return nil, mqtt.Connack{}, err
	}
	c := NewClient(t, conn, p.Version)
	ack, err := c.TryConnect(p)
	if err == nil && ack.Reason != mqtt.Success {
		err = fmt.Errorf("client %q is refused: %w", p.ClientID, ack.Reason)
	}
	if err != nil {
		_ = conn.Close()
		return nil, ack, err
	}
	return c, ack, nil
}

func (c *Client) check(err error) {
	if err != nil {
		c.t.Helper()
		c.t.Fatal(err)
	}
}

// TrySend writes packets with one Write.
func (c *Client) TrySend(packets ...mqtt.Packet) error {
	var out []byte
	for _, p := range packets {
		out = p.Append(out, c.Version)
	}
	if c.Timeout > 0 {
		_ = c.SetWriteDeadline(time.Now().Add(c.Timeout)) // if this fails, so does Write
	}
	_, err := c.Write(out)
	return err
}

// Send writes packets with one Write.
func (c *Client) Send(packets ...mqtt.Packet) {
	c.t.Helper()
	c.check(c.TrySend(packets...))
}

// TryReceive returns the next packet. The error is io.EOF if the connection has ended before the
// packet's first byte, and a *mqtt.Error if the packet is malformed.
func (c *Client) TryReceive() (mqtt.Packet, error) {
	if len(c.early) > 0 {
		p := c.early[0]
		c.early = c.early[1:]
		return p, nil
	}
	return c.read()
}

func (c *Client) read() (mqtt.Packet, error) {
	if c.Timeout > 0 {
		_ = c.SetReadDeadline(time.Now().Add(c.Timeout)) // if this fails, so does Read
	}
	in := make([]byte, 2, 64) // the type and the first byte of the remaining length
	if _, err := io.ReadFull(c.Conn, in); err != nil {
		return nil, err
	}
	more := func(n int) error {
		in = slices.Grow(in, n)[:len(in)+n]
		_, err := io.ReadFull(c.Conn, in[len(in)-n:])
		if errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF
		}
		return err
	}
	length := int(in[1] & 0x7f)
	for shift := 7; in[len(in)-1]&0x80 != 0 && shift <= 21; shift += 7 {
		if err := more(1); err != nil {
			return nil, err
		}
		length |= int(in[len(in)-1]&0x7f) << shift
	}
	if _, _, err := mqtt.Split(in, 0); err != nil {
		return nil, fmt.Errorf("header %x: %w", in, err)
	}
	if err := more(length); err != nil {
		return nil, err
	}
	p, err := mqtt.Decode(c.Version, in)
	if err != nil {
		return nil, fmt.Errorf("packet %.200x: %w", in, err)
	}
	return p, nil
}

// Receive returns the next packet.
func (c *Client) Receive() mqtt.Packet {
	c.t.Helper()
	p, err := c.TryReceive()
	c.check(err)
	return p
}

// Expect returns the next packet, which must be a P: Expect[*mqtt.Disconnect](c).
func Expect[P mqtt.Packet](c *Client) P {
	c.t.Helper()
	p, err := as[P](c.TryReceive())
	c.check(err)
	return p
}

func as[P mqtt.Packet](got mqtt.Packet, err error) (P, error) {
	p, ok := got.(P)
	switch {
	case err != nil:
		return p, fmt.Errorf("wait for %T: %w", p, err)
	case !ok:
		return p, fmt.Errorf("got %v %+v, want %T", got.Type(), got, p)
	}
	return p, nil
}

// answer sends a packet and returns the next one that is not a message, which must be a P. It keeps
// the messages for Receive.
func answer[P mqtt.Packet](c *Client, request mqtt.Packet) (P, error) {
	if err := c.TrySend(request); err != nil {
		return as[P](nil, err)
	}
	for {
		p, err := c.read()
		m, ok := p.(*mqtt.Publish)
		if !ok {
			return as[P](p, err)
		}
		c.early = append(c.early, m)
	}
}

// acknowledged sends a packet and returns the reason code of its acknowledgement.
func (c *Client) acknowledged(p mqtt.Packet, kind mqtt.Type, id uint16) (mqtt.ReasonCode, error) {
	ack, err := answer[*mqtt.Ack](c, p)
	if err != nil {
		return 0, err
	}
	if ack.Kind != kind || ack.PacketID != id {
		return 0, fmt.Errorf("got %v %d, want %v %d", ack.Kind, ack.PacketID, kind, id)
	}
	return ack.Reason, nil
}

func (c *Client) nextID() uint16 {
	c.id = max(c.id+1, 1)
	return c.id
}

// TryConnect sends a CONNECT of the client's version and returns the CONNACK, which may be a
// refusal.
func (c *Client) TryConnect(p mqtt.Connect) (mqtt.Connack, error) {
	p.Version = c.Version
	if err := c.TrySend(&p); err != nil {
		return mqtt.Connack{}, err
	}
	ack, err := as[*mqtt.Connack](c.TryReceive())
	if err != nil {
		return mqtt.Connack{}, err
	}
	return *ack, nil
}

// Connect sends a CONNECT of the client's version and returns the CONNACK, which may be a refusal.
func (c *Client) Connect(p mqtt.Connect) mqtt.Connack {
	c.t.Helper()
	ack, err := c.TryConnect(p)
	c.check(err)
	return ack
}

// TrySubscribe subscribes and returns the reason code in SUBACK. The lowest two bits of the options
// are the QoS.
func (c *Client) TrySubscribe(filter string, o mqtt.SubscribeOptions) (mqtt.ReasonCode, error) {
	ack, err := answer[*mqtt.Suback](c, &mqtt.Subscribe{
		PacketID: c.nextID(), Subscriptions: []mqtt.Subscription{{Filter: filter, Options: o}},
	})
	if err != nil {
		return 0, err
	}
	if ack.PacketID != c.id || len(ack.Reasons) != 1 {
		return 0, fmt.Errorf("SUBSCRIBE %d with one filter is answered by %+v", c.id, ack)
	}
	return ack.Reasons[0], nil
}

// Subscribe is like TrySubscribe, but the server must grant the subscription.
func (c *Client) Subscribe(filter string, o mqtt.SubscribeOptions) {
	c.t.Helper()
	reason, err := c.TrySubscribe(filter, o)
	c.check(err)
	if reason >= mqtt.UnspecifiedError {
		c.t.Fatalf("subscribe to %q: %v", filter, reason)
	}
}

// TryPublish sends a message, completes the exchange of its QoS, and returns the reason code in
// PUBACK or PUBREC. If the message needs a packet identifier and has none, the client chooses one.
func (c *Client) TryPublish(p mqtt.Publish) (mqtt.ReasonCode, error) {
	if p.QoS == 0 {
		return mqtt.Success, c.TrySend(&p)
	}
	if p.PacketID == 0 {
		p.PacketID = c.nextID()
	}
	if p.QoS == 1 {
		return c.acknowledged(&p, mqtt.PUBACK, p.PacketID)
	}
	reason, err := c.acknowledged(&p, mqtt.PUBREC, p.PacketID)
	if err == nil && reason < mqtt.UnspecifiedError {
		release := &mqtt.Ack{Kind: mqtt.PUBREL, PacketID: p.PacketID}
		_, err = c.acknowledged(release, mqtt.PUBCOMP, p.PacketID)
	}
	return reason, err
}

// PublishPacket is like TryPublish, but an error fails the test. A refusal does not.
func (c *Client) PublishPacket(p mqtt.Publish) mqtt.ReasonCode {
	c.t.Helper()
	reason, err := c.TryPublish(p)
	c.check(err)
	return reason
}

// Publish is PublishPacket for a plain message.
func (c *Client) Publish(topic, payload string, qos byte) mqtt.ReasonCode {
	c.t.Helper()
	return c.PublishPacket(mqtt.Publish{Topic: []byte(topic), Payload: []byte(payload), QoS: qos})
}

// Message returns the next packet, which must be a PUBLISH. It does not acknowledge it.
func (c *Client) Message() *mqtt.Publish {
	c.t.Helper()
	return Expect[*mqtt.Publish](c)
}

// Acknowledge completes the exchange for a message that the client has received.
func (c *Client) Acknowledge(p *mqtt.Publish) {
	c.t.Helper()
	switch p.QoS {
	case 1:
		c.Send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
	case 2:
		received := &mqtt.Ack{Kind: mqtt.PUBREC, PacketID: p.PacketID}
		_, err := c.acknowledged(received, mqtt.PUBREL, p.PacketID)
		c.check(err)
		c.Send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: p.PacketID})
	}
}

// Ping sends PINGREQ and waits for PINGRESP. It returns the messages that came before it and that
// the test has not received yet, without acknowledging them.
func (c *Client) Ping() []*mqtt.Publish {
	c.t.Helper()
	_, err := answer[*mqtt.Pingresp](c, &mqtt.Pingreq{})
	c.check(err)
	messages := c.early
	c.early = nil
	return messages
}
