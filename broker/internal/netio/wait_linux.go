package netio

import (
	"cmp"
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/quota"
)

// waiter is what a socket needs while it has a deadline, or its Read or Write waits.
//
// They wait in Go's poller, which a descriptor leaves only by being closed. Read waits before an
// event loop watches the socket, so it uses the socket's own descriptor, and watch replaces that.
// Write uses a second descriptor. Without a free one the socket stays in both pollers, which costs
// only wake-ups.
type waiter struct {
	deadlines [2]time.Time // by direction
	file      *os.File     // in Go's poller; nil: nothing has waited
	own       bool         // file has socket.fd
	users     int          // goroutines that wait for file
}

type direction int

const (
	reading direction = iota
	writing
)

// Read implements net.Conn. It must not be called while an event loop watches the socket.
func (s *socket) Read(p []byte) (int, error) { return s.transfer(reading, readSome, p) }

// Write implements net.Conn.
func (s *socket) Write(p []byte) (int, error) { return s.transfer(writing, writeAll, p) }

type transferFunc func(fd uintptr, p []byte) (int, error)

// transfer calls try with the rest of p until it no longer returns syscall.EAGAIN.
func (s *socket) transfer(d direction, try transferFunc, p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch w := s.wait; {
	case s.closed:
		return 0, net.ErrClosed
	case w != nil && !w.deadlines[d].IsZero() && time.Until(w.deadlines[d]) <= 0:
		return 0, os.ErrDeadlineExceeded
	}
	n, err := try(uintptr(s.fd), p)
	if !errors.Is(err, syscall.EAGAIN) {
		return n, err
	}
	w := s.enterPoller(d)
	w.users++
	s.mu.Unlock()
	m, err := waitFor(w.file, d, try, p[n:])
	s.mu.Lock()
	if w.users--; err != nil && s.closed {
		err = net.ErrClosed
	}
	return n + m, err
}

func waitFor(f *os.File, d direction, try transferFunc, p []byte) (n int, err error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	wait := raw.Read
	if d == writing {
		wait = raw.Write
	}
	ended := wait(func(fd uintptr) bool {
		var m int
		m, err = try(fd, p[n:])
		n += m
		return !errors.Is(err, syscall.EAGAIN)
	})
	return n, cmp.Or(ended, err)
}

// enterPoller returns the waiter, with a file. mu is held.
func (s *socket) enterPoller(d direction) *waiter {
	if s.wait == nil {
		s.wait = new(waiter)
	}
	w := s.wait
	if w.file == nil {
		fd := s.fd
		if d == writing {
			fd = s.duplicate()
		}
		w.file, w.own = os.NewFile(uintptr(fd), "client"), fd == s.fd
		w.apply()
	}
	return w
}

// leavePoller takes the socket's own descriptor out of Go's poller, if possible.
func (s *socket) leavePoller() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed { // by a layer
		return net.ErrClosed
	}
	if w := s.wait; w != nil && w.own && w.users == 0 {
		s.loop.remove(s)
		fd := s.duplicate()
		s.fd, w.own = fd, fd == s.fd
		s.tidy()
	}
	return nil
}

// duplicate returns a second descriptor of the socket, or its own if clients may have no more.
func (s *socket) duplicate() int32 {
	fd, err := sysDup(uintptr(s.fd))
	if err != nil {
		return s.fd
	}
	if !quota.OpenFiles().ForClients(uintptr(fd)) {
		_ = sysClose(fd)
		return s.fd
	}
	return int32(fd)
}

// tidy drops a waiter that nothing needs. mu is held.
func (s *socket) tidy() {
	if w := s.wait; !w.own && w.users == 0 && w.deadlines == [2]time.Time{} {
		if w.file != nil {
			_ = w.file.Close()
		}
		s.wait = nil
	}
}

// apply passes the deadlines to the file. If Go's poller has refused the file, waitFor fails.
func (w *waiter) apply() {
	_ = w.file.SetReadDeadline(w.deadlines[reading])
	_ = w.file.SetWriteDeadline(w.deadlines[writing])
}

func (s *socket) setDeadline(t time.Time, directions ...direction) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wait == nil {
		if t.IsZero() {
			return nil
		}
		s.wait = new(waiter)
	}
	for _, d := range directions {
		s.wait.deadlines[d] = t
	}
	if s.wait.file != nil {
		s.wait.apply()
	}
	s.tidy()
	return nil
}

// SetDeadline implements net.Conn.
func (s *socket) SetDeadline(t time.Time) error { return s.setDeadline(t, reading, writing) }

// SetReadDeadline implements net.Conn.
func (s *socket) SetReadDeadline(t time.Time) error { return s.setDeadline(t, reading) }

// SetWriteDeadline implements net.Conn.
func (s *socket) SetWriteDeadline(t time.Time) error { return s.setDeadline(t, writing) }
