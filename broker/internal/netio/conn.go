package netio

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/stack"
)

// Owner runs a protocol on a [Conn]. The Conn calls Begin first, then Received whenever bytes
// arrive, and Gone at the end. It never calls two of these three at the same time.
type Owner interface {
	Addressed
	// Begin does the handshake. It runs in a goroutine of its own, may wait, and reads from
	// Conn.Net.
	Begin() error
	// Received handles bytes that have arrived. p is valid only during the call.
	//
	// If r is nil, Received may wait, and it returns no work. Otherwise an event loop calls
	// Received, and it must not wait. If something has to wait, Received returns it as work. The
	// Conn then leaves the loop, runs work in a goroutine, and reads again after that. All
	// connections of one event loop get the same r.
	//
	// An error from Received or from work ends the connection.
	Received(p []byte, r Round) (work func() error, err error)
	// Room is called after WantRoom, when the socket has taken some of the output. It adds waiting
	// data to the output, if there is enough room now. It runs in a goroutine, and may wait.
	Room()
	// Closing is called once, with the lock held, when the connection begins to end. It may add a
	// last packet to the output. After that, nothing may be added.
	Closing(cause error)
	// Gone is called last, when the Conn does not read any more. cause is the error that ended the
	// reading. Closing may have got another one. Gone may wait.
	Gone(cause error)
}

// Addressed knows the addresses of both ends of a connection.
type Addressed interface {
	Addrs() (local, remote net.Addr)
}

// Round is shared by all connections of one event loop. In each round, the loop asks which sockets
// are ready, and reads from them. A Round lets owners collect output, and write it at the end of
// the round.
type Round interface {
	// Flush is called after the last Received of a round.
	Flush()
}

// Conn is one connection. Its owner embeds it, and calls Init before anything else.
//
// The embedded Mutex is called the lock here. It guards the output. The owner may also use it for
// its own state that decides what is added to the output, so that a delivery takes only one lock.
// No goroutine waits for a socket while it holds the lock.
type Conn struct {
	sync.Mutex

	// Meter is charged for the output, unless it is nil. Begin may set it, with the lock held.
	Meter *metering.Meter

	engine *Engine
	owner  Owner
	// socket is set if an event loop can watch the connection. link is set if none can, or if there
	// is a layer above the socket. Settle may replace a link with a socket.
	socket pollable
	link   *link

	in  *Buffer // see input; nil if there is none
	out *Output // data that waits to be written; nil if there is none; the lock guards it

	rest    atomic.Int32 // bytes that may still be read; 0: no limit, see ReadRest and linger
	stopped atomic.Bool  // Close was called: the owner must not handle more data

	sizeBits uint8 // the bit length of the size of recent packets, from Expect
	// event says what the next event of the loop means. It belongs to the goroutine that reads.
	event meaning

	// The lock guards these.
	stage   stage
	marked  bool // a goroutine has promised to call Flush, see Mark
	writing bool // a goroutine is writing, and checks out again before it stops
	wants   bool // Room must be called, see WantRoom
	// the last packet says why the connection ends, and the client may not have read it yet
	unread  bool
	goodbye bool // Layered.TryClose was called
}

// stage says how far a connection has ended. It never goes back.
type stage uint8

const (
	open     stage = iota
	closing        // nothing may be added to the output any more
	over           // and the owner gets nothing more to handle
	finished       // and the socket is closed, or lingers
)

// meaning is what an event of an event loop means for a connection.
type meaning uint8

const (
	received   meaning = iota // data has arrived for the owner
	firstBytes                // the first data has arrived: Begin can run
	leftover                  // the connection lingers: data is read and discarded
)

// link is a connection that is more, or something else, than the socket of an event loop.
type link struct {
	net.Conn
	// Settle sets the others.
	raw   syscall.RawConn // the socket; nil if there is none
	layer Layered         // the protocol between the socket and the owner's; nil if there is none
	sock  io.Writer       // for layer

	stream Stream // set by UseStream if the connection needs no goroutine while it is idle
	// queued is when the first bytes for the layer's handshake arrived, since epoch. It is 0 if no
	// event loop has waited for them.
	queued time.Duration
}

// epoch makes an instant fit into a Duration.
var epoch = time.Now()

// ErrRestRead is the cause of the end after [Conn.ReadRest]: the data that had arrived was handled.
var ErrRestRead = errors.New("the connection was heard out")

