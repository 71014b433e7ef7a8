package client

import (
	"fmt"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// send appends a packet to the outgoing buffer. The caller holds mu.
func (c *Client) send(p mqtt.Packet) {
	c.opts.Trace(Sent, p)
	c.out = p.Append(c.out, c.version)
	c.signal(c.wake)
}

// answer sends an acknowledgement, unless DISCONNECT was sent already.
func (c *Client) answer(a *mqtt.Ack) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil && !c.leaving {
		c.send(a)
	}
}

// signal puts a value into a channel of capacity 1, unless there is one already.
func (*Client) signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// writeLoop writes to the connection. Whenever the outgoing buffer holds packets, it writes them
// all at once. It also sends PINGREQ.
func (c *Client) writeLoop() {
	idle := time.NewTimer(c.keepAlive)
	defer idle.Stop()
	if c.keepAlive == 0 {
		idle.Stop()
	}
	var spare []byte
	for {
		c.mu.Lock()
		p, leaving := c.out, c.leaving
		c.out = spare[:0]
		c.mu.Unlock()
		spare = p
		if len(p) > 0 {
			if err := c.flush(p); err != nil {
				c.fail(fmt.Errorf("%w: %w", ErrLost, err))
				return
			}
			c.signal(c.room)
			if c.keepAlive > 0 {
				idle.Reset(c.keepAlive)
			}
			if cap(spare) > MaxBuffered {
				// a single large message must not keep a large buffer in memory
				spare = nil
			}
			continue
		}
		if leaving {
			c.finishWriting()
			return
		}
		select {
		case <-c.wake:
		case <-idle.C:
			if !c.ping() {
				c.fail(ErrKeepAlive)
				return
			}
			idle.Reset(c.keepAlive)
		case <-c.done:
			return
		}
	}
}

// flush writes p within the timeout.
func (c *Client) flush(p []byte) error {
	if err := c.conn.SetWriteDeadline(time.Now().Add(c.opts.Timeout)); err != nil {
		return err
	}
	_, err := c.conn.Write(p)
	return err
}

// ping sends a PINGREQ after a keep alive interval in which the client sent no packet
// [MQTT-3.1.2-20]. It returns false if the last PINGREQ was not answered and the client received
// nothing else for a whole interval.
func (c *Client) ping() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pinged && !c.heard {
		return false
	}
	c.pinged, c.heard = true, false
	c.send(&mqtt.Pingreq{})
	return true
}

// finishWriting closes the writing half of the connection after DISCONNECT was written. The server
// then has closeTimeout to close the connection, which ends readLoop.
func (c *Client) finishWriting() {
	if half, ok := c.conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // if it fails, readLoop gets an error, too
	}
	if err := c.conn.SetReadDeadline(time.Now().Add(closeTimeout)); err != nil {
		c.fail(ErrClosed)
	}
}
