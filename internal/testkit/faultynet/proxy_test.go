package faultynet_test

import (
	"io"
	"net"
	"strconv"
	"testing"

	"github.com/uniomq/unio/internal/testkit/faultynet"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestAProxyPassesDataOnUntilItIsCut(t *testing.T) {
	t.Parallel()
	l := testenv.Listen(t)
	go func() { // returns what it gets
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = io.Copy(c, c)
			_ = c.Close()
		}
	}()
	p, err := faultynet.Listen(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	dial := func() net.Conn {
		return testenv.Dial(t, net.JoinHostPort("127.0.0.1", strconv.Itoa(p.Port())))
	}
	c := dial()
	_, _ = io.WriteString(c, "hello")
	_ = c.(*net.TCPConn).CloseWrite() // only one direction ends
	if got, err := io.ReadAll(c); string(got) != "hello" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	c = dial()
	_, _ = io.WriteString(c, "x")
	if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
		t.Error(err)
	}
	p.Cut(true)
	if n, _ := c.Read(make([]byte, 1)); n != 0 {
		t.Error("data after the cut")
	}
	if n, _ := dial().Read(make([]byte, 1)); n != 0 {
		t.Error("a connection after the cut")
	}
	p.Cut(false)
	c = dial()
	_, _ = io.WriteString(c, "y")
	if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
		t.Errorf("after the repair: %v", err)
	}
	_ = c.Close()
}