// Init sets the network connection and the owner of c. From now on Engine.Wait waits for the end of
// c.
func (c *Conn) Init(e *Engine, nc net.Conn, o Owner) {
	e.running.Add(1)
	c.engine, c.owner = e, o
	c.socket = e.claim(nc, c)
	if c.socket == nil || net.Conn(c.socket) != nc {
		c.link = &link{Conn: nc}
	}
}

// Start starts to read. If an event loop can watch the socket, and no layer may have read from it,
// the owner's Begin runs when the first bytes have arrived. Otherwise it runs at once.
//
// If the handshake of a layer is still to come, Begin also waits for its turn, see Delay.
func (c *Conn) Start() {
	// Without a layer, or with one that holds no input, the next bytes must come from the socket.
	settled := c.link == nil || isDrained(c.link.Conn)
	if c.socket != nil && (settled || isUnread(c.link.Conn)) {
		if settled {
			c.Settle(true)
		}
		c.event = firstBytes
		if c.socket.await() == nil {
			return
		}
		c.event = received
	}
	go c.begin()
}

// Delay returns how long ago the first bytes for the handshake of a layer arrived, or 0 if that is
// unknown. Begin may call it first, to learn how long it has waited for its turn.
func (c *Conn) Delay() time.Duration {
	if c.link == nil || c.link.queued == 0 {
		return 0
	}
	return time.Since(epoch) - c.link.queued
}

func (c *Conn) begin() {
	stack.Grow()
	c.runThenRead(c.owner.Begin)
}

// Net returns the connection as a net.Conn, for Begin. Settle may replace it, so call Net again
// after that.
func (c *Conn) Net() net.Conn {
	if c.link == nil {
		return c.socket
	}
	return c.link.Conn
}

// raw returns the socket, or nil if there is none or if it is not known yet.
func (c *Conn) raw() syscall.RawConn {
	if c.socket != nil {
		return c.socket.raw()
	}
	return c.link.raw
}

// layer returns the protocol between the socket and the owner's, or nil if there is none.
func (c *Conn) layer() Layered {
	if c.link == nil {
		return nil
	}
	return c.link.layer
}

// Settle must be called by Begin after the handshakes of the layers. It finds the socket below the
// layers, so that from now on the connection can be written without waiting. If there is no layer,
// and poll is true, an event loop will read the socket, on systems that have event loops.
func (c *Conn) Settle(poll bool) {
	// An event loop has the socket since Init. Only the layer above it is left to record.
	if c.socket != nil && c.link != nil && c.link.layer == nil {
		c.Lock()
		defer c.Unlock()
		c.link.raw, c.link.layer, c.link.sock = c.raw(), c.link.Conn.(Layered), c.socket.writer()
		return
	}
	sc, ok := c.Net().(syscall.Conn)
	// There is no socket, this system cannot use one without blocking, or it is settled already.
	if !ok || !Raw || c.socket != nil {
		return
	}
	raw, err := sc.SyscallConn()
	// A socket of Listen that has got no event loop can only be used as a net.Conn.
	if err != nil || needsLoop(raw) {
		return
	}
	c.Lock()
	defer c.Unlock()
	if c.stage != open || c.writing { // another goroutine uses the link to end the connection
		return
	}
	if l, ok := c.link.Conn.(Layered); ok {
		c.link.layer, c.link.sock = l, newRawWriter(raw)
	}
	c.link.raw = raw
	if !poll || c.link.layer != nil {
		return
	}
	if s := c.engine.adopt(raw, c); s != nil {
		_ = c.link.Close() // the socket stays open: s has a descriptor of its own
		c.socket, c.link = s, nil
	}
}

// HungUp reports whether the client has closed the connection. It does not wait, and returns false
// if the system cannot tell. Only Begin and the work of Received may call it.
func (c *Conn) HungUp() bool {
	raw := c.raw()
	if raw == nil {
		return false
	}
	gone := false
	err := raw.Control(func(fd uintptr) { gone = HungUp(fd) })
	return gone || err != nil
}

// Stopped reports whether Close was called. Then the owner must not handle the rest of the data
// that was read.
func (c *Conn) Stopped() bool { return c.stopped.Load() }

// Close ends the connection. Any goroutine may call it, without the lock. The owner may add a last
// packet (Owner.Closing). The output that waits is still written, but the owner handles no more
// data. If there are several causes, the first one counts. Close does not wait.
func (c *Conn) Close(cause error) {
	c.Lock()
	c.beginClosing(cause)
	c.stopped.Store(true) // after it, because the reader ends with another cause when it sees this
	c.Unlock()
	c.Flush()
	c.wake()
}

