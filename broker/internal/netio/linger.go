package netio

import (
	"errors"
	"syscall"
	"time"
)

// If the last packet tells the client why the connection ends, the connection lingers: the broker
// closes only the sending side of the socket. It still reads, and discards the data, until the
// client closes the connection, too. If the broker closed the socket at once, a client that is
// still sending would get a reset, and might lose the last packet before it has read it.
//
// Lingering also ends after lingerTime, or after lingerBytes were read. If Engine.MaxLingering
// connections linger already, the socket is closed at once.
const (
	lingerTime  = time.Second
	lingerBytes = 4 << 20
)

// maxLingering is the default of Engine.MaxLingering.
const maxLingering = 1000

// linger starts lingering. It reports false if too many connections linger already. It does not
// wait: an event loop or a goroutine reads the rest.
func (c *Conn) linger() bool {
	if !c.engine.addLingering(c) {
		return false
	}
	_ = c.raw().Control(CloseWrite)
	if c.socket == nil {
		go c.discard()
		return true
	}
	// From now on the event loop calls discardOnce for each event, which counts rest down.
	c.rest.Store(lingerBytes)
	c.event = leftover
	if c.socket.watch() != nil {
		c.lingered()
	}
	return true
}

// lingered ends lingering, and closes the connection.
func (c *Conn) lingered() {
	c.engine.removeLingering(c)
	c.finish()
}

// discardOnce reads once, and discards the data. An event loop calls it.
func (c *Conn) discardOnce() {
	buffer := Buffers.Get().(*[]byte)
	n, err := c.socket.tryRead(*buffer)
	Buffers.Put(buffer)
	switch {
	case errors.Is(err, syscall.EAGAIN), errors.Is(err, syscall.EINTR):
	case err != nil, n == 0, c.rest.Add(-int32(n)) <= 0:
		c.socket.unwatch()
		c.lingered()
	}
}

// discard reads and discards data until the client has closed the connection, or until lingerBytes
// were read.
func (c *Conn) discard() {
	defer c.lingered()
	_ = c.link.SetReadDeadline(time.Time{}) // a timer ends lingering, see Engine.addLingering
	buffer := Buffers.Get().(*[]byte)
	defer Buffers.Put(buffer)
	left := lingerBytes
	_ = c.link.raw.Read(func(fd uintptr) bool {
		for left > 0 {
			n, err := Read(fd, *buffer)
			switch {
			case errors.Is(err, syscall.EINTR):
			case errors.Is(err, syscall.EAGAIN):
				return false
			case err != nil || n == 0:
				return true
			}
			left -= max(n, 0)
		}
		return true
	})
}
