package broker_test

import (
	"errors"
	"net"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

var newBroker, serveOn = broker.NewBroker, broker.ServeOn

// serve starts a broker on a memnet listener that ends with the test.
func serve(t testing.TB, o broker.Options) (*broker.Broker, *memnet.Listener) {
	t.Helper()
	b := newBroker(t, o)
	t.Cleanup(func() {
		if n := b.Stats().Panics; n > 0 {
			t.Errorf("%d panics", n)
		}
	})
	return b, listen(t, b)
}

// listen serves a broker until the test ends, and shuts it down then.
func listen(t testing.TB, b *broker.Broker) *memnet.Listener {
	t.Helper()
	l := memnet.Listen()
	serveOn(t, b, l)
	return l
}

// inject publishes a message as the broker itself.
func inject(t testing.TB, b *broker.Broker, m *store.Message) {
	t.Helper()
	if err := b.Publish(m); err != nil {
		t.Fatal(err)
	}
}

// client is a minimal MQTT client. Its methods do not check the packets that they read. The tests
// do that.
type client struct {
	t       testing.TB
	nc      net.Conn
	version mqtt.Version
}

func dial(t testing.TB, l *memnet.Listener, v mqtt.Version) *client {
	t.Helper()
	nc, err := l.Dial()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	return &client{t: t, nc: nc, version: v}
}

// connect dials and sends CONNECT, and returns CONNACK.
func connect(t testing.TB, l *memnet.Listener, p mqtt.Connect) (*client, *mqtt.Connack) {
	t.Helper()
	c := dial(t, l, p.Version)
	c.send(&p)
	ack, ok := c.read().(*mqtt.Connack)
	if !ok {
		t.Fatal("no CONNACK")
	}
	return c, ack
}

// wire returns the client without a timeout: in virtual time a test may wait for hours.
func (c *client) wire() *servertest.Client {
	return &servertest.Client{Conn: c.nc, Version: c.version}
}

func (c *client) send(packets ...mqtt.Packet) {
	_ = c.wire().TrySend(packets...) // if the connection is closed, read returns nil
}

// write sends bytes that need not be whole packets.
func (c *client) write(p []byte) {
	c.t.Helper()
	if _, err := c.nc.Write(p); err != nil {
		c.t.Fatal(err)
	}
}

// read returns the next packet, nil when the connection has ended.
func (c *client) read() mqtt.Packet {
	p, err := c.wire().TryReceive()
	if _, bad := errors.AsType[*mqtt.Error](err); bad {
		c.t.Errorf("the broker sent a bad packet: %v", err)
	}
	return p
}
