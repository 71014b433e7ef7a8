package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"
	"unsafe"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A Session is a session for operators, who look at it and act on it. Its client may be connected
// or not. The methods return what is so at the time of the call. After the end of the session they
// return zeros, and what changes the session returns ErrNoSession.
type Session struct {
	b   *Broker
	sub *subscriber
}

// ErrNoSession is the error for a session that does not exist, or not any more.
var ErrNoSession = errors.New("broker: there is no such session")

// Sessions returns all sessions, in no order. It takes no snapshot: sessions that begin or end
// meanwhile may be there or not. The loop may take its time, because no lock is held.
func (b *Broker) Sessions() iter.Seq[Session] { return b.SessionParts(1)[0] }

// SessionParts returns all sessions in n parts, so that several goroutines can look at them at
// once. The rest is as for Sessions.
func (b *Broker) SessionParts(n int) []iter.Seq[Session] {
	parts := make([]iter.Seq[Session], n)
	for part := range parts {
		parts[part] = func(yield func(Session) bool) {
			l := sessionLists.Get().(*sessionList)
			defer l.free()
			l.all = b.sessions.Part(l.all, part, n)
			for _, sub := range l.byAddress() {
				if !yield(Session{b, sub}) {
					return
				}
			}
		}
	}
	return parts
}

// sessionList is the memory for a loop over sessions. It is used again, because the metrics have
// such a loop each second, and an idle broker must make no garbage.
type sessionList struct{ all, sorted []*subscriber }

var sessionLists = sync.Pool{New: func() any { return new(sessionList) }}

// free returns l to the pool, where it keeps no session in memory.
func (l *sessionList) free() {
	clear(l.all)
	clear(l.sorted)
	sessionLists.Put(l)
}

// addressRanges is how many parts of the memory byAddress tells apart.
const addressRanges = 4096

// byAddress returns the sessions in the order of their addresses, more or less. What belongs
// to clients that have connected one after the other is mostly side by side there. So a loop over a
// million of them needs half the time in this order.
func (l *sessionList) byAddress() []*subscriber {
	all := l.all
	if sizes.Simulated { // Addresses differ between two runs of a plan, and its history must not.
		return all
	}
	first, last := ^uintptr(0), uintptr(0)
	for _, sub := range all {
		at := uintptr(unsafe.Pointer(sub))
		first, last = min(first, at), max(last, at)
	}
	size := (last-first)/addressRanges + 1
	rangeOf := func(sub *subscriber) uintptr {
		return (uintptr(unsafe.Pointer(sub)) - first) / size
	}
	var begins [addressRanges + 1]int // where the sessions of each range begin in the result
	for _, sub := range all {
		begins[rangeOf(sub)+1]++
	}
	for i := range addressRanges {
		begins[i+1] += begins[i]
	}
	l.sorted = slices.Grow(l.sorted[:0], len(all))[:len(all)]
	for _, sub := range all {
		r := rangeOf(sub)
		l.sorted[begins[r]] = sub
		begins[r]++
	}
	return l.sorted
}

// Session returns the session of a client id. The mount point is that of the client's listener, and
// mostly empty.
func (b *Broker) Session(clientID, mountPoint string) (Session, bool) {
	sub := b.sessions.Find(store.Key(clientID, mountPoint))
	return Session{b, sub}, sub != nil
}

// ID returns the client id.
func (s Session) ID() string { return s.sub.clientID() }

// Key returns the client id and the mount point. No other session has the same two.
func (s Session) Key() (clientID, mountPoint string) { return store.SplitKey(s.sub.key) }

// MountPoint returns the mount point of the listener that the client uses.
func (s Session) MountPoint() string {
	_, point := store.SplitKey(s.sub.key)
	return point
}

// Internal reports whether the session belongs to the program itself: to a [Consumer] or a [Link].
func (s Session) Internal() bool { return s.sub.mailbox.Load() != nil }

// Stored reports whether the session outlives its connection.
func (s Session) Stored() bool { return s.sub.Ref() != 0 }

// Client returns the client that is connected, or nil if none is.
func (s Session) Client() *Client {
	if c := s.sub.conn.Load(); c != nil {
		return c.client
	}
	return nil
}

