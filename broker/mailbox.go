package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A mailbox is a session of the program that the broker is part of. It has subscriptions and a
// queue, like the session of a client, but no client can use it. A [Consumer] takes the messages
// out of it, or a [Link] sends them to another broker.
type mailbox struct {
	b   *Broker
	sub *subscriber
	o   MailboxOptions
	// gets the messages; nil: a Link, which gets them only while it is connected
	consumer *Consumer
	log      *Log // It is nil unless the mailbox is that of a Log.
	// term is that in which the mailbox was opened. It is nil if no other broker can get it.
	term *ownership.Term

	// ordinals: of the newest delivery in the queue, and of the last one that has left it
	newest, taken atomic.Uint64
	full          atomic.Bool // the mailbox counts in capacity.fullMailboxes

	// Only a Link uses these. The copies of retained messages in its queue take no room from other
	// messages.
	record        *link.Record
	transfer      link.Transfer
	roomForCopies atomic.Int32
}

// MailboxOptions describe the session of a [Consumer] or of a [Link].
type MailboxOptions struct {
	// ID is the client id of the session, which hooks and events get. No client can use it as long
	// as the mailbox is open. Ids that begin with one of ReservedIDs are never for clients.
	ID string
	// Filters are the subscriptions. They replace those that the session has from an earlier time.
	Filters []store.Subscription
	// Stored says that messages at QoS 1 and 2 wait in the Store. So a message that the broker has
	// acknowledged is not lost if the process ends. Otherwise all messages are only in memory.
	Stored bool
	// MaxMessages and MaxBytes limit what waits. Zero: as for clients (Limits.MaxQueuedMessages and
	// MaxQueuedBytes). None: no limit. If one is set, and for each Link, at least 4 GiB may wait
	// while the mailbox is closed.
	MaxMessages int
	MaxBytes    int64
	// Floor, if it is not zero, also bounds the mailbox by room. Above so many messages or bytes, a
	// mailbox that holds more than is still free displaces its oldest messages. With Refuse, the
	// floor is the limit.
	Floor store.Limit
	// Refuse says what happens to a message at QoS 1 or 2 if the mailbox is full. Without Refuse,
	// the mailbox does not get it, and the broker counts a drop. With Refuse, the broker does not
	// accept the message from its publisher, who may send it again later. A v5 client gets the
	// reason code QuotaExceeded, and an older one no acknowledgement. MaxBytes has no effect then.
	//
	// In a cluster, other brokers refuse messages only after [Broker.SetFullElsewhere]. The mailbox
	// gets those that they accept while it is full, until 4 GiB wait in it.
	Refuse bool
	// Filled, if it is set, is called when a mailbox with Refuse is opened, or gets a message, and
	// is full then. It must not wait.
	Filled func()
	// Match, if it is set, is asked about each message that the filters match, before the message
	// is stored. The mailbox gets only messages for which Match returns true. Match is called while
	// the broker routes, so it must be fast, and must not wait. m is valid only during the call.
	Match func(m *store.Message, memo *Memo) bool
	// Exempt, if it is set, reports whether a message is stored although the mailbox is full.
	Exempt func(m *store.Message) bool
	// TwoWay, if it is set, selects the topics that the other broker of a Link sends, too. Their
	// retained messages are sent again only if this broker has changed them. It must not wait.
	TwoWay func(topic string) bool
	// RemoteFilters has what the Filters of a Link stand for at the other broker, where that
	// differs. If it changes, the other broker gets all retained messages of the filter.
	RemoteFilters map[string]string
	// Once says that the mailbox gets one copy of a message, even if several filters match.
	Once bool
	// StoreQoS0 says that messages at QoS 0 wait in the Store, too.
	StoreQoS0 bool
	// MaxMemory limits the messages of a Consumer that are not in the Store, in bytes; 0: no limit
	// of their own.
	MaxMemory int64
	// Tenant names the tenant that the mailbox works for, if there is one. A full [Log] of a tenant
	// refuses only what the tenant's own clients and mailboxes publish, and misses other messages.
	Tenant string
}

// Memo lets the calls of Match about one message share work, such as decoding the payload.
type Memo struct {
	Value any  // stays from one message to the next, so that its memory can be used again
	Valid bool // false at the first call for a message
}

// Flags in the options of a mailbox's subscriptions, in the bits that MQTT does not use. The store
// keeps them, so they also count while the mailbox is closed.
const (
	storesQoS0 = 1 << 6
	ownLimit   = 1 << 7
)

// closedLimit is the floor of a mailbox with limits of its own while it is closed, as during a
// reload or a failover. More may wait in it than for a client, and new messages must not be dropped
// for that.
var closedLimit = store.Limit{Bytes: 4 << 30}

