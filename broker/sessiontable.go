package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// sessionTable has the sessions of a broker, and their life cycle: a connection gets its session
// and leaves it, and the session ends or waits for the next one. timers.go and deadlines.go have
// what happens while it waits.
type sessionTable struct {
	*environment
	router  *messageRouter
	orphans *orphanQueue
	wills   *willPublisher

	sessiontable.Table[*subscriber]
	timers *sessiontable.Timers
}

// takeSlot counts a new session for MaxSessions, and returns an error if there are too many. The
// caller holds the session.
func (st *sessionTable) takeSlot(sub *subscriber) error {
	if !countUp(&st.counters.sessions, st.options.Load().MaxSessions) {
		return byOption("global_max_clients", st.options.Load().MaxSessions, errMaxSessions)
	}
	sub.hasSlot = true
	return nil
}

// releaseSlot ends what takeSlot began.
func (st *sessionTable) releaseSlot(sub *subscriber) {
	if sub.hasSlot {
		sub.hasSlot = false
		st.counters.sessions.Add(-1)
	}
}

var errMaxSessions = fmt.Errorf("too many sessions: %w", mqtt.ServerBusy)

// heldSession is a session that a connection has got, and holds.
type heldSession struct {
	sub   *subscriber
	isNew bool
	// replacesStored says that the store still has an old session that the new one replaces.
	replacesStored bool
}

// ownSession returns the session that c must use. The caller then holds the session, and c counts
// for MaxConnections. If an older connection had the session, it has ended.
// [MQTT-3.1.2-5, -6, MQTT-3.1.4-2, -4]
func (st *sessionTable) ownSession(
	ctx context.Context, c *conn, in *login, charges *loginCharges,
) (heldSession, error) {
	sub, isNew, err := st.Acquire(ctx, c.sessionKey())
	if err != nil {
		return heldSession{}, err
	}
	held, old := heldSession{sub: sub, isNew: isNew}, sub.conn.Load()
	err = st.admit(ctx, c, in, held, charges)
	if err == nil && old != nil {
		// The old connection first handles what has arrived, for example its DISCONNECT.
		old.readRest(ctx)
		old.Close(mqtt.SessionTakenOver) // [MQTT-3.1.4-3]
		err = old.awaitGone(ctx)
	}
	if err != nil {
		st.giveBackSession(c, held)
		st.Release(sub)
		return heldSession{}, err
	}
	if isNew {
		return held, nil
	}
	return st.replaceSession(sub, old, in.connect.CleanStart), nil
}

// admit returns why c may not have a session. Otherwise it counts both against the limits.
func (st *sessionTable) admit(
	ctx context.Context, c *conn, in *login, held heldSession, charges *loginCharges,
) error {
	sub, old := held.sub, held.sub.conn.Load()
	if sub.mailbox.Load() != nil || st.router.isParked(sub) {
		return errReservedID
	}
	if err := c.checkCurrent(ctx, in); err != nil { // The wait for the session may have been long.
		return err
	}
	// Nobody can change the session now. In a cluster this would be too late, after the claim.
	if !held.isNew && !st.mode.inCluster() {
		if err := c.checkClientID(ctx, in); err != nil {
			return err
		}
	}
	entry := ExistingSession
	// A ticket shows that another broker has accepted the connection. A CONNECT that has waited
	// while a later one got the session must not take it back.
	switch {
	case in.ticket != nil:
		entry = AcceptedBefore
	case isOvertakenBy(c, old):
		return sessiontable.ErrSuperseded
	case held.isNew:
		entry = NewSession
	}
	if err := charges.enter(c, sub, entry); err != nil {
		return err
	}
	if err := c.takeSlot(old); err != nil || !held.isNew {
		return err
	}
	return st.takeSlot(sub)
}