// Username returns that of the client which has the session, or had it last. It is empty for an
// anonymous client. isKnown is false if the store has kept the session without it.
func (s Session) Username() (name string, isKnown bool) {
	if c := s.Client(); c != nil {
		return c.Username, true
	}
	if away := s.sub.away.Load(); away != nil {
		return away.username, away.knowsUser
	}
	return "", false
}

// Expiry returns the Session Expiry Interval of the connected client, in seconds, or 0.
func (s Session) Expiry() uint32 {
	c := s.sub.conn.Load()
	if c == nil {
		return 0
	}
	c.Lock()
	defer c.Unlock()
	return c.expiry
}

// Absence describes a session whose client is not connected.
type Absence struct {
	Since    time.Time // zero: before the start of the broker
	Cause    error     // why the connection ended; nil after DISCONNECT, and if Since is not known
	Username string
	Expires  time.Time // when the session ends; zero: never
	// Restored says that the client left before this broker got the session from the store. Cause
	// is then not known, and Username only if the store has kept it. Since is known only if the
	// session expires, or if the client was still connected when a broker of a cluster lost it.
	Restored bool
}

// Absence returns since when the client is away, and why. ok is false while it is connected.
func (s Session) Absence() (a Absence, ok bool) {
	away := s.sub.away.Load()
	if away == nil {
		return a, false
	}
	return Absence{
		Since: clock.Date(away.since), Cause: away.cause, Username: away.username,
		Expires: clock.Date(away.due), Restored: away.restored,
	}, true
}

// Subscriptions returns the subscriptions of the session, in no order. The filters are those inside
// the broker, with the mount point.
func (s Session) Subscriptions() []store.Subscription {
	filters := s.sub.filters.All()
	all := make([]store.Subscription, 0, len(filters))
	for _, filter := range filters {
		if has, ok := s.b.router.Find(s.sub, filter); ok {
			options := shownOptions(has.Options)
			all = append(all, store.Subscription{Filter: filter, Options: options, ID: has.ID})
		}
	}
	return all
}

// CountSubscriptions returns how many subscriptions the session has, and how many are shared.
func (s Session) CountSubscriptions() (all, shared int) { return s.sub.filters.Count() }

// Traffic counts the messages of a session since the broker has started. If the session is not
// stored, it counts them since the client has connected.
type Traffic struct {
	Received, Sent           uint64 // messages from the client and to it
	ReceivedBytes, SentBytes uint64 // their payloads
	ReceivedRate, SentRate   float64
	Refused                  uint32 // messages not accepted from the client
	Dropped                  uint32 // messages not delivered to the client
}

// tally returns what the session counts, or nil if it cannot count anything now.
func (s *subscriber) tally() *session.Tally {
	if c := s.conn.Load(); c != nil {
		return c.sess.Count()
	}
	away := s.away.Load()
	if away == nil {
		return nil
	}
	t := away.tally.Load()
	if t == nil {
		t = new(session.Tally)
		if !away.tally.CompareAndSwap(nil, t) {
			t = away.tally.Load()
		}
	}
	return t
}

// Traffic returns what the session has received and sent. The rates are those of the last seconds.
func (s Session) Traffic(now time.Time) Traffic {
	if c := s.sub.conn.Load(); c != nil {
		t := c.sess.Tally()
		if t == nil {
			return Traffic{}
		}
		c.Lock()
		defer c.Unlock()
		if s.sub.conn.Load() == c { // otherwise the next connection may be writing to t
			out := trafficOf(t, countedOf(t))
			now = clock.Steady(now)
			out.ReceivedRate, out.SentRate = t.In.Rate(now), t.Out.Rate(now)
			return out
		}
	}
	if away := s.sub.away.Load(); away != nil {
		if t := away.tally.Load(); t != nil {
			return trafficOf(t, cmp.Or(away.counted, &counted{}))
		}
	}
	return Traffic{}
}

func trafficOf(t *session.Tally, n *counted) Traffic {
	return Traffic{
		Received: n.received, ReceivedBytes: n.receivedBytes, Refused: t.In.Dropped.Load(),
		Sent: n.sent, SentBytes: n.sentBytes, Dropped: t.Out.Dropped.Load(),
	}
}

// Queue describes the messages that a client has not got or not acknowledged.
type Queue struct {
	store.Waiting     // not sent yet
	InFlight      int // sent at QoS 1 or 2, and not acknowledged; 0 while the client is away
	Buffered      int // bytes that wait for the client's socket
}

