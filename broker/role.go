package broker

import (
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A role is what differs between the two kinds of connections. The broker is the server of a
// client, but a Link is the client of another broker, its peer.
type role interface {
	// handle handles a whole packet. An error ends the connection.
	handle(c *conn, frame []byte, bt *batch) error
	// unframed is called if p does not begin with an acceptable packet. It returns what follows
	// that packet, p to wait for more bytes, or an error.
	unframed(c *conn, bt *batch, p []byte, err error) (rest []byte, _ error)
	// hello returns the CONNECT that this broker has sent, or nil.
	hello() *mqtt.Connect

	// The caller of the others holds the lock of the connection.

	// pumps reports whether queued messages may be sent yet.
	pumps(c *conn, bt *batch) bool
	// holds reports whether a new message must wait. Then pump is called later.
	holds(bt *batch, qos byte) bool
	// outbound adapts a new delivery. It reports whether the delivery must wait for the end of the
	// handshake, and whether it must wait for its turn.
	outbound(bt *batch, d *store.Delivery) (early, held bool)
	// resume adapts a stored delivery, and reports whether it is still needed. pulled says how far
	// the store was read.
	resume(d *store.Delivery) bool
	pulled(ordinal uint64)
	// drained is called when nothing waits in memory any more.
	drained(c *conn, bt *batch)
	// prepare adapts a PUBLISH, and reports whether it can be sent. left says that it was.
	prepare(p *mqtt.Publish, d *store.Delivery) bool
	left(bt *batch, d *store.Delivery, size int)
}

// server is the role of the broker towards a client.
type server struct{}

func (*server) unframed(_ *conn, _ *batch, _ []byte, err error) ([]byte, error) { return nil, err }

func (*server) hello() *mqtt.Connect                         { return nil }
func (*server) pumps(*conn, *batch) bool                     { return true }
func (*server) holds(*batch, byte) bool                      { return false }
func (*server) outbound(*batch, *store.Delivery) (_, _ bool) { return false, false }
func (*server) resume(*store.Delivery) bool                  { return true }
func (*server) pulled(uint64)                                {}
func (*server) drained(*conn, *batch)                        {}
func (*server) prepare(*mqtt.Publish, *store.Delivery) bool  { return true }
func (*server) left(*batch, *store.Delivery, int)            {}