// replaceSession ends the use of the session by old, which may be nil. After that old stages
// nothing more, so all later commands reach the store after those of old.
//
// If the session ends with old, has expired, or must not be used because of Clean Start,
// replaceSession returns a new session, which takes over the place in MaxSessions.
func (st *sessionTable) replaceSession(sub *subscriber, old *conn, clean bool) heldSession {
	var held heldSession
	sub.hasSlot = false // keeps the place in MaxSessions for the session that is returned
	if old != nil {
		st.leave(sub, old)
	}
	if !sub.state.HasEnded() {
		st.publishDue(sub) // the session has just been recovered, and the timer has not ended yet
	}
	if !sub.state.HasEnded() && (clean || sub.expired(time.Now())) {
		// The Attach that follows ends the session in the store. So CONNACK is sent only after
		// that.
		held.replacesStored = sub.Ref() != 0
		st.beginRemoval(sub) // [MQTT-3.1.2-4]
	}
	held.isNew = sub.state.HasEnded()
	if held.isNew {
		sub = st.Renew(sub)
	}
	sub.hasSlot = true
	held.sub = sub
	return held
}

// giveBackSession undoes ownSession for a connection that is refused.
func (st *sessionTable) giveBackSession(c *conn, held heldSession) {
	sub := held.sub
	if held.isNew {
		st.Remove(sub)
		st.releaseSlot(sub)
		sub.useMeter(nil)
	}
	c.releaseSlot()
}

// attachStore asks the store for the session, if the session is stored or must be stored, or if the
// store may still have an earlier one. ConnectTimeout does not limit this call, because the client
// cannot influence how long a store takes. [MQTT-3.1.2-7]
func (st *sessionTable) attachStore(c *conn, held heldSession) (store.Attached, error) {
	sub := held.sub
	pending := st.mode.removals(sub.key)
	ended := pending.Find(sub.key)
	if c.expiry == 0 && sub.Ref() == 0 && !held.replacesStored && ended == 0 {
		return store.Attached{}, nil
	}
	if sub.Ref() == 0 && c.expiry > 0 && st.isFull() {
		return store.Attached{}, errStoreFull
	}
	a := store.Attach{
		ClientID: c.client.ID, MountPoint: c.ns.MountPoint, Clean: held.isNew, Keep: c.expiry > 0,
		Expiry: c.expiry, Now: clock.Now(), Owner: sub, Username: c.client.Username,
		KnowsUser: true,
	}
	if away := sub.away.Load(); away != nil && !away.due.IsZero() {
		a.Now = time.Time{} // it has not expired, even if the store has a date from before a jump
	}
	if w := c.will(); w != nil {
		a.Will = &w.Will
	}
	at, err := st.attachAndWait(a)
	if err != nil {
		return at, err
	}
	pending.Confirm(sub.key, ended)
	if !held.isNew && at.Ref != sub.Ref() {
		return at, errSessionLost
	}
	return at, nil
}

// detach releases the session after the connection has ended. If another connection has taken over
// the session, that one has already done this.
func (st *sessionTable) detach(c *conn) {
	if sub := c.sub; st.Hold(sub) {
		defer st.Release(sub)
		if sub.conn.Load() != c {
			return
		}
		// The will is work for the client's account, so it waits for a turn and for the store.
		if c.Meter != nil && c.will() != nil {
			defer c.charges().awaitWillTurn(st.ctx).End()
		}
		st.leave(sub, c)
	}
}

