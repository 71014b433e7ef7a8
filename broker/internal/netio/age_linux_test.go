package netio

import (
	"net"
	"testing"
	"time"
)

func TestASocketKnowsHowLongItsBytesHaveWaitedBeforeAccept(t *testing.T) {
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
	sent := time.Now()
	if _, err := client.Write([]byte("connect")); err != nil {
		t.Fatal(err)
	}
	const wait = 200 * time.Millisecond
	<-time.After(wait)
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	raw, err := accepted.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	err = raw.Control(func(fd uintptr) {
		if age, ok := sinceArrival(fd); !ok || age < wait/2 || age > time.Since(sent)+wait {
			t.Errorf("got %v, %t", age, ok)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
