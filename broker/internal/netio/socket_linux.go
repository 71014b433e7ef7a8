package netio

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"unsafe"
)

// socket is a socket that is not in Go's poller, because the poller would be woken for each packet.
// Only an event loop waits for it. It is also a net.Conn, for handshakes and slow readers: see
// waiter.
type socket struct {
	loop  *loop     // nil: there is none; set once, by claim or adopt
	owner Addressed // a *Conn; before claim the value that Listen's owner function made
	fd    int32     // watch may replace it, with mu held

	// The loop's mu guards these.
	watched  bool
	interest interest

	closed  bool       // guarded by mu
	emptied bool       // the last Read has left nothing in the socket; guarded by mu
	mu      sync.Mutex // guards wait, and keeps fd open while it is used
	wait    *waiter    // nil for an idle socket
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

// Accepted returns the value that the owner function of [Listen] made for the socket of nc. It
// returns nil if nc is from another listener.
func Accepted(nc net.Conn) Addressed {
	if s := socketOf(nc); s != nil {
		return s.owner
	}
	return nil
}

func (s *socket) raw() syscall.RawConn { return (*rawSocket)(s) }

func (s *socket) tryRead(p []byte) (int, error) { return readSome(uintptr(s.fd), p) }

func (s *socket) writer() io.Writer { return (*socketWriter)(s) }

// SyscallConn lets layers pass the socket up to Conn.Init. Its Read is not supported.
func (s *socket) SyscallConn() (syscall.RawConn, error) { return s.raw(), nil }

// await makes the loop report the first event of the socket, and no later one.
func (s *socket) await() error {
	s.interest = awaited // the loop does not know the socket yet
	return s.loop.register(s, syscall.EPOLLIN|syscall.EPOLLRDHUP, false)
}

// watch makes the event loop read the socket from now on. It first takes the socket out of Go's
// poller if it can, and adds it to epoll unless it is still there.
func (s *socket) watch() error {
	emptied, err := s.leavePoller()
	if err != nil {
		return err
	}
	if s.loop.resume(s, emptied) {
		return nil
	}
	return s.loop.register(s, syscall.EPOLLIN|syscall.EPOLLRDHUP, true)
}

// unwatch makes the loop ignore the socket until watch. It stays in epoll until its next event.
func (s *socket) unwatch() { s.loop.pause(s) }

// start runs j in a worker of the loop. Paced jobs take much CPU time, so they begin in order, and
// other goroutines get a turn before each.
func (s *socket) start(j job) {
	if j.paced {
		s.loop.workers.Pace(j)
	} else {
		s.loop.workers.Start(j)
	}
}

func (s *socket) notify() { s.loop.notify(s) }

// Close implements net.Conn.
func (s *socket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	s.closed = true
	if s.loop != nil {
		s.loop.forget(s)
	}
	// Once a read or write has waited in Go's poller, an os.File owns the descriptor.
	if w := s.wait; w != nil && w.file != nil {
		return w.file.Close()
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

// socketWriter writes to a socket without waiting. It locks the socket only for that, because
// layers take their own locks first.
type socketWriter socket

func (w *socketWriter) Write(p []byte) (int, error) { return (*socket)(w).tryWrite(writeAll, p) }

// tryWrite calls write with the descriptor, which stays open during the call.
func (s *socket) tryWrite(write transferFunc, p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return 0, net.ErrClosed
	}
	return write(uintptr(s.fd), p)
}

// farewell lets the layer write its last bytes, and ends the sending side of the socket. These
// bytes and the FIN leave in one TCP segment.
func (w *socketWriter) farewell(layer Layered) {
	layer.TryClose((*corkedWriter)(w))
	// Close alone would discard the held bytes if the client's last ones are unread.
	_ = (*socket)(w).use(func(fd uintptr) bool {
		_, _, _ = syscall.RawSyscall(sysSHUTDOWN, fd, syscall.SHUT_WR, 0)
		return true
	})
}

// corkedWriter is like socketWriter, but the kernel holds the bytes back until it sends the FIN.
type corkedWriter socket

func (w *corkedWriter) Write(p []byte) (int, error) { return (*socket)(w).tryWrite(writeCorked, p) }

// writeCorked writes with MSG_MORE, so that the kernel holds the bytes back. It returns
// syscall.EAGAIN if the socket has not taken all of p.
func writeCorked(fd uintptr, p []byte) (int, error) {
	sent, _, errno := syscall.RawSyscall6(sysSENDTO, fd,
		uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), syscall.MSG_MORE, 0, 0)
	n, err := result(sent, errno)
	if err == nil && n < len(p) {
		err = syscall.EAGAIN
	}
	return n, err
}
