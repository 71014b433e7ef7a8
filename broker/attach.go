package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// attach gives c the session of its client id, and adds CONNACK to the output. If an older
// connection has the session, c takes it over. When attach returns, messages may already follow
// CONNACK. [MQTT-3.1.4-4, -5, MQTT-3.2.0-2]
func (c *conn) attach(ctx context.Context, in *login) error {
	if c.needsStalledStore() {
		return errStoreFull
	}
	// Only a connection that has followed its session from another broker has a ticket.
	if err := in.ticket.check(c); err != nil {
		return err
	}
	if err := c.checkClientID(ctx, in); err != nil {
		return err
	}
	rechecks := c.b.rechecks.Load()
	charges, err := c.openCharges(in)
	defer func() {
		// A client that has got no session must not stay charged for one.
		if c.sub == nil {
			charges.refund()
		}
	}()
	if err != nil {
		return err
	}
	if err := c.b.mode.claim(ctx, c, in); err != nil {
		return err
	}
	held, err := c.b.sessions.ownSession(ctx, c, in, &charges)
	if err != nil {
		c.b.mode.release(c)
		return err
	}
	defer c.b.sessions.Release(held.sub)
	charges.moveTo(held.sub)
	stored, err := c.openSession(ctx, in.ticket, held)
	if err != nil {
		c.b.mode.release(c)
		c.b.sessions.giveBackSession(c, held)
		return err
	}
	in.connack.SessionPresent = stored.Present // [MQTT-3.2.2-2, -3]
	c.useSession(held.sub, stored, charges.limits)
	c.goLive(&in.connack, in.ticket, held.isNew, rechecks)
	return nil
}

// checkClientID asks Options.CheckClientID, unless the connection has moved here with its session,
// or the broker has made up the id.
func (c *conn) checkClientID(ctx context.Context, in *login) error {
	check := c.b.options.Load().CheckClientID
	if check == nil || in.ticket != nil || in.connect.ClientID == "" {
		return nil
	}
	return authError(check(ctx, c.client, c.ns.MountPoint))
}

// openSession resumes or creates a session in the store and in the cluster. It is the last step at
// which the client can be refused. t is nil unless the connection has moved here.
func (c *conn) openSession(
	ctx context.Context, t *ticket, held heldSession,
) (stored store.Attached, err error) {
	sessions, sub := &c.b.sessions, held.sub
	if t == nil {
		// A will that only a move of the session has delayed is due: this is not the connection
		// that moved, and it must not discard that will.
		sessions.publishHeld(sub)
	} else if !t.fits(c, sub) {
		return stored, errStaleTicket
	}
	if err := c.consultSession(ctx, sub); err != nil {
		return stored, err
	}
	// No earlier connection of the session may move here after this one.
	c.b.mode.voidTicket(sub)
	stored, err = sessions.attachStore(c, held)
	if err != nil {
		return stored, err
	}
	if held.isNew {
		sub.setRef(stored.Ref)
	} else if err := restoreFeeds(ctx, c, sub, stored); err != nil {
		return stored, err
	}
	// The zero time stops the timer for the session's expiry and its delayed will.
	sessions.setTimer(sub, time.Time{})
	return stored, c.b.mode.accept(ctx, c, sub)
}

// useSession gives an open session the limits and the protocol state of c. limits may be nil.
func (c *conn) useSession(sub *subscriber, stored store.Attached, limits *sessionLimits) {
	o := c.b.options.Load()
	sub.isBeforeV5.Store(c.version < mqtt.V5)
	sub.setLimits(limits)
	// Broker.MeasureQueues will ask the store for the size of the session's queue.
	c.b.ledger.MarkUncertain(sub)
	if stored.Newest > stored.Sent {
		sub.inheritRoom(&c.b.environment)
	}
	config := c.sessionConfig(o, c.ns, stored)
	config.Meter = sub.Meter()
	c.bindSession(sub, session.New(config)) // [MQTT-3.1.3-9] This also discards a delayed will.
}

// arrivalPrecision is the longest tick by which a kernel measures when bytes have arrived.
const arrivalPrecision = 10 * time.Millisecond