// beginClosing calls Owner.Closing, once. The lock is held.
func (c *Conn) beginClosing(cause error) {
	if c.stage == open {
		c.stage = closing
		c.owner.Closing(cause)
	}
}

// Abort ends the connection at once, and discards the output that waits. The owner may still handle
// data that has arrived.
func (c *Conn) Abort(cause error) {
	c.Lock()
	c.beginClosing(cause)
	c.discardOutput()
	writing := c.writing
	c.Unlock()
	if writing {
		c.cutOff() // this ends the write of the other goroutine, which then calls hangUp
	} else {
		c.hangUp()
	}
}

// cutOff shuts down both directions of the connection. This wakes goroutines that wait for it.
func (c *Conn) cutOff() {
	c.Lock()
	raw, link := c.raw(), c.link // Settle may change them
	if raw == nil && c.stage != finished {
		// Close may wait: TLS first sends a last record
		c.engine.running.Go(func() { _ = link.Close() })
	}
	c.Unlock()
	if raw != nil {
		_ = raw.Control(Shutdown)
	}
}

// ReadRest ends the connection after the owner has handled the data that has arrived already, but n
// bytes at most. The cause is ErrRestRead.
func (c *Conn) ReadRest(n int32) {
	c.rest.Store(n)
	c.wake()
}

// EndRequested reports whether Close or ReadRest was called.
func (c *Conn) EndRequested() bool { return c.stopped.Load() || c.rest.Load() != 0 }

// wake makes the reader check stopped and rest. A deadline in the past interrupts a read that
// waits.
func (c *Conn) wake() {
	c.Lock()
	defer c.Unlock()
	switch {
	case c.stage >= over: // the reader has ended; a timer ends lingering
	case c.socket != nil:
		_ = c.socket.SetReadDeadline(time.Unix(1, 0)) // if Begin reads
		c.socket.notify()                             // if an event loop reads
	default:
		_ = c.link.SetReadDeadline(time.Unix(1, 0))
	}
}

// end ends the connection after the reading has ended with cause: it flushes the output, and calls
// Owner.Gone. After ReadRest, the end of the data or a deadline is reported as ErrRestRead.
func (c *Conn) end(cause error) {
	if c.rest.Load() != 0 &&
		(errors.Is(cause, io.EOF) || errors.Is(cause, os.ErrDeadlineExceeded)) {
		cause = ErrRestRead
	}
	c.Lock()
	c.beginClosing(cause)
	c.stage = over
	c.Unlock()
	c.Flush()
	c.owner.Gone(cause)
}

// hangUp ends the connection after the last write. It closes the socket only if the reader has
// ended. Otherwise it shuts the socket down, and is called again when the reader has ended. The
// reason: closing waits until no goroutine uses the descriptor. The reader uses the descriptor
// while the owner handles data, and that may close another connection. Two connections that close
// each other would wait forever.
func (c *Conn) hangUp() {
	c.sayGoodbye()
	c.Lock()
	if c.writing || c.stage == finished { // the goroutine that is writing calls hangUp afterwards
		c.Unlock()
		return
	}
	raw, told := c.raw(), c.unread
	last := c.stage == over
	if last {
		c.stage = finished
	}
	c.Unlock()
	switch {
	// If the last packet says why the connection ends, only the sending side is closed at first.
	// Otherwise a client that still sends would get a reset, and might lose that packet.
	case last && told && raw != nil && c.linger():
	case last:
		c.finish()
	case told && raw != nil:
		_ = raw.Control(CloseWrite)
	default:
		c.cutOff()
	}
}

// sayGoodbye makes the layer announce the end to the client, such as close_notify in TLS. It does
// so once.
func (c *Conn) sayGoodbye() {
	c.Lock()
	layer := c.layer()
	if layer == nil || c.goodbye || c.writing {
		c.Unlock()
		return
	}
	c.goodbye, c.writing = true, true
	c.Unlock()
	// A corker sends the layer's last bytes and the FIN in one TCP segment.
	if sock, ok := c.link.sock.(corker); ok {
		sock.farewell(layer)
	} else {
		layer.TryClose(c.link.sock)
	}
	c.Lock()
	c.writing = false
	c.Unlock()
}

// finish closes the connection. It is called once, when no goroutine reads or writes any more.
func (c *Conn) finish() {
	_ = c.Net().Close()
	c.engine.running.Done()
}

// Addrs implements Addressed.
func (c *Conn) Addrs() (local, remote net.Addr) { return c.owner.Addrs() }
