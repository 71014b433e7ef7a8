package websocket

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

const (
	// writeBufferSize is the size of the buffers in which frames are collected for one write. The
	// rest of a longer payload is written to the socket directly from the caller's buffer: above
	// 16 KiB, copying costs more than another system call.
	writeBufferSize = 16 << 10
	maxFixedHeader  = 5                   // bytes of an MQTT packet's type and remaining length
	maxHeaders      = 10 + maxFixedHeader // bytes of a frame's header and the packet's together
)

// writeBuffers are the buffers for frames. A connection holds one only during a write, or while its
// socket is full.
var writeBuffers = sync.Pool{New: func() any {
	p := make([]byte, 0, writeBufferSize)
	return &p
}}

// output is frames of which a part is not written yet.
type output struct {
	// bytes to write first: frames, of which the last may be incomplete; nil for none
	pending      []byte
	buffer       *[]byte // the pooled buffer that holds pending; nil for none
	left         int     // bytes of the frame's payload that the caller has not passed to Write yet
	layerPending bool    // the layer below holds data that only its Write can send
	closed       bool    // pending has had a close frame: nothing may follow it (RFC 6455, 5.5.1)
	// The first bytes of a packet, until they tell its size. Only then its frame can begin.
	header [maxFixedHeader]byte
	held   uint8 // bytes in header
}

// Write writes each MQTT packet as one binary frame, and waits until everything is written. p may
// begin and end anywhere in a packet. Write first writes the data that TryWrite has left, also if p
// is empty.
func (c *Conn) Write(p []byte) (int, error) {
	c.wmu.Lock()
	n, err := c.put(nil, p)
	c.wmu.Unlock()
	if err == nil {
		c.flushAnswers(nil)
	}
	return n, err
}

// TryWrite is like Write, but does not wait. It writes to sock, whose Write returns EAGAIN if the
// socket is full. TryWrite then returns EAGAIN and the number of bytes of p that it has taken. The
// caller must call Write with the rest of p.
func (c *Conn) TryWrite(sock io.Writer, p []byte) (int, error) {
	c.wmu.Lock() // another goroutine holds it only for a short time: see flushAnswersSoon
	n, err := c.put(sock, p)
	c.wmu.Unlock()
	if err == nil {
		c.flushAnswers(sock)
	}
	return n, err
}

// put writes as much of p as possible, and returns the number of bytes of p that it has taken. It
// writes to sock without waiting or, if sock is nil, to inner. It writes the pending data first.
// Control frames are written between two frames. The caller holds wmu.
func (c *Conn) put(sock io.Writer, p []byte) (n int, err error) {
	o := &c.out
	if o.layerPending && sock != nil {
		return 0, syscall.EAGAIN
	}
	for {
		if err := c.flushPending(sock); err != nil {
			return n, err
		}
		switch {
		case o.left == 0 && c.takeAnswers():
		case n == len(p):
			return n, nil
		case o.closed:
			return n, net.ErrClosed
		// the rest of the frame is long, or control frames wait for its end
		case min(o.left, len(p)-n) >= writeBufferSize, o.left > 0 && c.answersWait():
			m, err := c.send(sock, p[n:min(len(p), n+o.left)])
			n += m
			o.left -= m
			if err != nil {
				return n, err
			}
		default:
			n += o.fill(p[n:])
		}
	}
}

// fill puts the first bytes of p into pending, as many as a buffer takes, with the header of a
// frame before each packet. It returns the number of these bytes.
func (o *output) fill(p []byte) (n int) {
	o.buffer = writeBuffers.Get().(*[]byte)
	b := (*o.buffer)[:0]
	for n < len(p) && cap(b)-len(b) >= maxHeaders {
		if o.left > 0 {
			m := min(o.left, len(p)-n, cap(b)-len(b))
			b = append(b, p[n:n+m]...)
			n += m
			o.left -= m
			continue
		}
		o.header[o.held] = p[n]
		o.held++
		n++
		header := o.header[:o.held]
		// MQTT's Variable Byte Integer is Go's Uvarint, with at most four bytes
		if rest, size := binary.Uvarint(header[1:]); size > 0 || len(header) == maxFixedHeader {
			b = append(appendHeader(b, len(header)+int(rest)), header...)
			o.left, o.held = int(rest), 0
		}
	}
	o.pending = b
	return n
}

// takeAnswers moves the control frames in answers to pending. It reports whether there were any.
func (c *Conn) takeAnswers() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.answers) == 0 {
		return false
	}
	c.out.pending, c.answers = c.answers, nil
	c.out.closed = c.closing
	return true
}

// flushPending writes the pending data. The caller holds wmu.
func (c *Conn) flushPending(sock io.Writer) error {
	o := &c.out
	for len(o.pending) > 0 || o.layerPending {
		n, err := c.send(sock, o.pending)
		o.pending = o.pending[n:]
		if err != nil {
			return err
		}
	}
	o.pending = nil
	if o.buffer != nil {
		writeBuffers.Put(o.buffer)
		o.buffer = nil
	}
	return nil
}

// send writes p to sock or, if sock is nil, to inner. The caller holds wmu.
func (c *Conn) send(sock io.Writer, p []byte) (n int, err error) {
	switch {
	case sock == nil:
		n, err = c.inner.Write(p)
		c.out.layerPending = c.out.layerPending && err != nil
		return n, err
	case c.layer != nil:
		n, err = c.layer.TryWrite(sock, p)
		c.out.layerPending = err == syscall.EAGAIN //nolint:errorlint // the layers return this value unwrapped
	default:
		n, err = sock.Write(p)
	}
	if err == nil && n < len(p) {
		err = syscall.EAGAIN
	}
	return n, err
}

// flushAnswers writes the control frames that wait, unless another goroutine is writing. Each
// writer calls flushAnswers after its write, so no control frame is forgotten. If a frame's payload
// is not complete, or the socket is full, the next write sends them.
func (c *Conn) flushAnswers(sock io.Writer) {
	for c.answersWait() && c.wmu.TryLock() {
		_, err := c.put(sock, nil)
		between := c.out.left == 0
		c.wmu.Unlock()
		if err != nil || !between {
			return
		}
	}
}

// flushAnswersSoon is like flushAnswers, but finds the socket itself. If there is no socket that
// can be written without waiting, it waits for a short time.
func (c *Conn) flushAnswersSoon() {
	if sock := c.socket(); sock != nil {
		c.flushAnswers(sock)
		return
	}
	for c.answersWait() && c.wmu.TryLock() {
		_ = c.inner.SetWriteDeadline(time.Now().Add(controlTimeout))
		_, err := c.put(nil, nil)
		between := c.out.left == 0
		c.mu.Lock()
		_ = c.inner.SetWriteDeadline(c.deadline)
		c.mu.Unlock()
		c.wmu.Unlock()
		if err != nil || !between {
			return
		}
	}
}

func (c *Conn) answersWait() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.answers) > 0
}
