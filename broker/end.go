package broker

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/mqtt"
)

// Every connection ends in the same way. First a goroutine closes it (netio.Conn.Close), or reading
// or writing fails. netio.Conn then calls Closing with the first cause. Closing may send DISCONNECT
// to the client. When nothing is read any more, netio.Conn calls Gone, which releases the session.

// Closing implements netio.Owner. After it nothing is added to the output any more. Its last packet
// is DISCONNECT, if the client speaks v5 and the cause has a reason code for a failure.
// [MQTT-3.14.0-1, MQTT-3.14.2-2, MQTT-4.8.0-1, MQTT-4.13.1-1, MQTT-4.13.2-1]
func (c *conn) Closing(cause error) {
	was := c.enterClosing(cause)
	// A proxy never becomes Live itself, but tells whether its client may get a DISCONNECT now.
	if p := c.proxy(); p != nil && p.Closing() {
		was = session.Live
	}
	cause = c.cause
	var code mqtt.ReasonCode
	if was != session.Live || c.version != mqtt.V5 || !errors.As(cause, &code) || !code.Failed() {
		return
	}
	d := mqtt.Disconnect{Reason: code.In(mqtt.DISCONNECT)}
	setReason(&d.Properties, cause, c.maxPacket)
	if p := d.Append(nil, mqtt.V5); len(p) <= int(c.maxPacket) { // [MQTT-3.1.2-24]
		c.Output().Add(p)
		c.b.counters.count(packetsSent+metric(mqtt.DISCONNECT), 1)
		c.b.counters.count(bytesSent, int64(len(p)))
		// The socket stays open for a while, so that the client can read the reason.
		c.LetRead()
		c.reportSent(&d)
	}
}

// enterClosing records the cause, drops the acknowledgements that are not sent yet, stops the
// feeds, and wakes a paused reader. It returns the phase that the connection had.
func (c *conn) enterClosing(cause error) (was session.Phase) {
	switch {
	case errors.Is(cause, netio.ErrRestRead):
		// readRest has ended the reader, because a newer connection takes over the session.
		cause = mqtt.SessionTakenOver
	case errors.Is(cause, net.ErrClosed):
		cause = io.EOF
	}
	was = c.phase.Enter(session.Closing)
	c.cause = cause
	c.dropPending()
	feedsOf(c).stop()
	c.Unpause()
	return was
}

// Gone implements netio.Owner. It is called when nothing is read any more. It reports the end and
// then releases the session, which may publish the will. If the connection never got a session,
// Gone counts the refusal.
// [MQTT-3.14.4-2]
func (c *conn) Gone(cause error) {
	if p := c.proxy(); p != nil {
		c.endProxy(p)
		return
	}
	if c.Meter != nil {
		c.Keep(nil, 0) // the output may keep c for long, and the input is no longer charged
	}
	c.finish(cause, true)
}

// finish is Gone. report says that the end or the refusal is counted, and passed to the events.
func (c *conn) finish(cause error, report bool) {
	defer c.b.connections.remove(c)
	defer c.releaseSlot()
	defer c.containPanic(&cause, nil) // for a panic of a hook
	c.b.wheel.Remove(&c.timeout)
	c.Lock()
	if !c.Stopped() && (errors.Is(cause, errDisconnect) || lost(c.cause) && !lost(cause)) {
		// A write has failed before the reader found the reason. DISCONNECT counts even then
		// [MQTT-3.1.2-10].
		c.cause = cause
	}
	c.Unlock()
	if c.sub != nil && report {
		c.reportEnd()
	}
	c.traceEnd(cause)
	c.Lock()
	c.phase.Enter(session.Gone)
	if feeds := feedsOf(c); feeds != nil {
		feeds.detach() // A session that has moved to another broker was not left.
	}
	c.endDirects()
	if c.Meter != nil {
		c.charges().release(c.sess, !c.b.hasDisk)
	}
	if c.waits != nil && c.waits.gone != nil {
		close(c.waits.gone)
	}
	if c.sess != nil {
		c.sess.LeavePool()
		c.b.counters.count(inFlight, -int64(c.sess.InFlight()))
	}
	c.Unlock()
	if c.sub == nil {
		if report {
			c.reportRefused(cause)
		}
		return
	}
	if c.extra != nil && c.extra.lease != nil {
		c.extra.lease.Stop()
	}
	c.b.sessions.detach(c)
}

