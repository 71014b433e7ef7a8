package netio

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// runThenRead runs work, which may wait, and then reads again. If the connection has an event loop,
// the loop reads from then on, and runThenRead returns. Otherwise this goroutine reads until the
// end.
func (c *Conn) runThenRead(work func() error) {
	err := work()
	if err == nil {
		err = c.read()
	}
	if err != nil {
		c.leave(err)
	}
}

// leave ends the connection after the reading has ended with cause. It may wait, so an event loop
// must not call it.
func (c *Conn) leave(cause error) {
	if c.socket != nil {
		c.socket.unwatch()
	}
	c.end(cause)
}

// read reads until an error. It returns nil if the reading goes on elsewhere: in the connection's
// event loop, or, for an idle Stream, in a new goroutine when data arrives.
func (c *Conn) read() error {
	switch {
	case c.stopped.Load():
		return net.ErrClosed
	case c.socket != nil:
		return c.socket.watch()
	case c.link.raw != nil:
		return c.readSocket()
	case c.link.stream != nil:
		return c.readStream()
	}
	return c.readLink()
}

// turn is what an event loop passes to its connections.
type turn struct {
	round  Round
	among  int    // the number of connections that are ready
	buffer []byte // of ReadSize bytes
	turnReader
}

// ready is called by the event loop when data has arrived, when the client has closed the
// connection, or after notify. It reports whether the socket may have more.
func (c *Conn) ready(t *turn) (more bool) {
	switch {
	// The first bytes of a new connection have arrived, so a worker runs the owner's Begin. A
	// handshake such as that of TLS takes much CPU time, so it is paced: it waits for its turn.
	case c.event == firstBytes:
		c.event = received
		paced := c.link != nil && c.link.layer == nil // the layer's handshake comes first
		if paced {
			c.link.queued = time.Since(epoch)
		}
		c.socket.start(job{conn: c, paced: paced})
		return false
	// The connection has ended, and lingers so that the client can read the last packet.
	case c.event == leftover:
		c.discardOnce()
		return true
	case c.stopped.Load():
		c.leaveLoop(nil, net.ErrClosed)
		return false
	}
	// After ReadRest, the connection handles what has arrived already, up to rest bytes, and ends.
	size, resting := share(t.among, c.expected()), c.rest.Load() > 0
	if resting {
		size = min(size, ReadSize)
	}
	budget := max(size, min(c.Held(), maxRead))
	t.turnReader = turnReader{socket: c.socket, budget: budget}
	work, err := c.readOnce(t, size)
	if c.link != nil { // epoll does not know what a layer holds
		for work == nil && err == nil {
			work, err = c.readOnce(t, size)
		}
		c.pokeLayer()
	}
	t.socket = nil
	if err != nil && errors.Is(err, syscall.EAGAIN) {
		err = nil
		// An unchanged budget means that the socket had nothing, so the rest is handled.
		if resting && t.budget == budget {
			err = ErrRestRead
		}
	}
	switch {
	case work != nil || err != nil:
		c.leaveLoop(work, err)
	case resting:
		c.socket.notify() // read again, until no data is left
	}
	return !t.empty
}

// readOnce reads up to size bytes, or the rest of a large packet, and passes them to the owner.
func (c *Conn) readOnce(t *turn, size int) (work func() error, err error) {
	var large *Buffer
	p := c.space()
	switch {
	case p != nil:
	case size <= ReadSize:
		p = t.buffer[:size]
	default:
		large = newBuffer(size)
		p = large.p[:size]
	}
	var n int
	if c.link == nil {
		n, err = t.Read(p)
	} else {
		n, err = c.link.layer.TryRead(&t.turnReader, p)
	}
	if n > 0 { // the next read has the error again
		work, err = c.receive(p[:n], t.round)
	}
	if large != nil {
		// With the race detector, Release overwrites this many bytes to reveal a later use.
		large.p = p[:n]
		large.Release()
	}
	return work, err
}

// leaveLoop takes the connection out of its event loop. A goroutine then runs work or, if err is
// not nil, ends the connection.
func (c *Conn) leaveLoop(work func() error, err error) {
	c.socket.unwatch()
	c.socket.start(job{conn: c, work: work, cause: err})
}

// A job is something that an event loop leaves to a goroutine, because it may wait. Without work
// and without a cause, it is the owner's Begin.
type job struct {
	conn  *Conn
	work  func() error // from Owner.Received
	cause error        // the connection must end
	paced bool         // it takes much CPU time, so it waits for its turn
}