// Queue returns how much waits for the client. It may wait for a disk if the client is not
// connected.
func (s Session) Queue() (q Queue, err error) {
	if c := s.sub.conn.Load(); c != nil {
		c.Lock()
		q.InFlight, q.Buffered = c.sess.InFlight(), c.Buffered()
		q.Messages, q.Bytes = c.sess.Waiting(), c.sess.WaitingBytes()
		c.Unlock()
	}
	if s.sub.Ref() != 0 {
		q.Waiting, err = s.b.store.Waiting(s.sub.Ref())
	}
	return q, err
}

// QueueLimit returns the limit that is set for what may wait for the client. A limit of 0 means
// that there is none. [Session.QueueRoom] tells how far the queue can then grow.
func (s Session) QueueLimit() store.Limit { return s.sub.queueBound(s.b.options.Load()).limit }

// CountStored returns exactly how many messages the store has for the session. It reads them all.
func (s Session) CountStored() (n int, _ error) {
	buffer := make([]store.Delivery, 0, 256)
	for last := uint64(0); ; {
		part, err := s.Peek(last, buffer)
		n += len(part)
		if err != nil || len(part) < cap(buffer) {
			return n, err
		}
		last = part[len(part)-1].Ordinal
	}
}

// Peek appends the messages of the queue to dst, up to its capacity, without changing the queue:
// those with an ordinal above after. The first ones may be in flight. Peek may wait for a disk. A
// session that is not stored shows nothing.
func (s Session) Peek(after uint64, dst []store.Delivery) ([]store.Delivery, error) {
	if s.sub.Ref() == 0 {
		return dst, nil
	}
	return s.b.store.Peek(s.sub.Ref(), after, dst)
}

// hold holds the session, so that no connection begins to use it or ends. It fails for a mailbox
// that is open or parked.
func (s Session) hold() error {
	if err := s.holdClosed(); err != nil {
		return err
	}
	if s.Parked() {
		s.b.sessions.Release(s.sub)
		return fmt.Errorf("%w: %s", ErrMailboxInUse, s.ID())
	}
	return nil
}

// holdClosed is like hold, but it also holds a mailbox that is parked.
func (s Session) holdClosed() error {
	if !s.b.sessions.Hold(s.sub) {
		return ErrNoSession
	}
	if s.Internal() {
		s.b.sessions.Release(s.sub)
		return fmt.Errorf("%w: %s", ErrMailboxInUse, s.ID())
	}
	return nil
}

// Disconnect closes the connection for a cause, which is as for Broker.Disconnect, and reports
// whether there was one. The session stays, if it is stored.
func (s Session) Disconnect(cause error) bool {
	c := s.sub.conn.Load()
	if c != nil {
		c.Close(administrative(cause))
	}
	return c != nil
}

// Remove ends the session with everything that waits in it. If the client is connected, Remove
// first closes its connection for the cause.
func (s Session) Remove(ctx context.Context, cause error) error {
	if err := s.hold(); err != nil {
		return err
	}
	defer s.b.sessions.Release(s.sub)
	if err := s.closeConnection(ctx, cause); err != nil || s.sub.state.HasEnded() {
		return err
	}
	s.b.sessions.removeSession(s.sub, nil)
	return nil
}

// Revoke is Remove for the session of a user who no longer exists. A will that is still delayed is
// dropped. The error is ErrNoSession unless the session still has one of the usernames.
func (s Session) Revoke(ctx context.Context, usernames []string, cause error) error {
	if err := s.hold(); err != nil {
		return err
	}
	defer s.b.sessions.Release(s.sub)
	if name, _ := s.Username(); !slices.Contains(usernames, name) {
		return ErrNoSession
	}
	if err := s.closeConnection(ctx, cause); err != nil || s.sub.state.HasEnded() {
		return err
	}
	if away := s.sub.away.Load(); away != nil && away.will != nil {
		s.b.lose(away.will.client.tenantKey(), DropUnauthorized, away.will.Message.Topic)
		away.will = nil
	}
	s.b.sessions.removeSession(s.sub, nil)
	return nil
}

