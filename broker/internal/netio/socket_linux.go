package netio

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/quota"
)

// socket is a socket that is not in Go's poller, because the poller would be woken for each packet.
// Only an event loop waits for it. It is also a net.Conn. When Read or Write has to wait, it makes
// a second descriptor of the same socket, which is in Go's poller.
type socket struct {
	loop    *loop     // nil: there is none; set once, by claim or adopt
	owner   Addressed // a *Conn; before claim the value that Listen's owner function made
	fd      int32
	watched bool // guarded by the loop's mu

	closed   bool       // guarded by mu
	mu       sync.Mutex // guards the fields below, and keeps fd open while it is used
	deadline int64      // of Read, in nanoseconds by clock.Steady; 0: none
	reader   *os.File   // the second descriptor while Read waits; nil: Read does not wait
	writer   *os.File   // the second descriptor for Write; nil: there is none now
}

// conn returns the connection that has claimed the socket.
func (s *socket) conn() *Conn { return s.owner.(*Conn) }

// LocalAddr implements net.Conn.
func (s *socket) LocalAddr() net.Addr {
	local, _ := s.owner.Addrs()
	return local
}

// RemoteAddr implements net.Conn.
func (s *socket) RemoteAddr() net.Addr {
	_, remote := s.owner.Addrs()
	return remote
}

// Accepted returns the value for the function [Accepted].
func (s *socket) Accepted() Addressed { return s.owner }

func (s *socket) raw() syscall.RawConn { return (*rawSocket)(s) }

func (s *socket) tryRead(p []byte) (int, error) { return Read(uintptr(s.fd), p) }

func (s *socket) await() error {
	return s.loop.register(s, syscall.EPOLLIN|syscall.EPOLLRDHUP|syscall.EPOLLONESHOT, false)
}

func (s *socket) watch() error {
	return s.loop.register(s, syscall.EPOLLIN|syscall.EPOLLRDHUP, true)
}

func (s *socket) unwatch() { s.loop.remove(s) }

func (s *socket) notify() { s.loop.notify(s) }

// Read implements net.Conn: it waits for data. It must not be called while an event loop watches
// the socket.
func (s *socket) Read(p []byte) (int, error) {
	n, err := 0, error(nil)
	f, closed := s.wait(func(fd uintptr) bool {
		n, err = Read(fd, p)
		return errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EINTR)
	})
	switch {
	case closed != nil:
		return 0, closed
	case f == nil && err == nil && n == 0:
		return 0, io.EOF
	case f == nil:
		return n, err
	}
	n, err = f.Read(p)
	s.mu.Lock()
	s.reader = nil
	s.mu.Unlock()
	_ = f.Close()
	return n, err
}

// wait calls nothing, which makes one attempt to read. If nothing reports that no data has arrived,
// wait returns a second descriptor, whose Read waits for data.
func (s *socket) wait(nothing func(fd uintptr) bool) (*os.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return nil, net.ErrClosed
	case s.deadline != 0 && clock.Steady(time.Now()).UnixNano() >= s.deadline:
		return nil, os.ErrDeadlineExceeded
	case !nothing(uintptr(s.fd)):
		return nil, nil
	}
	f, err := s.second()
	if err != nil {
		return nil, err
	}
	if s.deadline != 0 {
		if err := f.SetReadDeadline(clock.FromSteady(s.deadline)); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	s.reader = f
	return f, nil
}

// second returns a second descriptor of the socket, which is in Go's poller. mu is held.
func (s *socket) second() (*os.File, error) {
	if s.closed {
		return nil, net.ErrClosed
	}
	fd, err := sysDup(uintptr(s.fd))
	if err != nil {
		return nil, err
	}
	if !quota.OpenFiles().ForClients(uintptr(fd)) {
		return nil, errors.Join(sysClose(fd), syscall.EMFILE)
	}
	// both descriptors are non-blocking, because this is a property of the socket
	return os.NewFile(uintptr(fd), "client"), nil
}

// Write implements net.Conn: it waits until the socket has taken p.
func (s *socket) Write(p []byte) (int, error) {
	f, err := s.writing()
	if err != nil {
		return 0, err
	}
	return f.Write(p)
}

// writing returns the second descriptor for Write, and makes it if there is none.
func (s *socket) writing() (*os.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writer != nil && !s.closed {
		return s.writer, nil
	}
	f, err := s.second()
	if err == nil {
		s.writer = f
	}
	return f, err
}

// SetWriteDeadline sets the deadline of the next Write. The zero time also closes the second
// descriptor for Write, which the next Write opens again.
func (s *socket) SetWriteDeadline(t time.Time) error {
	if t.IsZero() {
		s.mu.Lock()
		f := s.writer
		s.writer = nil
		s.mu.Unlock()
		if f != nil {
			return f.Close()
		}
		return nil
	}
	f, err := s.writing()
	if err != nil {
		return err
	}
	return f.SetWriteDeadline(t)
}

// SetReadDeadline sets the deadline of Read. It also applies to a Read that waits already.
func (s *socket) SetReadDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.deadline = 0; !t.IsZero() {
		s.deadline = clock.Steady(t).UnixNano()
	}
	if s.reader != nil {
		return s.reader.SetReadDeadline(t)
	}
	return nil
}

// SetDeadline sets only the deadline of Read. Callers use it before the first Write.
func (s *socket) SetDeadline(t time.Time) error { return s.SetReadDeadline(t) }

// Close implements net.Conn.
func (s *socket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	s.closed = true
	if s.writer != nil {
		_ = s.writer.Close()
	}
	if s.loop == nil { // another goroutine may wait in Read, with the second descriptor
		Shutdown(uintptr(s.fd))
	}
	return sysClose(int(s.fd))
}

// use calls f with the descriptor, which stays open during the call.
func (s *socket) use(f func(fd uintptr) bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	f(uintptr(s.fd))
	return nil
}

// rawSocket is a socket as a syscall.RawConn.
type rawSocket socket

func (r *rawSocket) Control(f func(fd uintptr)) error {
	return (*socket)(r).use(func(fd uintptr) bool {
		f(fd)
		return true
	})
}

// Read is not supported: an event loop reads the socket.
func (r *rawSocket) Read(func(fd uintptr) bool) error { return errors.ErrUnsupported }

// Write calls f once, and does not wait if f returns false.
func (r *rawSocket) Write(f func(fd uintptr) bool) error { return (*socket)(r).use(f) }
