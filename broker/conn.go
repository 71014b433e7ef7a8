package broker

import (
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/backlog"
	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/packetsize"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/broker/internal/wheel"
	"github.com/uniomq/unio/mqtt"
)

// conn is the connection of one client. It embeds a netio.Conn, which reads and writes the socket,
// and which calls these methods of conn:
//   - Begin (connect.go) for the handshake, until CONNACK;
//   - Received (this file) for the bytes that have arrived after that;
//   - Room (deliver.go) when there is room in the output again;
//   - Closing and Gone (end.go) at the end.
//
// One goroutine at a time reads the connection. Only that goroutine uses the input and the
// Inbound half of sess.
type conn struct {
	netio.Conn
	b *Broker
	identity
	sub   *subscriber
	sess  *session.Session
	extra *extra // may be nil; it is set before other goroutines can find the connection

	terms

	keepAlive time.Duration // silence after which the connection is closed; 0: never
	timeout   wheel.Entry
	lastSeen  atomic.Int64 // time of the last read, see markSeen

	owedPubacks atomic.Int32 // number of PUBACKs that wait for a commit
	// bits: whether CONNACK was sent with success, and the traces that the connection belongs to
	marks    atomic.Uint32
	isInHook atomic.Bool // the reader waits for a hook, see beginWait

	// the connection counts for MaxConnections, in ln.count and counters.connections
	hasSlot bool
	// a message got no acknowledgement for lack of room; only the reader uses it
	hasUnacknowledged bool

	// The lock of the connection guards the fields below, and the Outbound half of sess.
	phase  session.Phase
	cause  error  // why the connection was closed
	cursor uint64 // ordinal of the newest delivery pulled from the store
	waits  *waits // may be nil, see withWaits
}

// extra has the fields that only few connections need. In a cluster each connection has them.
type extra struct {
	claim uint64          // see Cluster.Claim
	born  uint64          // It is the number of the connection in a cluster: see birth.go.
	term  *ownership.Term // in which it has got its stored session in a cluster; nil: none
	// error of ListenerOptions.Identify; it refuses the CONNECT that follows
	identifyErr error
	will        *will
	proxy       *relay.Proxy
	move        *movable
	proof       atomic.Pointer[[32]byte] // see Prove
	lease       *time.Timer              // ends the connection at client.Expires; nil: never
	auth        *enhancedAuth            // nil: CONNECT has named no method

	// usesOutbox says that a message has gone into the outbox, and may still be there. Only the
	// reader uses it, in a cluster.
	usesOutbox bool
}

// withExtra returns c.extra, and makes it first if necessary.
func (c *conn) withExtra() *extra {
	if c.extra == nil {
		c.extra = new(extra)
	}
	return c.extra
}

// will returns the will of the client, or nil if it has none.
func (c *conn) will() *will {
	if c.extra == nil {
		return nil
	}
	return c.extra.will
}

// waits has the fields that a connection needs only when something has to wait. The lock of the
// connection guards them.
type waits struct {
	pending []*commit        // commits whose acknowledgements are not sent yet, in order
	backlog *backlog.Backlog // retained messages that are still to be sent; nil: none
	feeds   *feedSet         // nil: the connection has never had a feed
	directs []*direct        // those whose callers wait, the oldest first
	// closed when a paused reader may continue; nil: the reader is not paused
	resumed chan struct{}
	// closed when nothing is read any more; nil: no goroutine waits for that
	gone chan struct{}
	// pendingBytes is the size of the messages that pending acknowledges.
	pendingBytes int
	// when a backlog began to wait for the client's next packet, see isStuck
	awaitedSince time.Time
	// refusalLasts is about the first message that a limit has refused: see refuseForNow.
	refusalLasts func() bool
	// lastRefused is the packet id of the newest message that a Link must send again, or 0.
	lastRefused uint16
}

// withWaits returns c.waits, and makes it first if necessary. The caller holds the lock.
func (c *conn) withWaits() *waits {
	if c.waits == nil {
		c.waits = new(waits)
	}
	return c.waits
}

