package broker

import (
	"context"
	"errors"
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
	meter, adopted := b.ledger.meterFor(c.client, a), false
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
	sub, fresh, replaced, err := b.ownSession(ctx, c, clean,
		func(sub *subscriber, e Entry) error {
			if in.ticket != nil {
				e = AcceptedBefore
			} else if isOvertakenBy(c, sub.conn.Load()) {
				return errSuperseded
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
	defer b.registry.release(sub)
	sub.useMeter(meter)
	adopted = true
	at, err := store.Attached{}, errStaleTicket
	if in.ticket == nil {
		b.publishHeld(sub)
	}
	if in.ticket == nil || in.ticket.fits(c, sub) {
		err = c.consultSession(ctx, sub)
	}
	if err == nil {
		b.cluster.moves.delete(sub)
		at, err = b.attachStore(c, sub, fresh, replaced)
	}
	if err == nil && !fresh && at.Ref != sub.ref() {
		err = errSessionLost
	}
	if err == nil && !fresh {
		err = restoreFeeds(ctx, c, sub, at)
	}
	if err != nil {
		c.b.mode.release(c)
		b.giveBackSession(c, sub, fresh)
		return err
	}
	if fresh {
		sub.setRef(at.Ref)
	}
	b.timers.set(sub, time.Time{})
	if err := b.mode.accept(ctx, c, sub); err != nil {
		b.mode.release(c)
		b.giveBackSession(c, sub, fresh)
		return err
	}
	connack.SessionPresent = at.Present // [MQTT-3.2.2-2, -3]
	sub.old.Store(c.version < mqtt.V5)
	sub.allow(a)
	b.ledger.doubt(sub)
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
	sub.returnToGroups(b.index)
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

// ownSession returns the session that c must use. The caller then holds the session (see registry),
// and c counts for MaxConnections. If an older connection had the session, it has ended.
//
// fresh reports that the session is new. replaced reports that the store still has an old session
// that the new one replaces. [MQTT-3.1.2-5, -6, MQTT-3.1.4-2, -4]
func (b *Broker) ownSession(
	ctx context.Context, c *conn, clean bool, enter func(*subscriber, Entry) error,
) (sub *subscriber, fresh, replaced bool, err error) {
	sub, fresh, err = b.registry.acquire(ctx, c.sessionKey())
	if err != nil {
		return nil, false, false, err
	}
	if sub.mailbox.Load() != nil || isParked(b, sub) {
		b.registry.release(sub)
		return nil, false, false, errReservedID
	}
	if err = c.remains(ctx); err != nil { // the wait for the session may have been long
		if fresh {
			b.registry.remove(sub)
		}
		b.registry.release(sub)
		return nil, false, false, err
	}
	old, entry := sub.conn.Load(), ExistingSession
	if fresh {
		entry = NewSession
	}
	if err = enter(sub, entry); err == nil {
		err = c.takePlace(old)
	}
	switch {
	case err != nil:
	case fresh:
		err = sub.takePlace(b)
	case old != nil:
		old.readRest(ctx)
		old.Close(mqtt.SessionTakenOver) // [MQTT-3.1.4-3]
		err = old.awaitGone(ctx)
	}
	if err != nil {
		b.giveBackSession(c, sub, fresh)
		b.registry.release(sub)
		return nil, false, false, err
	}
	if !fresh {
		sub, fresh, replaced = b.replaceSession(sub, old, clean)
	}
	return sub, fresh, replaced, nil
}

// replaceSession ends the use of the session by old, which may be nil. After that old stages
// nothing more, so all later commands reach the store after those of old.
//
// If the session ends with old, has expired, or must not be used because of Clean Start,
// replaceSession returns a new session, which takes over the place in MaxSessions.
func (b *Broker) replaceSession(
	sub *subscriber, old *conn, clean bool,
) (_ *subscriber, fresh, replaced bool) {
	sub.placed = false // keeps the place in MaxSessions for the session that is returned
	if old != nil {
		b.leave(sub, old)
	}
	if !sub.dead {
		b.publishDue(sub) // the session has just been recovered, and the timer has not ended yet
	}
	if !sub.dead && (clean || sub.expired(time.Now())) {
		// The Attach that follows ends the session in the store. So CONNACK is sent only after
		// that.
		replaced = sub.ref() != 0
		beginRemoval(b, sub) // [MQTT-3.1.2-4]
	}
	if fresh = sub.dead; fresh {
		sub = b.registry.renew(sub)
	}
	sub.placed = true
	return sub, fresh, replaced
}

// giveBackSession undoes ownSession for a connection that is refused.
func (b *Broker) giveBackSession(c *conn, sub *subscriber, fresh bool) {
	if fresh {
		b.registry.remove(sub)
		sub.leavePlace(b)
		sub.useMeter(nil)
	}
	c.leavePlace()
}

// expired reports whether the session has reached its expiry time.
func (s *subscriber) expired(now time.Time) bool {
	away := s.away.Load()
	return away != nil && !away.due.IsZero() && !now.Before(away.due)
}

// attachStore asks the store for the session, if the session is stored or must be stored, or if the
// store may still have an earlier one. ConnectTimeout does not limit this call, because the client
// cannot influence how long a store takes. [MQTT-3.1.2-7]
func (b *Broker) attachStore(
	c *conn, sub *subscriber, fresh, replaced bool,
) (store.Attached, error) {
	pending := b.mode.removals(b, sub.key)
	ended := pending.find(sub.key)
	if c.expiry == 0 && sub.ref() == 0 && !replaced && ended == 0 {
		return store.Attached{}, nil
	}
	if sub.ref() == 0 && c.expiry > 0 && b.full() {
		return store.Attached{}, errStoreFull
	}
	a := store.Attach{
		ClientID: c.client.ID, MountPoint: c.ns.MountPoint, Clean: fresh, Keep: c.expiry > 0,
		Expiry: c.expiry, Now: clock.Now(), Owner: sub,
	}
	if away := sub.away.Load(); away != nil && !away.due.IsZero() {
		a.Now = time.Time{} // it has not expired, even if the store has a date from before a jump
	}
	if w := c.will(); w != nil {
		a.Will = &w.Will
	}
	at, err := b.askStore(a)
	if err == nil {
		pending.confirm(sub.key, ended)
	}
	return at, err
}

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

// detach releases the session after the connection has ended. If another connection has taken over
// the session, that one has already done this.
func (b *Broker) detach(c *conn) {
	if sub := c.sub; b.registry.hold(sub) {
		defer b.registry.release(sub)
		if sub.conn.Load() != c {
			return
		}
		if c.Meter != nil && c.will() != nil {
			defer chargedConn{c}.awaitWillTurn().End()
		}
		b.leave(sub, c)
	}
}

// leave updates a session when its connection ends. It publishes the will or sets the time for it,
// and it ends the session or sets its expiry time. The caller holds sub. [MQTT-3.1.2-23,
// MQTT-4.1.0-1, -2]
func (b *Broker) leave(sub *subscriber, c *conn) {
	sub.conn.Store(nil)
	b.mode.attendance(sub)
	c.b.mode.release(c)
	c.leavePlace()
	if a := sub.allowed.Load(); a != nil {
		a.Leave()
	}
	retained := c.takeBacklog()
	leaveFeeds(c)
	var grace uint32
	if c.handedOver() {
		grace = moveGrace
	}
	w, expiry := c.will(), max(c.expiry, grace)
	if errors.Is(c.closeCause(), errDisconnect) {
		w = nil // [MQTT-3.1.2-10]
	}
	sub.allowed.Load().chargeWill(c, w)
	now := time.Now()
	if sub.ref() == 0 || c.expiry == 0 {
		b.mode.endWill(c, sub, w)
		b.removeSession(sub, c)
		b.passOnLater(0, c.orphans(), func() {})
		return
	}
	if w != nil && max(w.Delay, grace) == 0 {
		b.publishWill(w, sub)
		w = nil
	}
	left := &away{since: now, cause: c.endCause(), username: c.client.Username}
	left.moving.Store(c.handedOver())
	if t := c.sess.Tally(); t != nil {
		left.tally.Store(t)
		c.Lock()
		left.counted = countedOf(t)
		c.Unlock()
	}
	if expiry != store.ExpiryNever {
		left.due = now.Add(seconds(expiry))
	}
	if w != nil {
		w = &will{client: w.client, Will: w.Will} // a copy: the store has the original
		w.At = now.Add(seconds(max(w.Delay, grace)))
		left.will = w
	}
	sub.away.Store(left)
	bt := b.newBatch()
	defer bt.finish(nil)
	c.keepRest(bt, retained)
	c.markSent(bt)
	left.stageDetach(bt, sub, expiry)
	b.timers.set(sub, left.next())
}

// markSent tells the store up to which delivery the queue was sent to the client. Batches of other
// goroutines may have staged the same, but may commit it too late.
func (c *conn) markSent(bt *batch) {
	c.Lock()
	defer c.Unlock()
	if c.cursor > 0 {
		bt.stage().SetSent(c.sub.ref(), c.cursor)
	}
}

// next returns the next time at which the offline session needs attention: to save its
// deadlines, to publish its will, or to end. It is zero if there is none.
func (a *away) next() time.Time {
	if a.unsaved {
		return time.Now()
	}
	if a.will != nil && (a.due.IsZero() || a.will.At.Before(a.due)) {
		return a.will.At
	}
	return a.due
}

// endSession removes a session and its subscriptions from the broker, but not from the store. A
// will that is still delayed is published now [MQTT-3.1.3-9]. The caller holds sub. [MQTT-3.1.2-7,
// MQTT-4.8.2-5]
func (b *Broker) endSession(sub *subscriber) {
	b.timers.set(sub, time.Time{})
	for _, filter := range sub.filters.Clear() {
		b.unsubscribe(sub, filter)
	}
	b.registry.remove(sub)
	sub.leavePlace(b)
	sub.allow(nil)
	sub.useMeter(nil)
	b.ledger.forget(sub)
	if away := sub.away.Load(); away != nil {
		w := away.will
		away.will = nil
		b.publishWill(w, sub)
	}
}

// removeSession removes a session from the broker and from the store. c is the connection whose end
// also ends the session, or nil. The caller holds sub.
func (b *Broker) removeSession(sub *subscriber, c *conn) {
	beginRemoval(b, sub)
	if sub.ref() != 0 {
		bt := b.newBatch()
		defer bt.finish(nil)
		if c != nil {
			c.markSent(bt)
		}
		bt.stageRemoval(sub.key, sub.ref())
	}
}

// publishDue publishes the will of an offline session if its time has come. The caller holds sub.
func (b *Broker) publishDue(sub *subscriber) {
	away := sub.away.Load()
	if away != nil && away.will != nil && !time.Now().Before(away.will.At) {
		w := away.will
		away.will = nil
		b.publishWill(w, sub)
	}
}

// expire publishes the will of an offline session, or ends the session, if the time for that has
// come. [MQTT-4.1.0-2]
func (b *Broker) expire(sub *subscriber) {
	if !b.registry.hold(sub) {
		return
	}
	defer b.registry.release(sub)
	away := sub.away.Load()
	if away == nil {
		return
	}
	if sub.expired(time.Now()) {
		b.counters.expired.Add(1)
		b.removeSession(sub, nil)
		return
	}
	if away.unsaved {
		b.saveDeadlines(sub, away)
	}
	b.publishDue(sub)
	b.timers.set(sub, away.next())
}

// feedSession is the function Session of store.Recovery. It adds a session that the store has kept.
func (b *Broker) feedSession(s store.Session) error {
	sub, fresh, err := b.registry.acquire(b.ctx, store.Key(s.ClientID, s.MountPoint))
	for errors.Is(err, errSuperseded) { // the client has connected meanwhile, and is refused
		sub, fresh, err = b.registry.acquire(b.ctx, store.Key(s.ClientID, s.MountPoint))
	}
	switch {
	case b.isClosed():
		return nil // the broker needs no sessions any more
	case err != nil:
		return err
	}
	defer func() { b.registry.release(sub) }()
	switch {
	case fresh:
	case !b.mode.sharesStore():
		return fmt.Errorf("the session of client %q is there already", s.ClientID)
	case sub.ref() == 0: // the client has begun a new session, and no broker had this one then
		b.cluster.obsolete.add(s.Ref)
		return nil
	default:
		b.forgetSession(sub)
		sub = b.registry.renew(sub)
	}
	b.counters.sessions.Add(1)
	sub.placed = true
	left := &away{restored: true}
	left.moving.Store(b.mode.sharesStore())
	left.resumeExpiry(s.ExpiresAt, seconds(s.Expiry))
	sub.setRef(s.Ref)
	b.ledger.doubt(sub)
	b.ledger.restoreMeter(sub, &s)
	for _, f := range s.Subscriptions {
		b.subscribe(sub, f)
	}
	if s.Will != nil {
		left.will = storedWill(s.Will)
		left.will.client.ID = s.ClientID
		left.resumeWill(s.Will.At)
	}
	sub.away.Store(left)
	if !b.mode.sharesStore() { // otherwise gainShard does it
		b.timers.set(sub, left.next())
	}
	return nil
}
