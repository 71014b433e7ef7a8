package netio

import (
	"errors"
	"os"
	"time"
)

// A Conn has no permanent goroutine for writing, and no channel. A goroutine that has data for a
// client adds it to the output with the lock held. When it has added everything, it calls Flush
// once. Flush writes without blocking. If the socket is full, Flush starts a goroutine (drain) that
// waits for the socket, with a deadline.
//
// If a connection is not a socket, its Write may block, so only drain writes it. An idle connection
// holds no output.

// Output returns the output, to which the caller may add data. The lock is held.
func (c *Conn) Output() *Output {
	if c.out == nil {
		c.out = NewOutput()
		c.out.meter = c.Meter
	}
	return c.out
}

// Buffered returns how many bytes wait to be written. The lock is held.
func (c *Conn) Buffered() int {
	if c.out == nil {
		return 0
	}
	return c.out.Size()
}

// Load returns the bytes that count against the limit of the output: Buffered without the packets
// that Output.Extra has marked as waiting beyond that limit. The lock is held.
func (c *Conn) Load() int {
	if c.out == nil {
		return 0
	}
	return max(c.out.size-c.out.extra.bytes, 0)
}

// Extras returns how many extra packets wait. The lock is held.
func (c *Conn) Extras() int {
	if c.out == nil {
		return 0
	}
	return c.out.extra.packets
}

// ExtraBytes returns the size of the extra packets that wait. The lock is held.
func (c *Conn) ExtraBytes() int { return c.Buffered() - c.Load() }

// Writing reports whether a goroutine is writing. It takes the lock.
func (c *Conn) Writing() bool {
	c.Lock()
	defer c.Unlock()
	return c.writing
}

// Mark is called after data was added to the output. If it returns true, the caller must call Flush
// soon. It returns false if another goroutine has got true before, and has not called Flush yet.
// The lock is held.
func (c *Conn) Mark() bool {
	was := c.marked
	c.marked = true
	return !was
}

// WantRoom makes the Conn call Owner.Room after each write, until Roomy is called. The lock is
// held, and a Flush must follow.
func (c *Conn) WantRoom() { c.wants = true }

// Roomy ends the calls of Owner.Room that WantRoom has started. The lock is held.
func (c *Conn) Roomy() { c.wants = false }

// LetRead says that the last packet tells the client why the connection ends. The socket then stays
// open for a while, so that the client can read the packet, see linger. The lock is held.
func (c *Conn) LetRead() { c.unread = true }

// next prepares the next write. It returns nil if nothing waits. p is the data for a layer, or for
// a connection that is not a socket. For a plain socket p is nil, because Output.Write writes the
// data. The lock is held.
func (c *Conn) next() (out *Output, p []byte) {
	out = c.out
	switch {
	case out == nil:
	case !out.Ready():
		c.out, out = nil, nil
	case c.link == nil || c.link.raw != nil && c.link.layer == nil:
		out.Prepare()
	default:
		p = out.Next()
	}
	return out, p
}

// writesWithoutWaiting reports whether attempt can write to the connection. It must agree with the
// case in which attempt leaves everything to drain.
func (c *Conn) writesWithoutWaiting() bool {
	c.Lock()
	defer c.Unlock()
	return c.link == nil || c.link.stream != nil || c.link.raw != nil
}

// attempt writes what next has returned, without waiting. It returns how many bytes were taken, and
// whether data is left that has to wait for the socket.
func (c *Conn) attempt(out *Output, p []byte) (n int, more bool) {
	switch l := c.link; {
	case l == nil:
	case l.stream != nil:
		n := l.stream.Offer(p)
		return n, n < len(p)
	// Without a socket any write may block, so all is left to drain.
	case l.raw == nil:
		return 0, true
	case l.layer != nil:
		p = p[:min(len(p), maxWrite)]
		n, err := l.layer.TryWrite(l.sock, p)
		return n, err != nil || n < len(p) // drain tries again, and gets the error
	}
	return out.Write(c.raw())
}

// After so many writes, or so many bytes, Flush leaves the rest to drain.
const flushRounds, flushBytes = 16, 2 << 20

// Flush writes the output without waiting. If the socket is full, drain writes the rest. If the
// connection is closing and everything is written, Flush calls hangUp.
func (c *Conn) Flush() {
	c.Lock()
	c.marked = false
	if c.writing || c.stage == finished { // the goroutine that is writing writes this, too
		c.Unlock()
		return
	}
	out, p := c.next()
	for round, total := 1, 0; out != nil; round++ {
		c.writing = true
		c.Unlock()
		n, more := c.attempt(out, p)
		c.Lock()
		if c.out != out { // Abort was called meanwhile
			break
		}
		out.Advance(n)
		// other goroutines keep adding data: this may be an event loop, which must not stay here
		total += n
		busy := (round >= flushRounds || total >= flushBytes) && out.Size() > 0
		if more || busy {
			if c.layer() != nil {
				out.Poke() // the layer may hold data that is not written yet
			}
			c.startDrain()
			return
		}
		out, p = c.next()
	}
	c.writing = false
	// Owner.Room may wait, so drain calls it in a goroutine.
	if c.wants && c.stage == open {
		c.startDrain()
		return
	}
	closes := c.stage != open
	c.Unlock()
	if closes {
		c.hangUp()
	}
}