// lost reports whether err says only that the connection does not exist any more.
func lost(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) ||
		errno.Is(err, syscall.ECONNRESET, syscall.EPIPE) ||
		errors.Is(err, netio.ErrRestRead)
}

// reportEnd counts the end of an accepted connection, and passes it to the event Disconnected. If
// the event panics, the session is still released.
func (c *conn) reportEnd() {
	countedCause := c.endCause()
	// The counters tell a DISCONNECT with a will from one without, and the event does not.
	if countedCause == nil {
		countedCause = c.closeCause()
	}
	c.b.counters.endedBy[endOf(countedCause)].Add(1)
	event := c.b.options.Load().Events.Disconnected
	if event == nil {
		return
	}
	cause := c.endCause()
	defer c.containPanic(&cause, nil)
	event(c.client, cause)
}

// endCause returns why an accepted connection has ended. It is nil after DISCONNECT.
func (c *conn) endCause() error {
	if c.handedOver() {
		// The connection goes on at the broker to which its session has moved.
		return ErrHandedOver
	}
	cause := c.closeCause()
	if errors.Is(cause, errDisconnect) || errors.Is(cause, errDisconnectWithWill) {
		return nil
	}
	return cause
}

// reportRefused counts and reports a connection that got no session.
func (c *conn) reportRefused(cause error) {
	if errors.Is(cause, relay.ErrForwarded) || errors.Is(c.closeCause(), relay.ErrForwarded) {
		return // another broker has counted it
	}
	// A failed handshake that the listener calls harmless counts as a probe, not as a refusal.
	if c.ns.Harmless != nil && errors.As(cause, &handshakeError{}) && c.ns.Harmless(cause) {
		c.b.counters.probes.Add(1)
		return
	}
	c.b.countRefusal(c.client, cause)
}

// awaitGone waits until nothing is read from c any more. If ctx ends first, it returns the error of
// ctx.
func (c *conn) awaitGone(ctx context.Context) error {
	c.Lock()
	if c.phase >= session.Gone {
		c.Unlock()
		return nil
	}
	w := c.withWaits()
	if w.gone == nil {
		w.gone = make(chan struct{})
	}
	gone := w.gone
	c.Unlock()
	select {
	case <-gone:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// closeCause returns the cause for which the connection was closed, or nil if it is open.
func (c *conn) closeCause() error {
	c.Lock()
	defer c.Unlock()
	return c.cause
}

// When a newer connection takes over a session, the broker first handles what the client had
// already sent on the older connection. This matters most for DISCONNECT, which discards the will,
// and for messages at QoS 0, which the client does not send again. The broker stops when the socket
// has no more data, or when one of these limits is reached.
const (
	restTime  = 200 * time.Millisecond
	restBytes = 64 << 10
)

// readRest makes the reader of c handle the data that has already arrived, and then end. It returns
// when the reader has ended, or after restTime.
func (c *conn) readRest(ctx context.Context) {
	// if a single byte of the limit is left, one more read follows
	c.ReadRest(restBytes - netio.ReadSize + 1)
	ctx, cancel := context.WithTimeout(ctx, restTime)
	defer cancel()
	_ = c.awaitGone(ctx)
}

// reportSent passes a packet that was added to the output to the event Sent. The caller holds the
// lock of c.
func (c *conn) reportSent(p mqtt.Packet) {
	o := c.b.options.Load()
	if !o.watched {
		return
	}
	defer func() {
		// the goroutine may belong to another connection, which must go on; and Close needs the
		// lock
		if v := recover(); v != nil {
			c.b.reportPanic(c.client, v, nil)
			c.b.wg.Go(func() { c.Close(mqtt.ImplementationSpecificError) })
		}
	}()
	if event := o.Events.Sent; event != nil {
		event(c.client, p)
	}
	o.delivered(c, p)
	c.trace(o, p, true)
}