// isClosedMailbox reports whether a session is such a mailbox.
func (r *messageRouter) isClosedMailbox(sub *subscriber) bool {
	if sub.mailbox.Load() != nil {
		return false
	}
	// A Service gets its requests without a subscription.
	return strings.HasPrefix(sub.key, serviceIDs) || sub.receiver.Load() >= forMailbox &&
		slices.ContainsFunc(sub.filters.All(), func(filter string) bool {
			s, ok := r.Find(sub, filter)
			return ok && s.Options&ownLimit != 0 && !isFeedSubscription(s.Options)
		})
}

const serviceIDs = "$service/"

// ReservedIDs are the beginnings of client ids that clients cannot use.
var ReservedIDs = []string{"$bridge/", flowIDs, serviceIDs}

// Errors of mailboxes.
var (
	ErrMailboxInUse = errors.New("broker: the client id is in use")
	// ErrMailboxClosed is the error for work with a mailbox that is closed, or that another broker
	// of the cluster has now.
	ErrMailboxClosed = errors.New("broker: the mailbox is closed, or another broker has it")
	errReservedID    = fmt.Errorf("the client id is reserved for the broker: %w",
		mqtt.ClientIdentifierNotValid)
)

func isReservedID(id string) bool {
	for _, prefix := range ReservedIDs {
		if strings.HasPrefix(id, prefix) {
			return true
		}
	}
	return false
}

func (o *MailboxOptions) check() error {
	if o.ID == "" || strings.ContainsRune(o.ID, 0) {
		return fmt.Errorf("broker: %q is not a client id", o.ID)
	}
	for _, s := range o.Filters {
		if err := topic.ValidFilter(s.Filter); err != nil {
			return fmt.Errorf("broker: filter %q: %w", s.Filter, err)
		}
	}
	return nil
}

// subscriptions returns the filters with the flags that stand for the other options.
func (o *MailboxOptions) subscriptions() []store.Subscription {
	all := slices.Clone(o.Filters)
	for i := range all {
		if o.StoreQoS0 {
			all[i].Options |= storesQoS0
		}
		if o.MaxMessages != 0 || o.MaxBytes != 0 || o.Floor != (store.Limit{}) {
			all[i].Options |= ownLimit
		}
	}
	return all
}

// openMailbox opens the session of a Consumer or of a Link. The caller must hold it until release
// is called. In a cluster, only one broker can open a stored one: see RunOnOne. There release waits
// until all brokers know the subscriptions.
func (b *Broker) openMailbox(ctx context.Context, m *mailbox) (release func(), err error) {
	// As for a client, a stored session cannot begin while the store can write nothing.
	if err := b.Stalled(); err != nil && m.o.Stored {
		return nil, err
	}
	if err := m.o.check(); err != nil {
		return nil, err
	}
	sub, fresh, err := b.sessions.Acquire(ctx, m.o.ID)
	if err != nil {
		return nil, err
	}
	before := sub.mailbox.Load()
	if before != nil && !m.follows(before) || sub.conn.Load() != nil {
		b.sessions.Release(sub)
		return nil, fmt.Errorf("%w: %s", ErrMailboxInUse, m.o.ID)
	}
	// A mailbox in memory starts empty, so an earlier session with its id ends.
	if !fresh && !m.o.Stored {
		b.sessions.removeSession(sub, nil)
		sub, fresh = b.sessions.Renew(sub), true
	}
	if fresh {
		b.counters.sessions.Add(1)
		sub.hasSlot = true
	}
	m.b, m.sub = b, sub
	if m.o.Stored {
		at, err := b.attachAndWait(store.Attach{
			ClientID: m.o.ID, Keep: true, Expiry: store.ExpiryNever, Now: clock.Now(), Owner: sub,
		})
		if err == nil && !fresh && at.Ref != sub.Ref() {
			err = errSessionLost
		}
		if err != nil {
			if fresh {
				b.sessions.Remove(sub)
				b.sessions.releaseSlot(sub)
			}
			b.sessions.Release(sub)
			return nil, err
		}
		sub.setRef(at.Ref)
		m.term = b.mode.termOf(sub)
		m.newest.Store(at.Newest)
		m.taken.Store(at.Sent)
	}
	b.sessions.setTimer(sub, time.Time{})
	sub.away.Store(nil)
	sub.isBeforeV5.Store(m.o.Once || m.consumer == nil) // a Link always gets one copy
	sub.receiveAsMailbox()
	if m.consumer == nil {
		m.record = sub.withLinkRecord()
	} else if long := sub.long.Load(); long != nil {
		long.linkRecord.Store(nil)
	}
	if sub.mailbox.Swap(m) == nil {
		b.counters.mailboxes.Add(1)
	}
	// The mailbox that m replaces must no longer count as full.
	if before != nil && before.full.CompareAndSwap(true, false) {
		b.capacity.fullMailboxes.Add(-1)
	}
	// The shard has moved meanwhile, and loseShard skips a session that is not stored yet.
	if m.o.Stored && !b.mode.owns(sub) {
		b.sessions.forgetSession(sub)
		b.sessions.Release(sub)
		return nil, ownership.ErrMoved
	}
	m.noteFull()
	b.router.ReturnToGroups(sub)
	b.mode.notePresence(sub)
	known := m.subscribe()
	return func() {
		b.sessions.Release(sub)
		select {
		case <-known:
		case <-ctx.Done():
		}
	}, nil
}

