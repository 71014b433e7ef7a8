package metrics_test

import (
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// client is an MQTT 5 client that receives in the background, as a subscriber of $SYS must.
type client struct {
	*servertest.Client
	t        testing.TB
	nc       *counted
	messages chan message // closed when the connection has ended
}

// counted counts the bytes of a connection.
type counted struct {
	net.Conn
	read, wrote atomic.Int64
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.read.Add(int64(n))
	return n, err
}

func (c *counted) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.wrote.Add(int64(n))
	return n, err
}

type message struct {
	topic, value string
	qos          byte
	retain       bool
}

// connect connects a client over nc, and reads until the test ends or close is called.
func connect(t testing.TB, nc net.Conn, p mqtt.Connect) *client {
	t.Helper()
	p.Version = mqtt.V5
	c := &client{t: t, nc: &counted{Conn: nc}, messages: make(chan message, 4096)}
	c.Client = &servertest.Client{Conn: c.nc, Version: mqtt.V5}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.receive()
	}()
	t.Cleanup(func() {
		_ = nc.Close()
		<-ended
	})
	c.send(&p)
	return c
}

// subscribe subscribes to filters with Retain As Published, so that the test can see which messages
// were published as retained.
func (c *client) subscribe(qos byte, filters ...string) {
	s := mqtt.Subscribe{PacketID: 1}
	for _, f := range filters {
		s.Subscriptions = append(s.Subscriptions,
			mqtt.Subscription{Filter: f, Options: mqtt.SubscribeOptions(qos | 8)})
	}
	c.send(&s)
}

func (c *client) publish(topic, payload string, qos byte) {
	p := mqtt.Publish{Topic: []byte(topic), Payload: []byte(payload), QoS: qos}
	if qos > 0 {
		p.PacketID = 1
	}
	c.send(&p)
}

func (c *client) send(p mqtt.Packet) {
	_ = c.TrySend(p) // if the connection has ended, messages is closed
}

func (c *client) receive() {
	defer close(c.messages)
	for {
		p, err := c.TryReceive()
		if _, bad := errors.AsType[*mqtt.Error](err); bad {
			c.t.Errorf("the broker sent a bad packet: %v", err)
		}
		if err != nil {
			return
		}
		c.answer(p)
	}
}

// answer acknowledges a message of QoS 2. The tree has no others.
func (c *client) answer(p mqtt.Packet) {
	switch p := p.(type) {
	case *mqtt.Publish:
		c.messages <- message{string(p.Topic), string(p.Payload), p.QoS, p.Retain}
		if p.QoS == 2 {
			c.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: p.PacketID})
		}
	case *mqtt.Ack:
		if p.Kind == mqtt.PUBREL {
			c.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: p.PacketID})
		}
	}
}
