package netio

import (
	"encoding/binary"
	"errors"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"unsafe"
)

// Listen returns a listener that accepts the clients of l without adding their sockets to Go's
// poller. Pass the connections to Conn.Init. noDelay is called for each new connection: true turns
// Nagle's algorithm off. owner makes a value that knows the addresses of the connection, see
// [Accepted]. On other systems than Linux, Listen returns l.
func Listen(
	l *net.TCPListener, noDelay func() bool, owner func(local, remote net.Addr) Addressed,
) (net.Listener, error) {
	f, err := l.File() // non-blocking, and in Go's poller
	if err != nil {
		return nil, err
	}
	raw, err := f.SyscallConn()
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	s := &socketListener{TCPListener: l, file: f, raw: raw, noDelay: noDelay, owner: owner}
	s.inherited = noDelay()
	if s.inherited {
		_ = raw.Control(func(fd uintptr) { sysNoDelay(int(fd), true) })
	}
	s.attempt = s.tryAccept
	s.table.note(0, raw)
	s.local, _ = l.Addr().(*net.TCPAddr)
	return s, nil
}

type socketListener struct {
	*net.TCPListener
	file    *os.File
	raw     syscall.RawConn
	local   *net.TCPAddr
	noDelay func() bool
	// the listening socket has TCP_NODELAY, which connections inherit unless they came before it
	inherited bool
	owner     func(local, remote net.Addr) Addressed

	attempt func(l uintptr) bool // tryAccept; it is made once, so that Accept does not allocate it

	mu       sync.Mutex // held during Accept; guards the fields below
	caughtUp bool       // the connections from before TCP_NODELAY are accepted
	table    tableGrower
	// These are the results of tryAccept.
	fd   int
	from syscall.RawSockaddrInet6 // also has room for an IPv4 address
	err  error
}

// Close closes the listener. An Accept that waits returns an error.
func (s *socketListener) Close() error {
	err := errors.Join(s.TCPListener.Close(), s.file.Close())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.growing.Wait()
	return err
}

// Accept returns a *socket. It makes its system calls without telling Go's scheduler, which would
// otherwise wake a thread to watch them.
func (s *socketListener) Accept() (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if closed := s.raw.Read(s.attempt); closed != nil {
		return nil, &net.OpError{
			Op: "accept", Net: s.local.Network(), Addr: s.local, Err: net.ErrClosed,
		}
	}
	fd, err := s.fd, s.err
	if err != nil {
		return nil, &net.OpError{
			Op: "accept", Net: s.local.Network(), Addr: s.local,
			Err: os.NewSyscallError("accept4", err),
		}
	}
	s.table.note(fd, s.raw)
	// The system call is saved if the socket has inherited the right setting from the listener.
	if on := s.noDelay(); on != s.inherited || on && !s.caughtUp {
		sysNoDelay(fd, on)
	}
	local := s.local
	// If the listener is bound to all addresses, only the socket knows which one the client used.
	if at := (syscall.RawSockaddrInet6{}); local.IP.IsUnspecified() && sysLocal(fd, &at) == nil {
		local = addrOf(&at)
	}
	return &socket{fd: int32(fd), owner: s.owner(local, addrOf(&s.from))}, nil
}

// tryAccept accepts a connection from the listening socket l. It returns false if none is there.
func (s *socketListener) tryAccept(l uintptr) bool {
	for {
		s.fd, s.err = sysAccept(l, &s.from)
		if errors.Is(s.err, syscall.EAGAIN) {
			s.caughtUp = true
			return false
		}
		if !errors.Is(s.err, syscall.EINTR) && !errors.Is(s.err, syscall.ECONNABORTED) {
			return true
		}
	}
}

// addrOf converts an IPv4 or IPv6 address from the system.
func addrOf(from *syscall.RawSockaddrInet6) *net.TCPAddr {
	port := func(p uint16) int {
		return int(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, p)))
	}
	if from.Family == syscall.AF_INET {
		v4 := (*syscall.RawSockaddrInet4)(unsafe.Pointer(from))
		return &net.TCPAddr{IP: net.IP(slices.Clone(v4.Addr[:])), Port: port(v4.Port)}
	}
	a := &net.TCPAddr{IP: net.IP(slices.Clone(from.Addr[:])), Port: port(from.Port)}
	if from.Scope_id != 0 {
		a.Zone = strconv.Itoa(int(from.Scope_id))
		if i, err := net.InterfaceByIndex(int(from.Scope_id)); err == nil {
			a.Zone = i.Name
		}
	}
	return a
}