// follows reports whether m may take the place of a mailbox that is open. That is so for a stored
// Consumer that ConsumeAfter has made from the earlier one, whose queue in memory it shares.
func (m *mailbox) follows(before *mailbox) bool {
	return m.o.Stored && m.consumer != nil && before.consumer != nil &&
		m.consumer.unstored == before.consumer.unstored
}

// subscribe gives the session the subscriptions of the options, and no others. It returns a channel
// that is closed when all brokers of the cluster know them, or when the session is lost.
func (m *mailbox) subscribe() (known chan struct{}) {
	known = make(chan struct{})
	bt := m.b.newBatch()
	defer bt.finish(nil)
	wasParked := m.b.router.isParked(m.sub)
	wanted := make(map[string]bool, len(m.o.Filters))
	for _, s := range m.o.Filters {
		wanted[s.Filter] = true
	}
	for _, filter := range m.sub.filters.All() {
		if !wanted[filter] {
			m.b.router.removeSubscription(bt, m.sub, filter)
		}
	}
	if m.record != nil {
		m.noteNewFilters(bt, wasParked)
		m.record.Refit(m.refitChange)
	}
	for _, s := range m.o.subscriptions() {
		if m.record != nil { // After a restart, the session must be known for that of a Link.
			s.Options |= ownLimit
		}
		has, ok := m.b.router.Find(m.sub, s.Filter)
		if !ok || has.Options != s.Options || has.ID != s.ID {
			m.b.router.addSubscription(bt, m.sub, s)
		}
	}
	// Without a cluster there is no other broker to wait for.
	if !m.b.mode.announce(bt, false) {
		close(known)
		return known
	}
	bt.stage()
	bt.commit.then = func(error) { close(known) }
	return known
}

// close ends the use of the session. If it is stored, it stays in the store, and goes on to get
// messages, unless end is true. It does nothing if the mailbox is closed.
func (m *mailbox) close(end bool) {
	if !m.b.sessions.Hold(m.sub) {
		return
	}
	defer m.b.sessions.Release(m.sub)
	if !m.release() {
		return // it is closed already, and another mailbox may have the session now
	}
	// A stored session is detached only once: one that is away is detached already.
	if end || m.sub.Ref() == 0 {
		m.b.sessions.removeSession(m.sub, nil)
	} else if m.sub.away.Load() == nil {
		m.b.sessions.detachMailbox(m.sub)
	}
}

// release ends the use of the session. It returns false if the mailbox does not have the session
// any more. The caller holds the session.
func (m *mailbox) release() bool {
	if !m.sub.mailbox.CompareAndSwap(m, nil) {
		return false
	}
	m.b.counters.mailboxes.Add(-1)
	m.b.mode.notePresence(m.sub)
	if m.log != nil {
		close(m.log.closed)
	}
	if m.full.CompareAndSwap(true, false) {
		m.b.capacity.fullMailboxes.Add(-1)
	}
	return true
}

// isOpen reports whether the mailbox has its session.
func (m *mailbox) isOpen() bool { return m.sub.mailbox.Load() == m }

// detachMailbox makes the store keep the session without an owner, for ever. The caller holds sub.
func (st *sessionTable) detachMailbox(sub *subscriber) {
	bt := st.newBatch()
	defer bt.finish(nil)
	sub.away.Store(&away{since: bt.now})
	bt.stage().Detach(sub.Ref(), clock.Date(bt.now), store.ExpiryNever, time.Time{})
}

// RemoveSession ends the session with a client id, and everything that waits in it. It does nothing
// if a client or a mailbox uses the session. It is for the mailboxes of an earlier time that the
// program does not need any more.
func (b *Broker) RemoveSession(id string) {
	sub := b.sessions.Find(id)
	if sub == nil || !b.sessions.Hold(sub) {
		return
	}
	defer b.sessions.Release(sub)
	if sub.conn.Load() == nil && sub.mailbox.Load() == nil {
		b.sessions.removeSession(sub, nil)
	}
}

