package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// attach gives c the session of its client id, and adds CONNACK to the output. If an older
// connection has the session, c takes it over. When attach returns, messages may already follow
// CONNACK. [MQTT-3.1.4-4, -5, MQTT-3.2.0-2]
func (b *Broker) attach(
	ctx context.Context, c *conn, clean bool, connack *mqtt.Connack, in *handshakeReader,
) error {
	if c.needsStalledStore() {
		return errStoreFull
	}
	if err := in.ticket.check(c); err != nil {
		return err
	}
	rules, a := b.rechecks.Load(), b.allowance(c.client, c.ns.MountPoint)
	meter, adopted := newMeter(b.ledger.Memory, c.client, a), false
	if a != nil {
		defer func() {
			if c.sub == nil { // it is refused
				a.End()
				refundLogin(meter, adopted)
			}
		}()
		if err := c.applyCaps(a, connack); err != nil {
			return err
		}
	}
	if err := b.mode.claim(ctx, c, in); err != nil {
		return err
	}
	sub, fresh, replaced, err := b.sessions.ownSession(ctx, c, clean,
		func(sub *subscriber, e Entry) error {
			if in.ticket != nil {
				e = AcceptedBefore
			} else if isOvertakenBy(c, sub.conn.Load()) {
				return sessiontable.ErrSuperseded
			}
			if err := a.enter(sub, e); err != nil {
				return err
			}
			return chargeLogin(meter, c, sub, e)
		})
	if err != nil {
		c.b.mode.release(c)
		return err
	}
	defer b.sessions.Release(sub)
	sub.useMeter(meter)
	adopted = true
	at, err := store.Attached{}, errStaleTicket
	if in.ticket == nil {
		b.sessions.publishHeld(sub)
	}
	if in.ticket == nil || in.ticket.fits(c, sub) {
		err = c.consultSession(ctx, sub)
	}
	if err == nil {
		b.mode.voidTicket(sub)
		at, err = b.sessions.attachStore(c, sub, fresh, replaced)
	}
	if err == nil && !fresh && at.Ref != sub.Ref() {
		err = errSessionLost
	}
	if err == nil && !fresh {
		err = restoreFeeds(ctx, c, sub, at)
	}
	if err != nil {
		c.b.mode.release(c)
		b.sessions.giveBackSession(c, sub, fresh)
		return err
	}
	if fresh {
		sub.setRef(at.Ref)
	}
	b.sessions.setTimer(sub, time.Time{})
	if err := b.mode.accept(ctx, c, sub); err != nil {
		b.mode.release(c)
		b.sessions.giveBackSession(c, sub, fresh)
		return err
	}
	connack.SessionPresent = at.Present // [MQTT-3.2.2-2, -3]
	sub.old.Store(c.version < mqtt.V5)
	sub.allow(a)
	b.ledger.MarkUncertain(sub)
	cfg := c.sessionConfig(at)
	cfg.Queue, cfg.Meter = sub.queueLimit(b.options.Load()), meter
	c.take(sub, session.New(cfg)) // [MQTT-3.1.3-9] also discards a delayed will
	c.goLive(connack, in.ticket, fresh, rules)
	return nil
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
	waited, ok := c.SinceArrival()
	connected := clock.Now().Sub(time.UnixMilli(other.client.ConnectedAtMilli()))
	if !ok || waited <= connected+arrivalPrecision {
		return false
	}
	silent, ok := other.SinceArrival()
	return ok && silent < waited
}

// goLive sends CONNACK, and what has waited. rules is Broker.rechecks from before the limits were
// read. The caller holds the session.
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
	c.join()
	if t != nil && t.redeem(c, bt) != nil {
		bt.closeAfter(c, mqtt.ImplementationSpecificError)
	} else if c.phase == session.Authenticating && bt.packet(c, connack) {
		// [MQTT-3.2.0-1] CONNACK is the first packet
		c.phase.Enter(session.Live)
	}
	c.Unlock()
	sub.conn.Store(c)
	b.router.returnToGroups(sub)
	c.marks.Or(markAccepted)
	b.mode.attendance(sub)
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
	c.bridge(bt)
}

// take makes c the connection of the session. What the session has counted goes on.
func (c *conn) take(sub *subscriber, state *session.Session) {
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
		raise(&c.b.clientSerial, uint64(max(now.UnixMicro(), 0)))
		serial = c.b.clientSerial.Add(1)
	}
	c.client.connected = uint32(now.Unix())
	c.client.stamp = serial<<milliBits | uint64(now.Nanosecond()/1e6)
}

// errSessionLost is the error if the store no longer has a session that the broker has not ended.
var errSessionLost = fmt.Errorf("the store has lost the session: %w", mqtt.UnspecifiedError)

// sessionConfig returns the limits for the protocol state of c, from the options and from CONNECT.
func (c *conn) sessionConfig(at store.Attached) session.Config {
	l := c.b.options.Load()
	cfg := session.Config{Received: at.Received, Queue: l.queueLimit(), ReceiveMaximum: 65535}
	cfg.Window, cfg.WindowBytes = l.MaxInflight, l.MaxInflightBytes
	if c.version == mqtt.V5 {
		cfg.ReceiveMaximum = l.MaxInflight
		cfg.AliasMaximum = uint16(c.ns.MaxTopicAlias)
		cfg.Window = min(cfg.Window, int(c.receiveMaximum))
		cfg.SendAliasMaximum = min(c.aliasMaximum, uint16(c.ns.MaxTopicAliasBroker))
	}
	return cfg
}

// markSent tells the store up to which delivery the queue was sent to the client. Batches of other
// goroutines may have staged the same, but may commit it too late.
func (c *conn) markSent(bt *batch) {
	c.Lock()
	defer c.Unlock()
	if c.cursor > 0 {
		bt.stage().SetSent(c.sub.Ref(), c.cursor)
	}
}
