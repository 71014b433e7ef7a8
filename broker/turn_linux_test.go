package broker

import (
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/uniomq/unio/broker/internal/wheel"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// lateListener returns connections with a layer whose handshake gets its turn only after release.
type lateListener struct {
	net.Listener
	b              *Broker
	held, released chan struct{}
}

func (l lateListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return lateLayer{nc, l}, nil
}

func (l lateListener) release() { close(l.released) }

// TimeLeft keeps the lock of the wheel until release is called.
func (l lateListener) TimeLeft(time.Time) time.Duration {
	close(l.held)
	<-l.released
	return 0
}

func (lateListener) TimedOut() {}

// lateLayer passes all bytes through.
type lateLayer struct {
	net.Conn
	l lateListener
}

// Unread is called just before the connection waits for its first bytes. Begin needs the lock of
// the wheel.
func (c lateLayer) Unread() bool {
	c.l.b.wheel.Add(new(wheel.Entry), c.l, 0)
	<-c.l.held
	return true
}

func (c lateLayer) SyscallConn() (syscall.RawConn, error) {
	return c.Conn.(syscall.Conn).SyscallConn()
}

func (lateLayer) TryRead(sock io.Reader, p []byte) (int, error)  { return sock.Read(p) }
func (lateLayer) TryWrite(sock io.Writer, p []byte) (int, error) { return sock.Write(p) }
func (lateLayer) TryClose(io.Writer)                             {}

// dialLate sends CONNECT to a new broker, whose handshake has to wait.
func dialLate(t *testing.T, o Options) (net.Conn, lateListener) {
	t.Helper()
	tcp := testenv.Listen(t).(*net.TCPListener)
	sockets, err := SocketListener(tcp, func() bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	l := lateListener{sockets, newBroker(t, o), make(chan struct{}), make(chan struct{})}
	serveOn(t, l.b, l)
	nc := testenv.Dial(t, l.Addr().String())
	<-l.held
	connect := mqtt.Connect{Version: mqtt.V311, ClientID: "late", CleanStart: true}
	if _, err := nc.Write(connect.Append(nil, mqtt.V311)); err != nil {
		l.release()
		t.Fatal(err)
	}
	return nc, l
}

func TestTheWaitForAHandshakeIsAddedToTheConnectTimeout(t *testing.T) {
	t.Parallel()
	const timeout = 3 * time.Second
	nc, l := dialLate(t, Options{Limits: Limits{ConnectTimeout: timeout}})
	time.Sleep(timeout)
	l.release()
	if _, err := io.ReadFull(nc, make([]byte, 4)); err != nil {
		t.Errorf("no CONNACK: %v", err)
	}
}

func TestAClientThatLeavesBeforeItsHandshakeCountsAsBusy(t *testing.T) {
	t.Parallel()
	refused := make(chan error, 1)
	nc, l := dialLate(t, Options{Events: Events{
		Refused: func(_ *Client, cause error) { refused <- cause },
	}})
	_ = nc.Close()
	time.Sleep(10 * longWait)
	l.release()
	if cause := <-refused; RefuseCauseOf(cause) != RefuseBusy {
		t.Errorf("the cause is %v", cause)
	}
}