// closeConnection ends the connection, if there is one. The caller holds the session.
func (s Session) closeConnection(ctx context.Context, cause error) error {
	c := s.sub.conn.Load()
	if c == nil {
		return nil
	}
	c.Close(administrative(cause))
	if err := c.awaitGone(ctx); err != nil {
		return err
	}
	s.b.sessions.leave(s.sub, c)
	return nil
}

// clearChunk is how many messages one transaction removes from a queue.
func clearChunk() int { return sizes.Choose("cleared messages", 512, 1) }

// ClearQueue removes the messages that wait for the client, but not those in flight. It returns how
// many it has removed. It may wait for a disk.
func (s Session) ClearQueue() (n int, err error) {
	if err := s.hold(); err != nil {
		return 0, err
	}
	defer s.b.sessions.Release(s.sub)
	if s.sub.Ref() == 0 {
		if c := s.sub.conn.Load(); c != nil {
			c.Lock()
			defer c.Unlock()
			return c.sess.DropWaiting(), nil
		}
		return 0, nil
	}
	some := make([]store.Delivery, 0, clearChunk())
	for after := uint64(0); ; {
		some, err = s.b.store.Peek(s.sub.Ref(), after, some[:0])
		if err != nil || len(some) == 0 {
			return n, err
		}
		after = some[len(some)-1].Ordinal
		n += s.b.sessions.settleQueued(s.sub, some)
	}
}

// settleQueued removes those of the deliveries that were not sent. It returns how many.
func (st *sessionTable) settleQueued(sub *subscriber, some []store.Delivery) (n int) {
	bt := st.newBatch()
	defer bt.finish(nil)
	for i := range some {
		if some[i].State == store.Queued {
			bt.stage().Settle(sub.Ref(), some[i].Ordinal)
			st.ledger.Dequeued(sub, some[i].Message)
			n++
		}
	}
	return n
}

// Subscribe adds a subscription, as if the client had subscribed, or replaces one. The filter is
// that of the client, without the mount point. The Authorizer is not asked, but decides about each
// message. If the client is connected, it gets the retained messages. If the limits of its tenant
// leave no room, the error wraps mqtt.QuotaExceeded.
func (s Session) Subscribe(o store.Subscription) error {
	if err := topic.ValidFilter(o.Filter); err != nil {
		return fmt.Errorf("filter %q: %w", o.Filter, err)
	}
	if err := s.hold(); err != nil {
		return err
	}
	defer s.b.sessions.Release(s.sub)
	_, unshared, _ := topic.SplitShare(o.Filter)
	if s.b.options.Load().reservedByFeed(s.Tenant(), unshared) {
		return fmt.Errorf("only the client itself can subscribe to %q: %w", o.Filter,
			mqtt.TopicFilterInvalid)
	}
	o.Filter, o.Options = mount.Filter(s.MountPoint(), o.Filter), shownOptions(o.Options)
	if len(o.Filter) > topic.MaxBytes {
		return mqtt.TopicFilterInvalid
	}
	c := s.sub.conn.Load()
	if c != nil {
		a := c.toSubscribe(o.Filter, mqtt.SubscribeOptions(o.Options))
		if err := c.consult(s.b.ctx, a); err != nil {
			return err
		}
	}
	if err := s.checkTenantLimits(o.Filter); err != nil {
		return err
	}
	bt := s.b.newBatch()
	defer bt.finish(nil)
	s.b.router.addSubscription(bt, s.sub, o)
	_, _, shared := topic.SplitShare(o.Filter)
	if c == nil || shared || mqtt.SubscribeOptions(o.Options).RetainHandling() == 2 {
		return nil
	}
	c.Lock()
	defer c.Unlock()
	if c.phase == session.Live {
		c.searchRetained(o.Filter, mqtt.SubscribeOptions(o.Options), o.ID)
		c.pump(bt)
	}
	return nil
}

// Unsubscribe ends a subscription, and reports whether there was one. The filter is as for
// Subscribe.
func (s Session) Unsubscribe(filter string) (bool, error) {
	if err := s.hold(); err != nil {
		return false, err
	}
	defer s.b.sessions.Release(s.sub)
	filter = mount.Filter(s.MountPoint(), filter)
	bt := s.b.newBatch()
	defer bt.finish(nil)
	if !s.b.router.removeSubscription(bt, s.sub, filter) {
		return false, nil
	}
	if c := s.sub.conn.Load(); c != nil {
		c.endSearch(filter)
	}
	return true, nil
}
