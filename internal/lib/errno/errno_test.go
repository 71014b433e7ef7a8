package errno_test

import (
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/errno"
)

func listen(t *testing.T) net.Listener {
	t.Helper()
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

func TestAPortThatIsInUse(t *testing.T) {
	_, err := net.Listen("tcp4", listen(t).Addr().String())
	if !errno.Is(err, syscall.ECONNRESET, syscall.EADDRINUSE) {
		t.Errorf("%v is not EADDRINUSE", err)
	}
	if errno.Is(err, syscall.EADDRNOTAVAIL) || errno.IsDiskFull(err) {
		t.Errorf("%v is taken for another error", err)
	}
}

func TestAnAddressThatThisMachineLacks(t *testing.T) {
	_, err := net.Listen("tcp4", "192.0.2.1:0")
	if !errno.Is(err, syscall.EADDRNOTAVAIL) {
		t.Errorf("%v is not EADDRNOTAVAIL", err)
	}
}

func TestAConnectionThatIsReset(t *testing.T) {
	listener := listen(t)
	client, err := net.Dial("tcp4", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if err := server.(*net.TCPConn).SetLinger(0); err != nil {
		t.Fatal(err)
	}
	_ = server.Close()
	// Wine ends the stream before it resets the connection, so only a write notices that.
	if err := client.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = client.Write(make([]byte, 1))
	}
	if !errno.Is(err, syscall.ECONNRESET) {
		t.Errorf("%v is not ECONNRESET", err)
	}
}
