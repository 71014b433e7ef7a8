package netio

import (
	"net"
	"time"
)

// An Aged connection has no socket, but knows the same as one.
type Aged interface {
	// Ages returns the results for [Conn.SinceArrival] and for [Conn.SinceRequest].
	Ages() (last, first time.Duration)
}

// SinceArrival returns how long ago the last bytes of the client have arrived at this host. They
// may have waited there before the connection was accepted or read. ok is false if the system
// cannot tell. Any goroutine may call it after Settle.
func (c *Conn) SinceArrival() (age time.Duration, ok bool) {
	age, _, ok = c.ages()
	return age, ok
}

// SinceRequest is SinceArrival for the first bytes that the broker has not answered, such as a
// CONNECT. If more bytes have followed, the age may be too high, but never too low.
func (c *Conn) SinceRequest() (age time.Duration, ok bool) {
	_, age, ok = c.ages()
	return age, ok
}

// ages returns the results of SinceArrival and of SinceRequest.
func (c *Conn) ages() (last, first time.Duration, ok bool) {
	if raw := c.raw(); raw != nil {
		// It may be closed.
		_ = raw.Control(func(fd uintptr) { last, first, ok = sinceArrival(fd) })
		return last, first, ok
	}
	nc := c.Net()
	if layer, isLayer := nc.(interface{ NetConn() net.Conn }); isLayer {
		nc = layer.NetConn()
	}
	if aged, isAged := nc.(Aged); isAged {
		last, first = aged.Ages()
		return last, first, true
	}
	return 0, 0, false
}