// Run implements stack.Job.
func (j job) Run() {
	c := j.conn
	switch {
	case j.cause != nil:
		c.end(j.cause)
	case j.work != nil:
		c.runThenRead(j.work)
	default:
		c.runThenRead(c.owner.Begin)
	}
}

// Limits of one read.
const (
	minShare      = 4 << 10
	maxRead       = 256 << 10
	maxDirectRead = 1 << 20 // into the input, see Conn.space
	sharePackets  = 16
)

// share returns how many bytes one connection may read when several are ready. It is cheaper to
// read many packets at once, but the other connections wait meanwhile. The work goes by packets, so
// a connection whose packets are expected to be larger gets more.
func share(ready, expected int) int {
	if expected >= maxRead {
		return minShare // only the beginning, because it is copied
	}
	return max(ReadSize/ready, minShare, min(sharePackets*expected, maxRead))
}

// receive passes data to the owner. After ReadRest it also counts the bytes. When the limit is
// reached, it returns ErrRestRead, or work that returns this error at its end.
func (c *Conn) receive(p []byte, r Round) (work func() error, err error) {
	work, err = c.owner.Received(p, r)
	if err != nil || c.rest.Load() <= 0 || c.rest.Add(-int32(len(p))) > 0 {
		return work, err
	}
	if work == nil {
		return nil, ErrRestRead
	}
	return thenEnd(work), nil
}

// thenEnd returns work that ends the reading after work. It is a function of its own because
// receive must not allocate.
func thenEnd(work func() error) func() error {
	return func() error {
		if err := work(); err != nil {
			return err
		}
		return ErrRestRead
	}
}

// readSocket reads the socket of a connection without an event loop. It stays in one RawConn.Read
// until the connection ends, and waits there for data. Each time it reads until EAGAIN. If it
// stopped after a short read, it would not notice the end of a connection whose last data and FIN
// arrive together.
func (c *Conn) readSocket() error {
	var err error
	sock := new(socketReader)
	parkErr := c.link.raw.Read(func(fd uintptr) bool {
		err = c.readReady(sock, fd)
		return err != nil
	})
	if err == nil && c.rest.Load() > 0 {
		// ReadRest was called, and data may have arrived before that
		_ = c.link.raw.Control(func(fd uintptr) { err = c.readReady(sock, fd) })
	}
	if err != nil {
		return err
	}
	return parkErr
}

// readReady reads and handles all data that has arrived. It returns nil if the caller should wait
// for more.
func (c *Conn) readReady(sock *socketReader, fd uintptr) error {
	sock.fd = fd
	buffer := Buffers.Get().(*[]byte)
	defer Buffers.Put(buffer)
	if c.link.layer != nil {
		defer c.pokeLayer()
	}
	for {
		n, err := c.tryRead(sock, *buffer)
		if n > 0 {
			if _, err := c.receive((*buffer)[:n], nil); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, syscall.EAGAIN):
			return nil
		case err != nil:
			return err
		}
	}
}

func (c *Conn) tryRead(sock io.Reader, p []byte) (int, error) {
	if layer := c.link.layer; layer != nil {
		return layer.TryRead(sock, p)
	}
	return sock.Read(p)
}

// pokeLayer lets the layer write its own data, such as an answer to a ping.
func (c *Conn) pokeLayer() {
	c.Lock()
	c.Output().Poke() // the layer is called even if the output is empty
	c.Unlock()
	c.Flush()
}

// waitingRead is the size, in bytes, of the buffer that readLink keeps while it waits for data.
const waitingRead = 256

// restGrace is how long readLink waits for data after ReadRest. The system cannot tell whether such
// a connection has any.
const restGrace = 10 * time.Millisecond

// readLink reads a connection that is not a socket, so that each read may wait. It waits with a
// small buffer, to save memory. When data fills that buffer, it continues with a large one.
func (c *Conn) readLink() error {
	small := make([]byte, waitingRead)
	last := false
	for {
		full, err := c.readInto(small)
		for full && err == nil {
			buffer := Buffers.Get().(*[]byte)
			full, err = c.readInto(*buffer)
			Buffers.Put(buffer)
		}
		if errors.Is(err, os.ErrDeadlineExceeded) && c.rest.Load() > 0 && !last { // from ReadRest
			last = true
			err = c.link.SetReadDeadline(time.Now().Add(restGrace))
		}
		if err != nil {
			return err
		}
	}
}

// readInto reads once, handles the data, and reports whether it filled p.
func (c *Conn) readInto(p []byte) (full bool, err error) {
	n, err := c.link.Read(p)
	if n > 0 {
		if _, err := c.receive(p[:n], nil); err != nil {
			return false, err
		}
	}
	return n == len(p), err
}