// isOvertakenBy reports whether the CONNECT of c has waited while another connection, which may be
// nil, has arrived and got the session. A broker that has stood still handles what has waited in
// any order, and the client may have given up c for the other one.
func isOvertakenBy(c, other *conn) bool {
	if other == nil {
		return false
	}
	waited, ok := c.SinceRequest()
	connected := clock.Now().Sub(time.UnixMilli(other.client.ConnectedAtMilli()))
	if !ok || waited <= connected+arrivalPrecision {
		return false
	}
	silent, ok := other.SinceArrival()
	return ok && silent < waited
}

// goLive reports the event Connected, sends CONNACK and what has waited, and starts the feeds.
// fresh says that the session is new. t is nil unless the connection has moved here from another
// broker: then it continues from the ticket, and gets no automatic subscriptions. rules is
// Broker.rechecks from before the limits were read. The caller holds the session.
func (c *conn) goLive(connack *mqtt.Connack, t *ticket, fresh bool, rules uint64) {
	b, sub := c.b, c.sub
	b.counters.peak()
	if event := b.options.Load().Events.Connected; event != nil {
		event(c.client)
	}
	bt := b.newBatch()
	defer bt.finish(nil)
	if !fresh {
		resumeSubscriptions(c, bt)
	}
	if t == nil {
		if err := c.autoSubscribe(bt); err != nil {
			c.Close(err)
		}
	}
	c.Lock()
	c.joinTraces()
	if t != nil && t.redeem(c, bt) != nil {
		bt.closeAfter(c, mqtt.ImplementationSpecificError)
	} else if c.phase == session.Authenticating && bt.packet(c, connack) {
		// [MQTT-3.2.0-1] CONNACK is the first packet
		c.phase.Enter(session.Live)
	}
	c.Unlock()
	sub.conn.Store(c)
	// Shared subscriptions may choose this member again, now that it is connected.
	b.router.ReturnToGroups(sub)
	c.marks.Or(markAccepted)
	b.mode.notePresence(sub)
	// In a cluster, c ends here if it has lost its client id or its shard in the meantime.
	b.mode.attached(c, sub)
	if b.rechecks.Load() != rules { // Recheck may have run before it could find c
		c.recheck(bt)
		b.recheckLimits(sub)
	}
	c.Lock()
	c.pump(bt) // sends what waited; for later messages the store calls wake
	c.Unlock()
	startFeeds(c)
	adoptFeeds(c)
}

// resumeSubscriptions adapts the subscriptions of a session to its new connection. The user or the
// rules may have changed since the client subscribed.
func resumeSubscriptions(c *conn, bt *batch) {
	defer c.Meter.AwaitTurn().End()
	c.recheck(bt)
	c.applyBridgeBit(bt)
}

// bindSession makes c the connection of the session, and gives the client its serial number and its
// time of connection. The counters of the session continue from its last connection.
func (c *conn) bindSession(sub *subscriber, state *session.Session) {
	if away := sub.away.Swap(nil); away != nil {
		state.Resume(away.tally.Load())
	}
	c.sub, c.sess = sub, state
	if t := c.b.mode.termOf(sub); t != nil {
		c.withExtra().term = t
	}
	if m := sub.Meter(); m != nil {
		c.Lock()
		c.Meter = m
		c.Unlock()
	}
	now, serial := clock.Now(), c.b.cluster.serialOf(c)
	if serial == 0 { // the broker is alone
		// Serials follow the clock in microseconds, but grow even if it is set back.
		raise(&c.b.clientSerial, uint64(max(now.UnixMicro(), 0)))
		serial = c.b.clientSerial.Add(1)
	}
	c.client.connected = uint32(now.Unix())
	c.client.stamp = serial<<milliBits | uint64(now.Nanosecond()/1e6)
}

// errSessionLost is the error if the store no longer has a session that the broker has not ended.
var errSessionLost = fmt.Errorf("the store has lost the session: %w", mqtt.UnspecifiedError)

// markSent tells the store up to which delivery the queue was sent to the client. Batches of other
// goroutines may have staged the same, but may commit it too late.
func (c *conn) markSent(bt *batch) {
	c.Lock()
	defer c.Unlock()
	if c.cursor > 0 {
		bt.stage().SetSent(c.sub.Ref(), c.cursor)
	}
}
