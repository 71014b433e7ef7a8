package netio

import (
	"syscall"
	"unsafe"
)

// Raw reports whether Read and Write work on this system: they use a socket without blocking.
const Raw = true

// Read makes one attempt to read.
//
// Read and Write call recvfrom and sendto, which are faster than read and write: they skip the
// kernel's code for files. If the descriptor is not a socket, they call read and write.
func Read(fd uintptr, p []byte) (int, error) {
	if !raced { // the race detector learns from package syscall that goroutines talk by sockets
		if n, errno := transfer(sysRECVFROM, fd, p); errno != syscall.ENOTSOCK {
			return result(n, errno)
		}
	}
	return syscall.Read(int(fd), p)
}

// Write makes one attempt to write.
func Write(fd uintptr, p []byte) (int, error) {
	if !raced {
		if n, errno := transfer(sysSENDTO, fd, p); errno != syscall.ENOTSOCK {
			return result(n, errno)
		}
	}
	return syscall.Write(int(fd), p)
}

// transfer calls recvfrom or sendto, without flags and without an address.
func transfer(call, fd uintptr, p []byte) (n uintptr, errno syscall.Errno) {
	n, _, errno = syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))),
		uintptr(len(p)), 0, 0, 0)
	return n, errno
}

// result converts what a system call has returned.
func result(n uintptr, errno syscall.Errno) (int, error) {
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// sysAccept accepts a connection from the listening socket l. It does not block. It stores the
// client's address in from.
func sysAccept(l uintptr, from *syscall.RawSockaddrInet6) (fd int, err error) {
	size := uint32(unsafe.Sizeof(*from))
	n, _, errno := syscall.RawSyscall6(sysACCEPT4, l, uintptr(unsafe.Pointer(from)),
		uintptr(unsafe.Pointer(&size)),
		syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0, 0)
	return result(n, errno)
}

// sysLocal stores the local address of a socket in at.
func sysLocal(fd int, at *syscall.RawSockaddrInet6) error {
	size := uint32(unsafe.Sizeof(*at))
	if _, _, errno := syscall.RawSyscall(sysGETSOCKNAME, uintptr(fd), uintptr(unsafe.Pointer(at)),
		uintptr(unsafe.Pointer(&size))); errno != 0 {
		return errno
	}
	return nil
}

// sysNoDelay sets TCP_NODELAY.
func sysNoDelay(fd int, noDelay bool) {
	var on int32
	if noDelay {
		on = 1
	}
	_, _, _ = syscall.RawSyscall6(sysSETSOCKOPT, uintptr(fd), syscall.IPPROTO_TCP,
		syscall.TCP_NODELAY, uintptr(unsafe.Pointer(&on)), 4, 0)
}

// HungUp reports whether the other side has closed the connection, or its sending side. It does so
// even if data is left to read.
func HungUp(fd uintptr) bool {
	const rdhup, errored, hup = 0x2000, 0x8, 0x10 // of poll(2)
	p := struct {
		fd              int32
		events, revents int16
	}{fd: int32(fd), events: rdhup}
	var now syscall.Timespec
	_, _, errno := syscall.RawSyscall6(syscall.SYS_PPOLL, uintptr(unsafe.Pointer(&p)), 1,
		uintptr(unsafe.Pointer(&now)), 0, 0, 0)
	return errno == 0 && p.revents&(rdhup|errored|hup) != 0
}

// sysDup returns a second descriptor of the same socket.
func sysDup(fd uintptr) (int, error) {
	n, _, errno := syscall.RawSyscall(syscall.SYS_FCNTL, fd, syscall.F_DUPFD_CLOEXEC, 0)
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}

// sysClose closes a descriptor. It does not block, because SO_LINGER is not set.
func sysClose(fd int) error {
	if _, _, errno := syscall.RawSyscall(syscall.SYS_CLOSE, uintptr(fd), 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// sysEventFD returns a new eventfd descriptor. sysRing makes it readable.
func sysEventFD() (int, error) {
	n, _, errno := syscall.RawSyscall(syscall.SYS_EVENTFD2, 0, syscall.O_CLOEXEC|syscall.O_NONBLOCK,
		0)
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}

// sysRing writes to a descriptor from sysEventFD, so that epoll reports it.
func sysRing(fd int) {
	one := uint64(1)
	_, _, _ = syscall.RawSyscall(syscall.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&one)),
		unsafe.Sizeof(one))
}

// sysEpollCtl adds a descriptor to epoll, removes it, or changes its events.
func sysEpollCtl(epfd, op, fd int, e *syscall.EpollEvent) error {
	if _, _, errno := syscall.RawSyscall6(syscall.SYS_EPOLL_CTL, uintptr(epfd), uintptr(op),
		uintptr(fd), uintptr(unsafe.Pointer(e)), 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// Shutdown ends both directions of a socket, and wakes goroutines that wait for it. Data that was
// written is still delivered.
func Shutdown(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) }

// CloseWrite ends the sending side of a socket. Data that was written is still delivered.
func CloseWrite(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_WR) }
