package netio

import (
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// waiter is what a socket needs while it has a deadline, or its Read or Write waits.
//
// They wait in Go's poller, which a descriptor leaves only by being closed. So afterwards watch
// replaces the descriptor with a duplicate. Without a free one the socket stays in both pollers,
// which costs only wake-ups.
type waiter struct {
	deadlines [2]time.Time // by direction
	file      *os.File     // has socket.fd, in Go's poller; nil: nothing has waited
	users     int          // goroutines that wait for file
	done      bool         // the event loop should call watch again
}

func (w *waiter) idle() bool { return w.users == 0 && w.deadlines == [2]time.Time{} }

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
	if d == reading {
		s.emptied = err == nil && n < len(p)
	}
	if !errors.Is(err, syscall.EAGAIN) {
		return n, err
	}
	w := s.enterPoller()
	w.users++
	s.mu.Unlock()
	m, err := waitFor(w.file, d, try, p[n:])
	s.mu.Lock()
	w.users--
	if err != nil && s.closed {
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
	if ended != nil {
		return n, ended
	}
	return n, err
}

// enterPoller returns the waiter, with a file. mu is held.
func (s *socket) enterPoller() *waiter {
	if s.wait == nil {
		s.wait = new(waiter)
	}
	w := s.wait
	if w.file == nil {
		w.file = os.NewFile(uintptr(s.fd), "client")
		w.apply()
	}
	return w
}

// leavePoller takes the socket out of Go's poller, if possible. It returns socket.emptied.
func (s *socket) leavePoller() (emptied bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed { // by a layer
		return false, net.ErrClosed
	}
	if w := s.wait; w != nil && w.file != nil && w.idle() {
		fd, err := sysDup(uintptr(s.fd))
		// The duplicate must not be one of the last descriptors, which clients may not keep.
		if err == nil && resources.OpenFiles().ForClients(uintptr(fd)) {
			s.loop.remove(s)
			_ = w.file.Close()
			s.fd, s.wait = int32(fd), nil
		} else if err == nil {
			_ = sysClose(fd)
		}
	}
	return s.emptied, nil
}

// hasWaited reports, once, that the socket needs Go's poller no more.
func (s *socket) hasWaited() (done bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wait != nil {
		done, s.wait.done = s.wait.done, false
	}
	return done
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
	if w := s.wait; w.file != nil {
		w.apply()
		w.done = w.idle()
		// Nothing waits any more, so the event loop can take the socket out of Go's poller.
		if w.done && s.loop != nil {
			s.notify()
		}
	} else if w.idle() {
		s.wait = nil
	}
	return nil
}

// SetDeadline implements net.Conn.
func (s *socket) SetDeadline(t time.Time) error { return s.setDeadline(t, reading, writing) }

// SetReadDeadline implements net.Conn.
func (s *socket) SetReadDeadline(t time.Time) error { return s.setDeadline(t, reading) }

// SetWriteDeadline implements net.Conn.
func (s *socket) SetWriteDeadline(t time.Time) error { return s.setDeadline(t, writing) }
