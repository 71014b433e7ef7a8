package netio

import (
	"net"
	"time"
)

// An Aged connection has no socket, but knows the same as one: see [Conn.SinceArrival].
type Aged interface{ SinceArrival() time.Duration }

// SinceArrival returns how long ago the last bytes of the client have arrived at this host. They
// may have waited there before the connection was accepted or read. ok is false if the system
// cannot tell. Any goroutine may call it after Settle.
func (c *Conn) SinceArrival() (age time.Duration, ok bool) {
	if raw := c.raw(); raw != nil {
		_ = raw.Control(func(fd uintptr) { age, ok = sinceArrival(fd) }) // It may be closed.
		return age, ok
	}
	nc := c.Net()
	if layer, isLayer := nc.(interface{ NetConn() net.Conn }); isLayer {
		nc = layer.NetConn()
	}
	if aged, isAged := nc.(Aged); isAged {
		return aged.SinceArrival(), true
	}
	return 0, false
}
