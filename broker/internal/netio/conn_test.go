package netio

import (
	"errors"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// owner is an Owner that collects what arrives.
type owner struct {
	Conn
	got  []byte
	busy func() // called by Received, if not nil
	ends func() // called by Closing, if not nil
	gone chan error
}

func newOwner(e *Engine, nc net.Conn) *owner {
	o := &owner{gone: make(chan error, 1)}
	o.Init(e, nc, o)
	return o
}

func (o *owner) Addrs() (local, remote net.Addr) { return &net.TCPAddr{}, &net.TCPAddr{} }
func (o *owner) Begin() error                    { return nil }
func (o *owner) Room()                           {}
func (o *owner) Gone(cause error)                { o.gone <- cause }

func (o *owner) Closing(error) {
	if o.ends != nil {
		o.ends()
	}
}

func (o *owner) Received(p []byte, _ Round) (func() error, error) {
	if o.busy != nil {
		o.busy()
	}
	o.got = append(o.got, p...)
	return nil, nil
}

// add adds a packet to the output.
func (o *owner) add(p []byte) {
	o.Lock()
	defer o.Unlock()
	o.Output().Add(p)
	o.Output().Ended()
}

// halfTaken is a connection of which each write takes half of the data and then fails.
type halfTaken struct {
	net.Conn
	writing chan struct{} // gets a value when Write is called
	goOn    chan struct{} // Write returns after it was closed
	taken   []byte
}

func (h *halfTaken) Write(p []byte) (int, error) {
	h.writing <- struct{}{}
	<-h.goOn
	h.taken = append(h.taken, p[:len(p)/2]...)
	return len(p) / 2, os.ErrDeadlineExceeded
}

// keepBusy lets other goroutines run for longer than the time after which a mutex counts as busy.
func keepBusy() { <-time.After(2 * time.Millisecond) }

// TestAFailedWriteIsNotRepeated has a goroutine flush the output just after a write has failed,
// which had sent a part of the data. The client must not get this part again.
func TestAFailedWriteIsNotRepeated(t *testing.T) {
	for range 20 {
		var e Engine
		near, far := net.Pipe()
		h := &halfTaken{Conn: near, writing: make(chan struct{}, 9), goOn: make(chan struct{})}
		o := newOwner(&e, h)
		o.Start()
		o.add([]byte("0123456789"))
		o.Flush()
		<-h.writing
		o.Lock()
		close(h.goOn)
		// A mutex that was busy for long goes from one waiting goroutine to the next. So Flush gets
		// the lock as soon as the goroutine of the failed write releases it.
		keepBusy()
		go o.Flush()
		keepBusy()
		o.Unlock()
		o.Lock() // the others have not run yet: now the mutex counts as busy
		keepBusy()
		o.Unlock()
		if err := <-o.gone; err == nil {
			t.Error("the connection ended without a cause")
		}
		e.Wait()
		_ = far.Close()
		if string(h.taken) != "01234" {
			t.Fatalf("the client got %q", h.taken)
		}
	}
}

// TestReadRestWaitsForABusyOwner asks for the rest while the owner handles the data before it, for
// longer than restGrace. The rest must be read all the same.
func TestReadRestWaitsForABusyOwner(t *testing.T) {
	var e Engine
	near, far := listenPair(t)
	o := newOwner(&e, struct{ net.Conn }{near}) // not a socket for the Conn
	handling, goOn := make(chan struct{}), make(chan struct{})
	o.busy = sync.OnceFunc(func() {
		close(handling)
		<-goOn
	})
	o.Start()
	first := strings.Repeat("f", waitingRead) // fills the buffer, so another read follows at once
	if _, err := far.Write([]byte(first)); err != nil {
		t.Fatal(err)
	}
	<-handling
	if _, err := far.Write([]byte("rest")); err != nil {
		t.Fatal(err)
	}
	o.ReadRest(1000)
	time.AfterFunc(2*restGrace, func() { close(goOn) })
	if err := <-o.gone; !errors.Is(err, ErrRestRead) {
		t.Errorf("the connection ended with %v; want ErrRestRead", err)
	}
	if string(o.got) != first+"rest" {
		t.Errorf("the owner got %q", o.got)
	}
	e.Wait()
}

// TestTheReaderStopsAfterTheCauseIsKnown: a reader that finds Stopped ends the connection with a
// cause of its own. The cause that was given to Close must be there before that.
func TestTheReaderStopsAfterTheCauseIsKnown(t *testing.T) {
	var e Engine
	near, far := listenPair(t)
	o := newOwner(&e, near)
	early := false
	o.ends = func() { early = o.Stopped() }
	o.Start()
	o.Close(os.ErrPermission)
	if err := <-o.gone; err == nil {
		t.Error("the connection ended without a cause")
	}
	if early {
		t.Error("the reader was stopped before Closing got the cause")
	}
	_ = far.Close()
	e.Wait()
}

// listenPair returns both ends of a TCP connection.
func listenPair(t *testing.T) (near, far net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	far, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = far.Close() })
	near, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return near, far
}
