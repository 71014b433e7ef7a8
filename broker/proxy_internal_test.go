package broker

import (
	"bytes"
	"context"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// sized notes the sizes of the buffers that it reads into.
type sized struct {
	net.Conn
	Reader io.Reader
	sizes  []int
}

func (s *sized) Read(p []byte) (int, error) {
	s.sizes = append(s.sizes, len(p))
	return s.Reader.Read(p)
}

// A client that another broker serves is idle most of the time. Then this broker waits for it with
// a small buffer, and takes a large one only for much data.
func TestARelayWaitsWithASmallBuffer(t *testing.T) {
	t.Parallel()
	data := bytes.Repeat([]byte("0123456789"), 100)
	from := &sized{Reader: bytes.NewReader(data)}
	if got := proxied(t, from); !bytes.Equal(got, data) {
		t.Errorf("got %d bytes, want the %d that were sent", len(got), len(data))
	}
	s := from.sizes
	if len(s) != 3 || s[0] != relay.IdleBuffer || s[1] < 4<<10 || s[2] != relay.IdleBuffer {
		t.Errorf("the buffers have the sizes %v", s)
	}
}

func TestAClientIsRefusedIfTheOwnerIsLostBeforeItAnswers(t *testing.T) {
	t.Parallel()
	got := proxied(t, &sized{Reader: iotest.ErrReader(syscall.ECONNRESET)})
	want := (&mqtt.Connack{Reason: mqtt.ServerUnavailable}).Append(nil, mqtt.V311)
	if !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}

// proxying is the mode of a broker that passes on its client to there.
type proxying struct {
	*alone
	there net.Conn
}

func (m proxying) delegate(
	_ context.Context, c *conn, _ *mqtt.Connect, _ []byte, _ *login,
) error {
	p := c.b.cluster.proxies.New(c, c.version)
	p.Connect(m.there, 1, nil)
	c.startProxy(p)
	return relay.ErrForwarded
}

// proxied returns all that a client gets from the owner of its session.
func proxied(t *testing.T, owner *sized) []byte {
	t.Helper()
	b, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = b.Shutdown(t.Context()) }()
	owner.Conn, _ = net.Pipe()
	b.mode = proxying{alone: b.mode.(*alone), there: owner}
	l := testenv.Listen(t)
	go func() { _ = b.Serve(l) }()
	nc := testenv.Dial(t, l.Addr().String())
	_, _ = nc.Write((&mqtt.Connect{Version: mqtt.V311, ClientID: "c"}).Append(nil, mqtt.V311))
	got, err := io.ReadAll(nc)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// deserted is a Cluster whose other brokers have lost all clients that they have passed on.
type deserted struct{ Cluster }

func (deserted) Waits(context.Context, uint64, uint64) bool { return false }

func TestAClientThatHasLeftItsProxyIsServedOnlyForAMessage(t *testing.T) {
	t.Parallel()
	for _, hasMessage := range []bool{false, true} {
		refused := make(chan error, 1)
		b := newBroker(t, Options{Events: Events{
			Refused:      func(_ *Client, err error) { refused <- err },
			Disconnected: func(*Client, error) { refused <- nil },
		}})
		b.cluster.Cluster = deserted{}
		l := testenv.Listen(t)
		serveOn(t, b, l)
		testenv.Until(t, "the listener is served",
			func() bool { return b.connections.listenerOf(l) != nil })
		proxy, owner := net.Pipe()
		b.ServeConn(l, &forwardedConn{Conn: owner, remote: l.Addr(), local: l.Addr()})
		sent := (&mqtt.Connect{ClientID: "c", CleanStart: true}).Append(nil, mqtt.V311)
		if hasMessage {
			p := mqtt.Publish{Topic: []byte("t"), Payload: []byte("21"), Retain: true}
			sent = p.Append(sent, mqtt.V311)
		}
		go func() { _, _ = io.Copy(io.Discard, proxy) }()
		_, _ = proxy.Write((&mqtt.Disconnect{}).Append(sent, mqtt.V311))
		err := testenv.Receive(t, refused)
		if has := b.Retained().Get("t") != nil; has != hasMessage || (err == nil) != hasMessage {
			t.Errorf("with a message (%t) it has ended with %v, retained: %t", hasMessage, err, has)
		}
	}
}
