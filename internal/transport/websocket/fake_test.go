package websocket

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"syscall"
	"testing"
	"time"
)

// fakeSocket is a socket for TryRead and TryWrite. Each Read returns one piece of in. Write takes
// room bytes in total.
type fakeSocket struct {
	in     [][]byte
	end    error // the error of Read after the last piece; nil: EAGAIN
	out    bytes.Buffer
	room   int // how many more bytes Write takes
	writes int
	during func() // called in the middle of each Write; may be nil
}

func (s *fakeSocket) Read(p []byte) (int, error) {
	if len(s.in) == 0 {
		if s.end != nil {
			return 0, s.end
		}
		return 0, syscall.EAGAIN
	}
	n := copy(p, s.in[0])
	if s.in[0] = s.in[0][n:]; len(s.in[0]) == 0 {
		s.in = s.in[1:]
	}
	return n, nil
}

func (s *fakeSocket) Write(p []byte) (int, error) {
	s.writes++
	if s.during != nil {
		s.during()
	}
	n, _ := s.out.Write(p[:min(len(p), s.room)])
	s.room -= n
	if n < len(p) {
		return n, syscall.EAGAIN
	}
	return n, nil
}

// fakeConn is a fakeSocket whose methods may wait: Write ignores room, and Read reads until the
// end.
type fakeConn struct {
	net.Conn  // nil
	sock      *fakeSocket
	deadlines []time.Time
	closed    int
	during    func() // called in the middle of the next Write; may be nil
}

func (c *fakeConn) Read(p []byte) (int, error) {
	n, err := c.sock.Read(p)
	if err == syscall.EAGAIN {
		err = io.EOF
	}
	return n, err
}

func (c *fakeConn) Write(p []byte) (int, error) {
	c.sock.writes++
	if during := c.during; during != nil {
		c.during = nil
		during()
	}
	return c.sock.out.Write(p)
}

func (c *fakeConn) SetReadDeadline(time.Time) error { return nil }

func (c *fakeConn) SetWriteDeadline(t time.Time) error {
	c.deadlines = append(c.deadlines, t)
	return nil
}

func (c *fakeConn) Close() error {
	c.closed++
	return nil
}

// fakeLayer is a layer above a fakeSocket. It changes each byte, takes data in records, and keeps
// the data that the socket does not take.
type fakeLayer struct {
	*fakeConn
	pending []byte
	closes  int
	misused bool // TryWrite was called when Write should have been
}

const layerKey, layerRecord = 0x55, 100

func crypt(p []byte) []byte {
	q := bytes.Clone(p)
	for i := range q {
		q[i] ^= layerKey
	}
	return q
}

func (l *fakeLayer) SyscallConn() (syscall.RawConn, error) { return nil, syscall.EINVAL }

func (l *fakeLayer) TryRead(sock io.Reader, p []byte) (int, error) {
	n, err := sock.Read(p)
	copy(p, crypt(p[:n]))
	return n, err
}

func (l *fakeLayer) TryWrite(sock io.Writer, p []byte) (n int, err error) {
	l.misused = l.misused || len(l.pending) > 0
	for {
		m, err := sock.Write(l.pending)
		if l.pending = l.pending[m:]; err != nil {
			return n, err
		}
		if n == len(p) {
			return n, nil
		}
		record := p[n:min(len(p), n+layerRecord)]
		l.pending = crypt(record)
		n += len(record)
	}
}

func (l *fakeLayer) Write(p []byte) (int, error) {
	_, _ = l.fakeConn.Write(l.pending)
	l.pending = nil
	return l.fakeConn.Write(crypt(p))
}

func (l *fakeLayer) TryClose(io.Writer) { l.closes++ }

var _ layered = (*fakeLayer)(nil)

// message is a frame that a client has received.
type message struct {
	op      byte
	payload string
}

// parseServer splits what a server has sent into frames. It is as simple as possible.
func parseServer(t *testing.T, stream []byte) (all []message) {
	t.Helper()
	for len(stream) > 0 {
		if len(stream) < 2 {
			t.Fatalf("the stream ends within a header: %x", stream)
		}
		op, size, at := stream[0], uint64(stream[1]), uint64(2)
		switch {
		case op&0xF0 != fin:
			t.Fatalf("first byte %#x: not a whole message, or reserved bits", op)
		case size&maskBit != 0:
			t.Fatal("a server must not mask")
		case size == 126:
			size, at = uint64(binary.BigEndian.Uint16(stream[2:])), 4
		case size == 127:
			size, at = binary.BigEndian.Uint64(stream[2:]), 10
		}
		if uint64(len(stream)) < at+size {
			t.Fatalf("a frame of %d bytes is cut off: %d are there", size, uint64(len(stream))-at)
		}
		all = append(all, message{op & 0x0F, string(stream[at : at+size])})
		stream = stream[at+size:]
	}
	return all
}
