package netio

import (
	"io"
	"net"
	"testing"
	"time"
)

// stepper is an Owner whose Begin reads into a buffer once, and then waits for the test.
type stepper struct {
	*owner
	buffer   []byte
	begun    chan struct{}
	proceed  chan struct{}
	received chan string
}

func (s *stepper) Begin() error {
	_, err := s.Net().Read(s.buffer)
	close(s.begun)
	<-s.proceed
	return err
}

func (s *stepper) Received(p []byte, _ Round) (func() error, error) {
	s.received <- string(p)
	return nil, nil
}

// startStepper sends "first" to a new stepper with a buffer of this size, and returns when its
// Begin has read.
func startStepper(t *testing.T, size int) (s *stepper, client net.Conn) {
	t.Helper()
	e := &Engine{NewRound: func() Round { return noRound{} }, Loops: 1}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	sockets, err := Listen(l, func() bool { return true },
		func(net.Addr, net.Addr) Addressed { return nil })
	if err != nil {
		t.Fatal(err)
	}
	defer sockets.Close()
	client, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	near, err := sockets.Accept()
	if err != nil {
		t.Fatal(err)
	}
	s = &stepper{
		owner: &owner{gone: make(chan error, 1)}, buffer: make([]byte, size),
		begun: make(chan struct{}), proceed: make(chan struct{}), received: make(chan string, 1),
	}
	s.Init(e, near, s)
	t.Cleanup(func() {
		s.Close(io.EOF)
		e.Wait()
		e.Close()
		_ = client.Close()
	})
	s.Start()
	_, _ = io.WriteString(client, "first") // otherwise Begin does not run
	<-s.begun
	return s, client
}

func (s *stepper) expect(t *testing.T, want string) {
	t.Helper()
	select {
	case got := <-s.received:
		if got != want {
			t.Errorf("the owner got %q, want %q", got, want)
		}
	case <-time.After(time.Minute):
		t.Errorf("the owner never got %q", want)
	}
}

func (s *stepper) inEpoll() bool {
	sock := s.socket.(*socket)
	sock.loop.mu.Lock()
	defer sock.loop.mu.Unlock()
	return sock.loop.has(sock)
}

func TestWhatBeginLeavesInTheSocketIsRead(t *testing.T) {
	t.Parallel()
	s, _ := startStepper(t, len("fi"))
	close(s.proceed)
	s.expect(t, "rst")
}

func TestWhatArrivesDuringBeginIsRead(t *testing.T) {
	t.Parallel()
	s, client := startStepper(t, 100)
	_, _ = io.WriteString(client, "second") // expect fails, too
	for s.inEpoll() {
		keepBusy()
	}
	close(s.proceed)
	s.expect(t, "second")
}

func TestWhatArrivesAfterBeginIsRead(t *testing.T) {
	t.Parallel()
	s, client := startStepper(t, 100)
	close(s.proceed)
	_, _ = io.WriteString(client, "second") // expect fails, too
	s.expect(t, "second")
}