// leave updates a session when its connection ends. It publishes the will or sets the time for it,
// and it ends the session or sets its expiry time. The caller holds sub. [MQTT-3.1.2-23,
// MQTT-4.1.0-1, -2]
func (st *sessionTable) leave(sub *subscriber, c *conn) {
	sub.conn.Store(nil)
	st.mode.notePresence(sub)
	st.mode.release(c)
	c.releaseSlot()
	if a := sub.limits.Load(); a != nil {
		a.Leave()
	}
	retained := c.takeBacklog()
	leaveFeeds(c)
	// A connection that is moving gets time to arrive before its will and its expiry are due.
	var grace uint32
	if c.handedOver() {
		grace = relay.GraceSeconds
	}
	w, expiry := c.will(), max(c.expiry, grace)
	if errors.Is(c.closeCause(), errDisconnect) {
		w = nil // [MQTT-3.1.2-10]
	}
	sub.limits.Load().chargeWill(c, w)
	now := time.Now()
	if sub.Ref() == 0 && sub.linkMailbox() != nil {
		return // The Link must learn which retained messages change until its next connection.
	}
	if sub.Ref() == 0 || c.expiry == 0 {
		st.mode.endWill(c, sub, w)
		st.removeSession(sub, c)
		st.orphans.add(0, c.orphans(), func() {})
		return
	}
	if w != nil && max(w.Delay, grace) == 0 {
		st.wills.publishWill(w, sub)
		w = nil
	}
	left := &away{since: now, cause: c.endCause(), username: c.client.Username, knowsUser: true}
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
	bt := st.newBatch()
	defer bt.finish(nil)
	// The store gets the unsent retained messages, how far the queue was sent, and the deadlines.
	c.queueRest(bt, retained)
	c.markSent(bt)
	left.stageDetach(bt, sub, expiry)
	st.setTimer(sub, left.next())
}

// endSession removes a session and its subscriptions from the broker, but not from the store. A
// will that is still delayed is published now [MQTT-3.1.3-9]. The caller holds sub. [MQTT-3.1.2-7,
// MQTT-4.8.2-5]
func (st *sessionTable) endSession(sub *subscriber) {
	st.setTimer(sub, time.Time{})
	for _, filter := range sub.filters.Clear() {
		st.router.unsubscribe(sub, filter)
	}
	st.Remove(sub)
	st.releaseSlot(sub)
	sub.setLimits(nil)
	sub.useMeter(nil)
	st.ledger.Forget(sub)
	if sub.long.Load() != nil {
		st.afterCommit.trim(sub) // The trimmer no longer counts the queue.
	}
	if away := sub.away.Load(); away != nil {
		w := away.will
		away.will = nil
		st.wills.publishWill(w, sub)
	}
}

// removeSession removes a session from the broker and from the store. c is the connection whose end
// also ends the session, or nil. The caller holds sub.
func (st *sessionTable) removeSession(sub *subscriber, c *conn) {
	st.beginRemoval(sub)
	if sub.Ref() != 0 {
		bt := st.newBatch()
		defer bt.finish(nil)
		if c != nil {
			c.markSent(bt)
		}
		bt.stageRemoval(sub.key, sub.Ref())
	}
}

// beginRemoval ends a session in memory. The caller holds sub, and has the store remove it next.
// Until the store confirms that, a new session of the client must wait for the store. The ticket of
// the session and the cursors of its feeds are deleted, too.
func (st *sessionTable) beginRemoval(sub *subscriber) {
	if sub.Ref() != 0 {
		st.mode.removals(sub.key).Add(sub.key, sub.Ref())
	}
	st.mode.voidTicket(sub)
	st.deleteCursors(sub)
	st.endSession(sub)
}

// forgetSession removes a session from this broker alone, because another one continues with it. It
// closes the session's connection or mailbox, and publishes no will. The caller holds sub.
func (st *sessionTable) forgetSession(sub *subscriber) {
	if box := sub.mailbox.Load(); box != nil {
		box.release()
	}
	if c := sub.conn.Load(); c != nil {
		sub.conn.Store(nil)
		st.mode.release(c)
		c.releaseSlot()
		c.takeBacklog()
		c.Close(ownership.ErrMoved)
	}
	if away := sub.away.Load(); away != nil {
		away.will = nil // the new owner publishes it
	}
	st.endSession(sub)
}

