package netio

import "time"

// An Aged connection has no socket, but knows the same as one: see [Conn.SinceArrival].
type Aged interface{ SinceArrival() time.Duration }

// SinceArrival returns how long ago the last bytes of the client have arrived at this host. They
// may have waited there before the connection was accepted or read. It returns 0 if the system
// cannot tell. Only Begin may call it, after Settle.
func (c *Conn) SinceArrival() (age time.Duration) {
	if raw := c.raw(); raw != nil {
		_ = raw.Control(func(fd uintptr) { age = sinceArrival(fd) }) // The socket may be closed.
	} else if aged, ok := c.Net().(Aged); ok {
		age = aged.SinceArrival()
	}
	return age
}
