//go:build unix

package broker

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// stuck is a layer whose next write waits for the test, after the test has asked for that.
type stuck struct {
	*net.TCPConn
	stick        atomic.Bool
	writing, let chan struct{}
}

func (c *stuck) TryRead(sock io.Reader, p []byte) (int, error) { return sock.Read(p) }

func (c *stuck) TryWrite(sock io.Writer, p []byte) (int, error) {
	// The reader calls the layer too, without data. If that stuck, nobody would see the close.
	if len(p) > 0 && c.stick.CompareAndSwap(true, false) {
		close(c.writing)
		<-c.let
	}
	return sock.Write(p)
}

func (*stuck) TryClose(io.Writer) {}

// sticking is a listener whose connections are stuck.
type sticking struct {
	net.Listener
	accepted chan *stuck
}

func (l sticking) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	s := &stuck{TCPConn: c.(*net.TCPConn), writing: make(chan struct{}), let: make(chan struct{})}
	l.accepted <- s
	return s, nil
}

// TestShutdownWaitsForAWrite has the embedding program write to a client that closes its connection
// meanwhile. Then only that write still uses the connection.
func TestShutdownWaitsForAWrite(t *testing.T) {
	t.Parallel()
	inner, dial := listenTCP(t, false)
	l := sticking{inner, make(chan *stuck, 1)}
	gone := make(chan struct{})
	b := newBroker(t, Options{Events: Events{Disconnected: func(*Client, error) { close(gone) }}})
	served := make(chan error, 1)
	go func() { served <- b.Serve(l) }()
	nc, err := dial()
	if err != nil {
		t.Fatal(err)
	}
	layer := <-l.accepted
	exchange(t, nc, &mqtt.Connect{ClientID: "c", CleanStart: true})
	exchange(t, nc, &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "t"}}})
	testenv.Until(t, "the writer of SUBACK has ended", func() bool {
		return !b.sessions.Find("c").conn.Load().Writing()
	})
	layer.stick.Store(true)
	written := make(chan error, 1)
	go func() { written <- b.Publish(&store.Message{Topic: "t"}) }()
	<-layer.writing
	_ = nc.Close()
	<-gone
	down := make(chan error, 1)
	go func() { down <- b.Shutdown(context.Background()) }()
	if err := <-served; err != ErrClosed {
		t.Error(err)
	}
	select {
	case err := <-down:
		t.Error("Shutdown has returned before the write")
		down <- err
	case <-time.After(50 * time.Millisecond): // enough to do so
	}
	close(layer.let)
	if err := <-written; err != nil {
		t.Error(err)
	}
	if err := <-down; err != nil {
		t.Error(err)
	}
}

// heldCommits is a store whose commits wait for the test, after the test has asked for that.
type heldCommits struct {
	store.Store
	hold atomic.Bool
	held chan *store.Tx
}

func (s *heldCommits) Commit(tx *store.Tx) {
	if s.hold.Load() {
		s.held <- tx
		return
	}
	s.Store.Commit(tx)
}

// TestNothingIsAcknowledgedToAClosedConnection closes a connection while the store is busy, for
// example because the client reads nothing, or the network has failed. When the store has finished,
// the connection is gone.
func TestNothingIsAcknowledgedToAClosedConnection(t *testing.T) {
	t.Parallel()
	for _, d := range doorways {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			s := &heldCommits{Store: memory.New(), held: make(chan *store.Tx, 1)}
			o := d.o
			o.Store = s
			b, connect := d.open(t, o)
			nc := connect()
			exchange(t, nc, &mqtt.Connect{ClientID: "c", CleanStart: true})
			c := b.sessions.Find("c").conn.Load()
			s.hold.Store(true)
			if _, err := nc.Write((&mqtt.Publish{
				QoS: 1, PacketID: 1, Retain: true, Topic: []byte("t"), Payload: []byte("x"),
			}).Append(nil, mqtt.V5)); err != nil {
				t.Fatal(err)
			}
			tx := <-s.held
			s.hold.Store(false)
			c.Abort(netio.ErrWriteTimeout)
			s.Store.Commit(tx)
			c.Lock()
			defer c.Unlock()
			if n := c.Buffered(); n != 0 {
				t.Errorf("%d bytes are to be written", n)
			}
		})
	}
}