// startDrain charges the connection's account for the memory of a full socket, and starts drain in
// a goroutine. If the account is far beyond its limit, drain aborts the connection. The lock is
// held, and startDrain releases it.
func (c *Conn) startDrain() {
	err := c.chargeDrain()
	c.writing = true
	c.engine.running.Add(1)
	c.Unlock()
	go c.drain(err)
}

// drain writes the output, and waits for the socket. It aborts the connection if the client takes
// too little within the write timeout, see Engine.SetWriteTimeout. If refusal is not nil, it aborts
// the connection as soon as the client does not take the output.
func (c *Conn) drain(refusal error) {
	defer c.engine.running.Done()
	// Engine.Waiting counts this output until drained or broken.
	c.engine.enter(c)
	if refusal != nil {
		if c.writesWithoutWaiting() {
			c.broken(refusal)
			return
		}
		// Nothing was offered to the client yet, not even a CONNACK.
		defer time.AfterFunc(lastTry, func() { c.Abort(refusal) }).Stop()
	}
	for {
		c.Lock()
		if c.out != nil && !c.out.Ready() {
			c.out = nil
		}
		out, wants := c.out, c.wants && c.stage == open
		switch {
		case out != nil:
			n, err := c.writeSome(out)
			if err != nil {
				c.broken(err)
				return
			}
			c.Lock()
			if c.out == out { // otherwise Abort was called
				out.Advance(n)
			}
			wants = c.wants && c.stage == open
		case !wants:
			c.drained()
			return
		}
		c.Unlock()
		if wants {
			c.owner.Room()
		}
	}
}

// writeSome writes at least a part of out, and waits if necessary. It releases the lock.
func (c *Conn) writeSome(out *Output) (int, error) {
	// A plain socket with much output first gets one large write that does not wait.
	if c.link == nil && out.Size() > drainChunk {
		out.Prepare()
		c.Unlock()
		if n, _ := out.Write(c.raw()); n > 0 {
			return n, nil
		}
		c.Lock()
	}
	p := out.Next()
	c.Unlock()
	return c.writeOut(p)
}

// drained is called at the end of drain, when nothing is left to write. The lock is held, and
// drained releases it.
func (c *Conn) drained() {
	c.engine.exit(c) // before writing changes: the next drain may start at once
	c.writing = false
	closes := c.stage != open
	if !closes {
		// a deadline that has passed would make later writes fail, also those that do not wait
		_ = c.Net().SetWriteDeadline(time.Time{})
	}
	c.Unlock()
	if closes {
		c.hangUp()
	}
}

// drainChunk is how many bytes drain writes at once, at most. The client must take them within the
// write timeout.
const drainChunk = 64 << 10

// lastTry is the time for one more write before a connection is aborted.
const lastTry = 100 * time.Millisecond

// ErrWriteTimeout is the cause of the end if the client has not taken enough data within the write
// timeout.
var ErrWriteTimeout = errors.New("write timeout: it has not read any data for too long")

// writeOut writes the first bytes of p, drainChunk at most, and waits until they are written. It is
// also called with an empty p: then a layer writes the data that it still holds.
func (c *Conn) writeOut(p []byte) (int, error) {
	p = p[:min(len(p), drainChunk)]
	nc := c.Net()
	deadline := time.Now().Add(time.Duration(c.engine.writeTimeout.Load()))
	_ = nc.SetWriteDeadline(deadline) // Write fails, too
	n, err := nc.Write(p)
	if c.socket != nil && errors.Is(err, os.ErrDeadlineExceeded) {
		// Linux wakes a writer when a third of the send buffer is free, which can be megabytes.
		_ = nc.SetWriteDeadline(time.Now().Add(lastTry))
		more, again := nc.Write(p[n:])
		n, err = n+more, again
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = ErrWriteTimeout
	}
	return n, err
}

// broken is called at the end of drain, after a write has failed. The client may have got a part of
// the output. So broken discards the output before it lets other goroutines write.
func (c *Conn) broken(err error) {
	c.engine.exit(c)
	c.Lock()
	c.beginClosing(err)
	c.discardOutput()
	c.writing = false
	c.Unlock()
	c.hangUp()
}