// wants reports whether the mailbox gets bt.message.
func (m *mailbox) wants(bt *batch) bool {
	return m.o.Match == nil || m.o.Match(bt.lentMessage(), &bt.memo)
}

// refuses reports whether bt.message must be refused if the mailbox is full. Any mailbox refuses
// what it wants, but a log has three exceptions. It stores a message that its Exempt selects. It
// misses one at QoS 0 or below $SYS, which nobody would send again. And a tenant's log misses one
// from outside the tenant, so that the tenant cannot block other publishers.
func (m *mailbox) refuses(bt *batch) bool {
	// The id tells a log, because m.log is nil for one that is full at another broker.
	if !strings.HasPrefix(m.o.ID, LogIDs) {
		return m.wants(bt)
	}
	return m.wants(bt) && bt.isRefusable() && !m.exempts(bt) && !m.isForeign(bt)
}

// isForeign reports whether bt.message is for the topics of the mailbox's tenant, and somebody else
// has published it.
func (m *mailbox) isForeign(bt *batch) bool {
	msg, tenant := &bt.message, m.o.Tenant
	if tenant == "" || bt.worksForTenant == tenant {
		return false
	}
	if name, _ := SplitTenant(msg.topic); string(name) != tenant {
		return false
	}
	if msg.publisher != nil {
		return msg.publisher.TenantName() != tenant
	}
	return mount.PublishingTenant(bt.lentMessage()) != tenant
}

func (m *mailbox) exempts(bt *batch) bool {
	return m.o.Exempt != nil && m.o.Exempt(bt.lentMessage())
}

// lentMessage returns bt.message without a copy of its payload. It is valid until the next message.
// The first call for a message also invalidates bt.memo.
func (bt *batch) lentMessage() *store.Message {
	msg := &bt.message
	if !msg.matched {
		msg.matched, bt.memo.Valid = true, false
		if msg.stored == nil {
			name := bt.lent.Topic // a publisher mostly repeats its topic
			if name != string(msg.topic) {
				name = string(msg.topic)
			}
			bt.describeMessage(&bt.lent)
			bt.lent.Topic = name
		}
	}
	return cmp.Or(msg.stored, &bt.lent)
}

// arrived records a delivery that the store has put into the queue.
func (m *mailbox) arrived(ordinal uint64, msg *store.Message) {
	if m.log != nil {
		m.log.arrived(ordinal, msg)
	}
	raise(&m.newest, ordinal)
	m.noteFull()
}

// noteFull marks the mailbox and calls Filled, if it is full and has Refuse. While any mailbox is
// marked, the broker checks each PUBLISH for whether it must be refused.
func (m *mailbox) noteFull() {
	if !m.o.Refuse || !m.isFull(m.b.options.Load()) {
		return
	}
	if m.full.CompareAndSwap(false, true) {
		m.b.capacity.fullMailboxes.Add(1)
	}
	if m.o.Filled != nil {
		m.o.Filled()
	}
}

// left records the ordinal of a delivery that has left the queue, and ends the refusals if there is
// room again. The next PUBLISH cannot be left to notice that, because clients that wait for room
// may publish nothing meanwhile.
func (m *mailbox) left(ordinal uint64) {
	raise(&m.taken, ordinal)
	m.noteNotFull()
}

// settleAndWait removes a delivery from the queue, and waits until that is durable.
func (m *mailbox) settleAndWait(ordinal uint64) error {
	done := make(chan error, 1)
	bt := m.b.newBatch()
	bt.stage().Settle(m.sub.Ref(), ordinal)
	bt.commit.term, bt.commit.then = m.term, func(err error) { done <- err }
	bt.finish(nil)
	if err := <-done; err != nil {
		return err
	}
	m.left(ordinal)
	return nil
}

// noteNotFull ends the effect of noteFull if the mailbox has room again.
func (m *mailbox) noteNotFull() {
	if m.full.Load() && !m.isFull(m.b.options.Load()) && m.full.CompareAndSwap(true, false) {
		m.b.capacity.fullMailboxes.Add(-1)
		m.noteFull() // a message may have arrived in between
	}
}

// waiting returns how many deliveries are in the queue of the store after the last one that has
// left it.
func (m *mailbox) waiting() int64 {
	taken := m.taken.Load() // first, because both only grow
	return int64(m.newest.Load() - taken)
}

func (m *mailbox) isFull(o *Options) bool {
	if m.log != nil {
		return m.log.Full()
	}
	limit := m.bound(o).limit.Messages
	return limit > 0 && m.waiting() >= int64(limit)
}

// raise sets n to the value to, unless n is higher.
func raise(n *atomic.Uint64, to uint64) {
	for old := n.Load(); to > old && !n.CompareAndSwap(old, to); old = n.Load() {
	}
}