// pending returns the number of commits whose acknowledgements are not sent yet. The caller holds
// the lock.
func (c *conn) pending() int {
	if c.waits == nil {
		return 0
	}
	return len(c.waits.pending)
}

func newConn(b *Broker, nc net.Conn, ns *namespace) *conn {
	c := &conn{b: b, identity: identity{ns: ns}, terms: terms{maxPacket: mqtt.MaxPacketSize}}
	// A socket listener has allocated the Client already, to hold the addresses.
	if known, ok := netio.Accepted(nc).(*newcomer); ok {
		c.client = (*Client)(known)
	} else {
		c.client = new(Client)
	}
	c.client.RemoteAddr, c.client.LocalAddr = nc.RemoteAddr(), nc.LocalAddr()
	c.client.Listener = ns.Name
	return c
}

// accepted reports whether CONNACK was sent with success.
func (c *conn) accepted() bool { return c.marks.Load()&markAccepted != 0 }

// Addrs implements netio.Owner.
func (c *conn) Addrs() (local, remote net.Addr) { return c.client.LocalAddr, c.client.RemoteAddr }

// Received implements netio.Owner. It runs the protocol on bytes that have arrived. This is where
// the path of every packet after CONNACK begins.
//
// An event loop passes its round. Then Received must not wait. If something has to wait, Received
// returns catchUp, which netio.Conn runs in a goroutine. Without a round, Received itself may wait.
func (c *conn) Received(p []byte, r netio.Round) (work func() error, err error) {
	// In a cluster, the bytes go to the broker that has the session, if that is another one.
	if proxy := c.proxy(); proxy != nil {
		return relayInput(proxy, p, r)
	}
	// A connection that can follow its session to another broker stops reading when it does.
	if m := c.movable(); m != nil {
		return m.received(c, p, r)
	}
	return c.handleInput(p, r)
}

// handleInput is Received for a client of this broker.
func (c *conn) handleInput(p []byte, r netio.Round) (work func() error, err error) {
	shared, _ := r.(*round)
	if shared == nil {
		return nil, c.consumeAll(p)
	}
	var deferred bool
	if c.Meter == nil {
		deferred, err = c.consume(p, shared)
	} else {
		began, unflushed := time.Now(), len(shared.dirty)
		deferred, err = c.consume(p, shared)
		c.charges().chargeLoop(began, len(shared.dirty)-unflushed)
	}
	switch {
	case err != nil:
		return nil, err
	// Starved means that c holds the beginning of a large packet while no memory is left.
	case deferred || c.isStarved() || c.isOverloaded():
		return c.catchUp, nil
	}
	return nil, nil
}

// catchUp continues the work of Received in a goroutine, where it may wait. It handles the packets
// that the event loop has left.
func (c *conn) catchUp() error {
	c.pause(c.overloaded)
	return c.consumeAll(nil)
}

// consumeAll is consume in a goroutine that may wait. It returns when more may be read.
func (c *conn) consumeAll(p []byte) error {
	deferred, err := c.consume(p, nil)
	for deferred && err == nil {
		if !c.awaitTurn() {
			return net.ErrClosed
		}
		deferred, err = c.consume(nil, nil)
	}
	if err != nil {
		return err
	}
	c.pause(c.overloaded)
	return c.awaitMemory()
}

// consume handles the packets in p in one batch. p may be empty: then it handles what an earlier
// call has left.
//
// In an event loop r is the round of the loop. consume must not wait then, and the round writes the
// outputs. deferred reports that consume has left a packet for catchUp because the packet may have
// to wait. If r is nil, consume may wait, and leaves only a packet that is beyond a rate, or
// that must wait for its turn.
func (c *conn) consume(p []byte, r *round) (deferred bool, err error) {
	if r == nil && c.Meter != nil {
		c.beginWait()
		// A worker waits for its account's share of CPU time, and the keep alive stops meanwhile.
		c.Meter.AwaitReaderTurn()
		c.endWait()
		defer c.Meter.EndReaderTurn()
	}
	defer c.containPanic(&err, nil) // for a panic in finish
	bt := c.b.newBatch()
	bt.round = r
	if r != nil {
		r.bytes += len(p)
	}
	// also after a panic: other connections wait until this batch writes their output
	defer bt.finish(c)
	defer c.containPanic(&err, &bt.handling)
	return c.handlePackets(p, bt)
}

