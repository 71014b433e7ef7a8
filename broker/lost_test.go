package broker

import (
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// failing is a connection, not a socket, whose writes fail. After the first packet and a failed
// write, reading finds invalid data.
type failing struct {
	net.Conn // only for the methods that the broker does not call
	first    []byte
	failed   chan struct{}
	once     sync.Once
}

var errFrame = errors.New("an invalid frame")

func (c *failing) Read(p []byte) (int, error) {
	if n := copy(p, c.first); n > 0 {
		c.first = c.first[n:]
		return n, nil
	}
	<-c.failed
	return 0, errFrame
}

func (c *failing) Write([]byte) (int, error) { return 0, net.ErrClosed }

// Close is called after the broker has handled the failed write.
func (c *failing) Close() error {
	c.once.Do(func() { close(c.failed) })
	return nil
}

func (*failing) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (*failing) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (*failing) SetDeadline(time.Time) error      { return nil }
func (*failing) SetReadDeadline(time.Time) error  { return nil }
func (*failing) SetWriteDeadline(time.Time) error { return nil }

// one is a listener that accepts one connection.
type one struct{ conn chan net.Conn }

func (l *one) Accept() (net.Conn, error) {
	if c, ok := <-l.conn; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l *one) Close() error { close(l.conn); return nil }
func (*one) Addr() net.Addr { return &net.TCPAddr{} }

// A client sends invalid data, and the layer below MQTT closes the connection. A write may notice
// the end before the reader has found the reason.
func TestWhatTheReaderFoundIsTheCause(t *testing.T) {
	t.Parallel()
	causes := make(chan error, 1)
	b := newBroker(t, Options{Events: Events{
		Disconnected: func(_ *Client, cause error) { causes <- cause },
	}})
	hello := (&mqtt.Connect{ClientID: "c", CleanStart: true}).Append(nil, mqtt.V5)
	l := &one{conn: make(chan net.Conn, 1)}
	l.conn <- &failing{first: hello, failed: make(chan struct{})}
	serveOn(t, b, l)
	if cause := <-causes; !errors.Is(cause, errFrame) {
		t.Errorf("the cause is %v; want %v", cause, errFrame)
	}
}
