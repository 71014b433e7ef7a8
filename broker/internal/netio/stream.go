package netio

import (
	"errors"
	"os"

	"github.com/uniomq/unio/internal/lib/stack"
)

// A Stream is a connection without a socket that needs no goroutine while it is idle.
type Stream interface {
	// Offer writes as much as it can without waiting.
	Offer(p []byte) int
	// Park reports whether Read would wait. If so, resume is called in a new goroutine when that
	// may have changed, also by a deadline or by Close.
	Park(resume func()) bool
}

// UseStream says that the connection is a Stream. Only Begin may call it.
func (c *Conn) UseStream(s Stream) {
	c.Lock()
	defer c.Unlock()
	if !c.writing { // otherwise another goroutine is ending the connection
		c.link.stream = s
	}
}

// readStream reads until an error, or until it has parked the stream.
func (c *Conn) readStream() error {
	buffer := Buffers.Get().(*[]byte)
	defer Buffers.Put(buffer)
	for c.rest.Load() <= 0 {
		if c.link.stream.Park(c.resume) {
			return nil
		}
		_, err := c.readInto(*buffer)
		// ReadRest interrupts the read with a deadline, which is no error: the rest is read below.
		if err != nil && (c.rest.Load() <= 0 || !errors.Is(err, os.ErrDeadlineExceeded)) {
			return err
		}
	}
	return c.readLink() // after ReadRest
}

// resume continues to read a parked Stream, in a new goroutine, and ends the connection after an
// error.
func (c *Conn) resume() {
	stack.Grow()
	if err := c.read(); err != nil {
		c.leave(err)
	}
}