// The broker stops reading from a client while so many of its commits, or so many bytes of its
// messages, wait for the store. A Receive Maximum bounds no bytes, and exists only in MQTT 5.0.
const maxPending, maxPendingBytes = 1024, 8 << 20

// overloaded reports whether the broker should stop reading from the client for now: the store is
// too slow for what the client sends, or the client does not take its answers. The caller holds the
// lock.
func (c *conn) overloaded() bool {
	return c.pending() > maxPending || c.waits != nil && c.waits.pendingBytes > maxPendingBytes ||
		int64(c.Load()) > 2*int64(c.b.options.Load().MaxBufferedBytes) ||
		c.Meter != nil && c.charges().isOverdrawn(c.Buffered())
}

func (c *conn) isOverloaded() bool {
	c.Lock()
	defer c.Unlock()
	return c.overloaded()
}

// pause stops the goroutine that reads, as long as the condition is true and the connection is
// open. Meanwhile TCP slows down the client. The condition is called with the lock held, and is
// checked again after each unpause.
func (c *conn) pause(while func() bool) {
	c.Lock()
	defer c.Unlock()
	c.PauseWhile(while)
}

// PauseWhile is pause for a caller that holds the lock.
func (c *conn) PauseWhile(while func() bool) {
	for c.phase < session.Closing && while() {
		if c.withWaits().resumed == nil { // both directions of a proxy may wait
			c.waits.resumed = make(chan struct{})
		}
		resumed := c.waits.resumed
		if c.Buffered() > 0 {
			c.WantRoom() // Room calls unpause
		}
		c.Unlock()
		c.Meter.EndReaderTurn()
		<-resumed
		c.Lock()
	}
}

// Unpause lets a paused reader check its condition again. The caller holds the lock.
func (c *conn) Unpause() {
	if w := c.waits; w != nil && w.resumed != nil {
		close(w.resumed)
		w.resumed = nil
	}
}

// handlePackets splits the bytes that earlier reads have left, followed by p, into packets and
// handles them. In an event loop it stops at a packet that may have to wait, and returns deferred.
func (c *conn) handlePackets(p []byte, bt *batch) (deferred bool, err error) {
	c.markSeen(bt.now)
	bt.count(bytesReceived, int64(len(p)))
	p, bt.source = c.Join(p), c
	total, packets := len(p), 0
	a := c.sub.limits.Load()
	maxSize := a.lower(CapPacketSize, bt.o.MaxPacketSize)
	for len(p) > 0 && !deferred {
		// No packet begins with this byte. While the connection moves to another broker, its proxy
		// sends it after the last packet for this one.
		if p[0] == relay.Marker && c.proxyPaused() {
			p = nil
			break
		}
		frame, rest, err := c.version.Split(p, maxSize)
		if err != nil {
			// The limit that was exceeded is the client's own cap, so the error names that.
			if maxSize < bt.o.MaxPacketSize && errors.Is(err, mqtt.PacketTooLarge) {
				return false, a.Exceeded(CapPacketSize)
			}
			// For a client the error stays. A Link skips a PUBLISH that is too large, and goes on.
			rest, err = c.ns.role.unframed(c, bt, p, err)
			if err != nil {
				return false, explainSize(err, p, bt.o.MaxPacketSize, bt.o.MaxPacketSize)
			}
			if len(rest) < len(p) {
				p = rest
				continue
			}
		}
		// The packet is not complete yet.
		if frame == nil {
			break
		}
		if c.Stopped() {
			return false, net.ErrClosed
		}
		if c.Meter != nil {
			deferred, err = c.charges().admitPacket(bt, c.version, frame, packets)
			if err != nil {
				return false, err
			}
			if deferred {
				break
			}
		}
		deferred, err = c.throttle(frame, bt)
		if err != nil {
			return false, err
		}
		deferred = deferred || bt.round != nil && mayWait(frame)
		if deferred {
			break
		}
		kind := packetsReceived + packetType(frame)
		bt.count(kind, 1)
		bt.handling = frame
		if err := c.ns.role.handle(c, frame, bt); err != nil {
			if !errors.Is(err, errMayWait) {
				return false, err
			}
			// A worker handles the packet again, and counts it then.
			bt.count(kind, -1)
			deferred = true
			break
		}
		p = rest
		// The event loop leaves the rest of a read to a worker if the read was made large for large
		// packets, but has brought many small ones.
		packets++
		if packets >= roundPackets && total-len(p) > 2*netio.ReadSize {
			deferred = bt.round != nil && len(p) > 0
		}
	}
	return deferred, c.keepInput(bt, p, total-len(p), packets)
}

