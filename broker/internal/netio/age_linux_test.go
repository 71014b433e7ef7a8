package netio

import (
	"net"
	"testing"
	"time"
)

func TestASocketKnowsHowLongItsBytesHaveWaitedBeforeAccept(t *testing.T) {
	last, first, limit := agesAfterWait(t, "")
	if last < waitBeforeAccept/2 || last > limit || first != last {
		t.Errorf("got %v and %v", last, first)
	}
}

func TestLaterBytesDoNotMakeTheFirstOnesYounger(t *testing.T) {
	last, first, limit := agesAfterWait(t, "ping")
	if first < waitBeforeAccept/2 || first > limit || first < last {
		t.Errorf("got %v and %v", last, first)
	}
}

const waitBeforeAccept = 200 * time.Millisecond

// agesAfterWait sends some bytes, waits, sends more, and only then accepts the connection. limit is
// more than any age can be.
func agesAfterWait(t *testing.T, more string) (last, first, limit time.Duration) {
	t.Helper()
	began := time.Now()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := client.Write([]byte("connect")); err != nil {
		t.Fatal(err)
	}
	<-time.After(waitBeforeAccept)
	if _, err := client.Write([]byte(more)); err != nil {
		t.Fatal(err)
	}
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	raw, err := accepted.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var ok bool
	err = raw.Control(func(fd uintptr) { last, first, ok = sinceArrival(fd) })
	if err != nil || !ok {
		t.Fatalf("the socket knows no age: %v", err)
	}
	return last, first, time.Since(began) + waitBeforeAccept
}
