package netio

import (
	"io"
	"net"
	"syscall"
	"testing"
	"time"
)

// TestFullSocketWithoutASecondDescriptor fills a socket while the process may open no other
// descriptor. The client must get everything all the same.
func TestFullSocketWithoutASecondDescriptor(t *testing.T) {
	e := Engine{NewRound: func() Round { return noRound{} }, Loops: 1}
	defer e.Close()
	e.SetWriteTimeout(time.Minute)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	sockets, err := Listen(l.(*net.TCPListener), func() bool { return true },
		func(net.Addr, net.Addr) Addressed { return nil })
	if err != nil {
		t.Fatal(err)
	}
	defer sockets.Close()
	far, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	near, err := sockets.Accept()
	if err != nil {
		t.Fatal(err)
	}
	o := newOwner(&e, near)
	o.Start()

	var old syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &old); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE,
		&syscall.Rlimit{Cur: 1, Max: old.Max}); err != nil {
		t.Fatal(err)
	}
	restore := func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &old) }
	defer restore()
	const size = 16 << 20
	o.add(make([]byte, size))
	o.Flush()
	n, err := io.CopyN(io.Discard, far, size)
	if err != nil {
		t.Errorf("after %d bytes: %v", n, err)
	}
	restore()
	o.Close(io.EOF)
	if err := <-o.gone; err == nil {
		t.Error("the connection ended without a cause")
	}
	e.Wait()
}

type noRound struct{}

func (noRound) Flush() {}

// The client takes more than drainChunk, but too little for Linux to wake a writer.
func TestAWriteDoesNotTimeOutIfTheSocketHasRoom(t *testing.T) {
	t.Parallel()
	pair, err := syscall.Socketpair(syscall.AF_UNIX,
		syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	near, far := &socket{fd: int32(pair[0])}, &socket{fd: int32(pair[1])}
	defer near.Close()
	defer far.Close()
	c := &Conn{engine: new(Engine), socket: near} // each write is late at once
	p := make([]byte, 2*drainChunk)
	for err == nil {
		_, err = c.writeOut(p)
	}
	if n, _ := far.tryRead(p); n != len(p) || err != ErrWriteTimeout {
		t.Fatalf("%d bytes came before %v", n, err)
	}
	if _, err := c.writeOut(p); err != nil {
		t.Error(err)
	}
}
