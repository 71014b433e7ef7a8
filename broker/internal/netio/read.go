package netio

import (
	"cmp"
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

// read reads until an error. If the connection has an event loop, read hands the connection over to
// the loop, and returns nil.
func (c *Conn) read() error {
	switch {
	case c.stopped.Load():
		return net.ErrClosed
	case c.socket != nil:
		return c.socket.watch()
	case c.link.raw != nil:
		return c.readSocket()
	}
	return c.readLink()
}

// ready is called by the event loop when data has arrived, when the client has closed the
// connection, or after notify. among is the number of connections that are ready in this round.
func (c *Conn) ready(among int, r Round) {
	switch {
	case c.event == firstBytes:
		c.event = received
		go c.begin()
		return
	case c.event == leftover:
		c.discardOnce()
		return
	case c.stopped.Load():
		c.leaveLoop(nil, net.ErrClosed)
		return
	}
	buffer := Buffers.Get().(*[]byte)
	n, err := c.socket.tryRead((*buffer)[:share(len(*buffer), among, c.Bulk)])
	var work func() error
	switch {
	case err == nil && n == 0:
		err = io.EOF
	case err == nil:
		work, err = c.receive((*buffer)[:n], r)
	case errors.Is(err, syscall.EAGAIN), errors.Is(err, syscall.EINTR):
		if err = nil; c.rest.Load() > 0 {
			err = ErrRestRead
		}
	}
	Buffers.Put(buffer)
	switch {
	case work != nil || err != nil:
		c.leaveLoop(work, err)
	case c.rest.Load() > 0:
		c.socket.notify() // read again, until no data is left
	}
}

// leaveLoop takes the connection out of its event loop. A goroutine then runs work or, if err is
// not nil, ends the connection.
func (c *Conn) leaveLoop(work func() error, err error) {
	c.socket.unwatch()
	if err != nil {
		go func() {
			growStack()
			c.end(err)
		}()
	} else {
		go c.runThenRead(work)
	}
}

// minShare is the smallest size, in bytes, of the buffer for one read.
const minShare = 4 << 10

// share returns how many bytes of a buffer one connection may fill when several are ready. It is
// cheaper to read many messages at once, but the other connections wait meanwhile. If bulk is true,
// the connection waits for the rest of a large packet. It may fill the whole buffer, because a part
// of a packet is of no use.
func share(buffer, ready int, bulk bool) int {
	if bulk {
		return buffer
	}
	return max(buffer/ready, minShare)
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
	return func() error { return cmp.Or(work(), ErrRestRead) }
}

// readSocket reads the socket of a connection without an event loop. It stays in one RawConn.Read
// until the connection ends, and waits there for data. Each time it reads until EAGAIN. If it
// stopped after a short read, it would not notice the end of a connection whose last data and FIN
// arrive together.
func (c *Conn) readSocket() error {
	var err error
	parkErr := c.link.raw.Read(func(fd uintptr) bool {
		err = c.readReady(fd)
		return err != nil
	})
	if err == nil && c.rest.Load() > 0 {
		// ReadRest was called, and data may have arrived before that
		_ = c.link.raw.Control(func(fd uintptr) { err = c.readReady(fd) })
	}
	if err != nil {
		return err
	}
	return parkErr
}

// readReady reads and handles all data that has arrived. It returns nil if the caller should wait
// for more.
func (c *Conn) readReady(fd uintptr) error {
	buffer := Buffers.Get().(*[]byte)
	defer Buffers.Put(buffer)
	if c.link.layer != nil {
		defer c.pokeLayer()
	}
	for {
		n, err := c.tryRead(fd, *buffer)
		if n > 0 {
			if _, err := c.receive((*buffer)[:n], nil); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, syscall.EINTR):
		case errors.Is(err, syscall.EAGAIN):
			return nil
		case err != nil:
			return err
		}
	}
}

func (c *Conn) tryRead(fd uintptr, p []byte) (int, error) {
	if layer := c.link.layer; layer != nil {
		return layer.Read(fd, p)
	}
	n, err := Read(fd, p)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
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
