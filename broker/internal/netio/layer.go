package netio

import (
	"errors"
	"io"
	"syscall"
)

// Layered is a protocol between a socket and MQTT, such as TLS, that can read and write without
// waiting. TryRead and TryWrite return syscall.EAGAIN instead, and the layer may then still hold
// bytes. TryClose announces the end to the client. broker.LayeredConn has the full contract.
type Layered interface {
	TryRead(sock io.Reader, p []byte) (int, error)
	TryWrite(sock io.Writer, p []byte) (int, error)
	TryClose(sock io.Writer)
}

// A corker is a writer for a layer that can save a TCP segment at the end of the connection.
type corker interface {
	// farewell calls TryClose of the layer, and ends the sending side of the socket. The layer's
	// last bytes and the FIN leave together.
	farewell(layer Layered)
}

// isDrained reports whether a layer says that it holds no input.
func isDrained(layer any) bool {
	d, ok := layer.(interface{ Drained() bool })
	return ok && d.Drained()
}

// isUnread reports whether a layer says that its handshake has not begun, and that the first bytes
// for it must come from the socket.
func isUnread(layer any) bool {
	u, ok := layer.(interface{ Unread() bool })
	return ok && u.Unread()
}

// socketReader reads a descriptor, which must stay open meanwhile.
type socketReader struct{ fd uintptr }

func (s *socketReader) Read(p []byte) (int, error) { return readSome(s.fd, p) }

// turnReader reads the socket of an event loop for one turn. After a short read, or when the budget
// is spent, it returns syscall.EAGAIN without a system call: epoll reports what is left.
type turnReader struct {
	socket pollable
	budget int  // bytes
	empty  bool // the socket had no more
}

func (t *turnReader) Read(p []byte) (int, error) {
	if t.empty || t.budget <= 0 {
		return 0, syscall.EAGAIN
	}
	n, err := t.socket.tryRead(p)
	t.budget, t.empty = t.budget-n, n < len(p)
	return n, err
}

// rawWriter writes to a socket without waiting.
type rawWriter struct {
	raw   syscall.RawConn
	write func(fd uintptr) bool // made once, so that a write does not allocate
	p     []byte
	n     int
	err   error
}

func newRawWriter(raw syscall.RawConn) *rawWriter {
	w := &rawWriter{raw: raw}
	w.write = func(fd uintptr) bool {
		w.n, w.err = writeAll(fd, w.p)
		return true
	}
	return w
}

func (w *rawWriter) Write(p []byte) (int, error) {
	w.p = p
	err := w.raw.Write(w.write)
	w.p = nil
	if err != nil {
		return 0, err
	}
	return w.n, w.err
}

// readSome is Read with the results of an io.Reader.
func readSome(fd uintptr, p []byte) (int, error) {
	for {
		switch n, err := Read(fd, p); {
		case err == nil && n == 0 && len(p) > 0:
			return 0, io.EOF
		case err == nil:
			return n, nil
		case !errors.Is(err, syscall.EINTR):
			return 0, err
		}
	}
}

// writeAll writes until the socket takes no more.
func writeAll(fd uintptr, p []byte) (n int, err error) {
	for n < len(p) {
		if m, err := Write(fd, p[n:]); err == nil {
			n += m
		} else if !errors.Is(err, syscall.EINTR) {
			return n, err
		}
	}
	return n, nil
}