// keepInput keeps the rest of a read for the next one, and charges for it. The packets before it
// had so many bytes together, which tells how large the next read should be.
func (c *conn) keepInput(bt *batch, rest []byte, bytes, packets int) error {
	// Without memory to spare, reads are not enlarged for large packets.
	if c.b.memory.IsExhausted() {
		c.Expect(0)
	} else if packets > 0 {
		c.Expect(bytes / packets)
	}
	grown := c.Keep(rest, packetsize.Announced(rest))
	if c.Held() > largePartial {
		bt.grown += int64(grown)
	}
	if c.Meter == nil {
		return nil
	}
	err := c.charges().chargeInput(int64(c.Held()) + c.sess.Inbound.Size())
	if err != nil {
		c.dropInput()
	}
	return err
}

// countReceived adds the messages that bt has received to those of the client.
func (c *conn) countReceived(bt *batch) {
	messages := int64(0)
	for qos := range metric(3) {
		messages += bt.n[publishReceived+qos]
	}
	t := c.sess.Count()
	c.Lock()
	defer c.Unlock()
	t.In.Add(bt.second, messages, bt.n[payloadReceived])
}

// largePartial is how many bytes of an incomplete packet a connection may hold while memory is
// short, see SetRoom.
const largePartial = 64 << 10

var errNoMemoryForPacket = WithReason(&OptionError{
	"memory_limit", "", fmt.Errorf("no room for a large packet: %w", mqtt.QuotaExceeded),
}, "the broker has no room for a large packet (memory_limit)")

// mayWaitSize is a size in bytes. An event loop does not handle a larger SUBSCRIBE or UNSUBSCRIBE,
// which can have hundreds of filters.
const mayWaitSize = 2 << 10

// mayWait reports whether a packet takes so long that it would delay the other clients of an event
// loop. A goroutine handles such a packet.
func mayWait(frame []byte) bool {
	kind := mqtt.Type(frame[0] >> 4)
	return (kind == mqtt.SUBSCRIBE || kind == mqtt.UNSUBSCRIBE) && len(frame) > mayWaitSize
}

// roundPackets is how many packets of a large read an event loop handles itself.
const roundPackets = 256

// containPanic turns a panic into an error, so that the panic closes only this connection. Call it
// with defer. handling points to the packet that is being handled. It is nil during the handshake:
// CONNECT and AUTH contain secrets, which must not be reported.
func (c *conn) containPanic(err *error, handling *[]byte) {
	v := recover()
	if v == nil {
		return
	}
	var packet []byte
	if handling != nil && len(*handling) > 0 && mqtt.Type((*handling)[0]>>4) != mqtt.AUTH {
		packet = *handling
	}
	c.b.reportPanic(c.client, v, packet)
	*err = fmt.Errorf("panic: %v: %w", v, mqtt.ImplementationSpecificError)
}