// restore is the function Session of store.Recovery. It adds a session that the store has kept.
func (st *sessionTable) restore(s store.Session) error {
	sub, fresh, err := st.Acquire(st.ctx, store.Key(s.ClientID, s.MountPoint))
	// the client has connected meanwhile, and is refused
	for errors.Is(err, sessiontable.ErrSuperseded) {
		sub, fresh, err = st.Acquire(st.ctx, store.Key(s.ClientID, s.MountPoint))
	}
	switch {
	case st.ctx.Err() != nil:
		return nil // the broker needs no sessions any more
	case err != nil:
		return err
	}
	defer func() { st.Release(sub) }()
	switch {
	case fresh:
	case !st.mode.inCluster():
		return fmt.Errorf("the session of client %q is there already", s.ClientID)
	case sub.Ref() == 0: // the client has begun a new session, and no broker had this one then
		st.mode.discardStored(s.Ref)
		return nil
	default:
		st.forgetSession(sub)
		sub = st.Renew(sub)
	}
	st.counters.sessions.Add(1)
	sub.hasSlot = true
	left := &away{restored: true, username: s.Username, knowsUser: s.KnowsUser}
	// In a cluster the client may still be connected, and come with a ticket.
	left.moving.Store(st.mode.inCluster())
	if !s.AbandonedAt.IsZero() {
		left.since = clock.Instant(s.AbandonedAt)
	}
	if !s.LeftAt.IsZero() {
		left.leftAt.Store(s.LeftAt.UnixMilli())
	}
	left.resumeExpiry(s.ExpiresAt, seconds(s.Expiry))
	sub.setRef(s.Ref)
	st.ledger.MarkUncertain(sub)
	sub.restoreMeter(st.ledger.Memory, &s)
	// The store does not have the client's version. One copy for overlapping filters is right for
	// all versions, unless the subscriptions differ in more than their QoS.
	sub.isBeforeV5.Store(!slices.ContainsFunc(s.Subscriptions, needsOwnCopy))
	for _, f := range s.Subscriptions {
		st.router.subscribe(sub, f)
	}
	if s.Will != nil {
		left.will = storedWill(s.Will)
		left.will.client.ID = s.ClientID
		left.resumeWill(s.Will.At)
	}
	sub.away.Store(left)
	if !st.mode.inCluster() { // otherwise gainShard does it
		st.setTimer(sub, left.next())
	}
	return nil
}

// needsOwnCopy reports whether a subscription has an identifier, or an option of MQTT 5.0 that a
// bridge of an earlier version does not get too.
func needsOwnCopy(s store.Subscription) bool {
	options := mqtt.SubscribeOptions(s.Options)
	return s.ID != 0 || options.NoLocal() != options.RetainAsPublished()
}

// stageRemoval has the store remove a session after beginRemoval. The channel gets the result of
// the commit, and need not be read.
func (bt *batch) stageRemoval(key string, ref store.Ref) <-chan error {
	pending := bt.env.mode.removals(key)
	done := make(chan error, 1)
	bt.stage().Remove(ref)
	bt.commit.then = func(err error) {
		if err == nil {
			pending.Confirm(key, ref)
		}
		done <- err
	}
	return done
}

// connOf returns the connection of the session with this store.Key, or nil if the session has none.
func (st *sessionTable) connOf(key string) *conn {
	if sub := st.Find(key); sub != nil {
		return sub.conn.Load()
	}
	return nil
}

// connOfClient returns nil if the client is not connected any more.
func (st *sessionTable) connOfClient(client *Client) *conn {
	conns := st.connsOf(client.ID)
	if t := client.Tenant; t != nil {
		conns = []*conn{st.connOf(store.Key(client.ID, TenantPrefix(t.Name)))}
	}
	for _, c := range conns {
		if c != nil && c.client == client {
			return c
		}
	}
	return nil
}

// connsOf returns the connections with a client id. There is at most one for each mount point.
func (st *sessionTable) connsOf(clientID string) []*conn {
	var conns []*conn
	add := func(point string) {
		if c := st.connOf(store.Key(clientID, point)); c != nil && !slices.Contains(conns, c) {
			conns = append(conns, c)
		}
	}
	add("")
	for _, m := range st.mounts.All() {
		add(m.Point)
	}
	return conns
}
