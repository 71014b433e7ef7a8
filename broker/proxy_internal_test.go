package broker

import (
	"bytes"
	"context"
	"io"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/iotest"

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
	if len(s) != 3 || s[0] != waitingRelay || s[1] < 4<<10 || s[2] != waitingRelay {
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
	alone
	there net.Conn
}

func (m proxying) delegate(
	_ context.Context, c *conn, _ *mqtt.Connect, _ []byte, _ *handshakeReader,
) error {
	c.startProxy(m.there, 1, 1, nil)
	return errForwarded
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
	b.mode = proxying{alone: b.mode.(alone), there: owner}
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

func TestAProxyAddsDisconnectOnlyBetweenPackets(t *testing.T) {
	t.Parallel()
	all, ends := new(mqtt.Auth).Append(nil, mqtt.V5), make(map[int]bool)
	for _, p := range []mqtt.Packet{
		new(mqtt.Connack), new(mqtt.Pingresp),
		&mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, 300)}, new(mqtt.Pingresp),
	} {
		all = p.Append(all, mqtt.V5)
		ends[len(all)] = true
	}
	all = new(mqtt.Disconnect).Append(all, mqtt.V5)
	for size := range len(all) {
		f, at := framing{}, 0
		for part := range slices.Chunk(all, size+1) {
			at += len(part)
			if f.advance(part); f.open() != ends[at] {
				t.Fatalf("in parts of %d, after %d bytes: open is %v", size+1, at, f.open())
			}
		}
	}
}

func TestAProxyAddsNoDisconnectToARefusal(t *testing.T) {
	t.Parallel()
	var f framing
	if f.advance((&mqtt.Connack{Reason: mqtt.NotAuthorized}).Append(nil, mqtt.V5)); f.open() {
		t.Error("DISCONNECT may follow")
	}
}
