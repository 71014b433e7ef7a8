package broker

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/internal/lib/firstreceived"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A Link keeps the retained messages of the other broker up to date with a link.Record. This file
// tells the record what becomes of each change, and sends what it finds lacking. See ADR 175.

// maxCopyBytes is about how much payload one transaction copies into the queue.
const maxCopyBytes = 1 << 20

// linkMailbox returns the mailbox of the session if it is that of an open Link, or nil.
func (s *subscriber) linkMailbox() *mailbox {
	if box := s.mailbox.Load(); box != nil && box.record != nil {
		return box
	}
	return nil
}

// linkRecord returns the record of the session, or nil. It belongs to the session and not to a
// Link, so that it also learns what happens between two Links, and while their commits end.
func (s *subscriber) linkRecord() *link.Record {
	if long := s.long.Load(); long != nil {
		return long.linkRecord.Load()
	}
	return nil
}

// withLinkRecord returns s.linkRecord, and makes it if there is none.
func (s *subscriber) withLinkRecord() *link.Record {
	if s.linkRecord() == nil {
		s.withLongQueue().linkRecord.CompareAndSwap(nil, new(link.Record))
	}
	return s.linkRecord()
}

// isOfClosedLink reports whether the options of a subscription, as the store has them, show that
// the session is that of a Link which is not open yet.
func (s *subscriber) isOfClosedLink(options byte) bool {
	o := mqtt.SubscribeOptions(options)
	return options&ownLimit != 0 && o == o.Bridged() && !isFeedSubscription(options) &&
		s.mailbox.Load() == nil && s.receiver.Load() == forMailbox &&
		!strings.HasPrefix(s.key, flowIDs)
}

// changeOf returns m as a change that the mailbox gets by a subscription.
func (m *mailbox) changeOf(msg *store.Message, qos byte, id uint32) link.Change {
	return link.Change{
		Delivery: store.Delivery{Message: msg, QoS: qos, SubscriptionID: id, Retain: true},
		IsTwoWay: m.o.TwoWay != nil && m.o.TwoWay(msg.Topic),
	}
}

// refitChange returns a change of an earlier time as the options of the mailbox make it. isWanted
// is false if they do not select it.
func (m *mailbox) refitChange(msg *store.Message) (_ link.Change, isWanted bool) {
	i := slices.IndexFunc(m.o.Filters,
		func(s store.Subscription) bool { return topic.Match(s.Filter, msg.Topic) })
	if i < 0 || m.o.Match != nil && !m.o.Match(msg, new(Memo)) {
		return link.Change{}, false
	}
	s := m.o.Filters[i]
	qos := m.b.options.Load().deliveryQoS(msg.QoS, mqtt.SubscribeOptions(s.Options))
	return m.changeOf(msg, qos, s.ID), true
}

// beginChange is called before a mailbox is offered bt.message, which is retained. It returns the
// record if endChange must follow.
func (bt *batch) beginChange(s match, minQoS byte) *link.Record {
	record := s.Key.linkRecord()
	if record == nil {
		return nil
	}
	qos := max(bt.o.deliveryQoS(bt.message.qos, mqtt.SubscribeOptions(s.Options)), minQoS)
	// Without a Link nobody knows yet whether the topic goes both ways.
	c := link.Change{
		Delivery: store.Delivery{Message: bt.kept(), QoS: qos, SubscriptionID: s.ID, Retain: true},
		IsTwoWay: true,
	}
	if box := s.Key.linkMailbox(); box != nil {
		c = box.changeOf(bt.kept(), qos, s.ID)
	}
	if c.IsTwoWay {
		c.Replaced = bt.replacedDigest()
	}
	record.Begin(c, bt.isReplaced)
	return record
}

// replacedDigest returns the link.Digest of the value that bt.message replaces, or 0.
func (bt *batch) replacedDigest() uint64 {
	old := bt.message.replaced
	if bt.env.mode.inCluster() { // There a message is retained after it was routed.
		old = bt.env.retainedValue(bt.kept().Topic)
	}
	if old == nil {
		return 0
	}
	return link.Digest(old.Payload)
}

// endChange notes the fate of bt.message. isStored says that it was meant for the stored queue.
func (bt *batch) endChange(sub *subscriber, record *link.Record, fate DropCause, isStored bool) {
	way := wayOf(fate)
	if way == link.Sent && isStored {
		way, bt.commit.mailboxes = link.Queued, true
	}
	if mark, isNew := record.Routed(bt.kept(), way, bt.mayMark()); isNew {
		bt.stageMark(sub.key, bt.kept().Topic, mark)
	}
}

func wayOf(fate DropCause) link.Way {
	switch fate {
	case delivered:
		return link.Sent
	case DropQueueFull, DropBufferFull, DropStoreFull:
		return link.Missed
	default:
		return link.Refused
	}
}

// mayMark reports whether bt.message outlives a restart as a retained message.
func (bt *batch) mayMark() bool { return !bt.message.unstored && !systopic.IsSys(bt.message.topic) }

// noteDroppedChange is called for a delivery that a session has dropped for lack of room.
func (bt *batch) noteDroppedChange(sub *subscriber, d store.Delivery) {
	record := sub.linkRecord()
	if record == nil || !d.Message.Retain {
		return
	}
	if mark, isNew := record.Dropped(d, !systopic.IsSys([]byte(d.Message.Topic))); isNew {
		bt.stageMark(sub.key, d.Message.Topic, mark)
	}
}

// noteCommittedChange is called for each Enqueue of a retained message, when its commit has ended.
func (bt *batch) noteCommittedChange(sub *subscriber, cmd *store.Command, err error) {
	record, m, ordinal := sub.linkRecord(), cmd.Delivery.Message, cmd.Ordinal
	if record == nil {
		return
	}
	// A command that is void as a retry has no ordinal.
	if box := sub.linkMailbox(); box != nil && ordinal == 0 {
		ordinal = box.newest.Load()
	}
	if cmd.Dropped || err != nil && cmd.Ordinal == 0 {
		bt.noteDroppedChange(sub, store.Delivery{Message: m})
	} else {
		record.Committed(m, ordinal)
	}
	if link.IsCopy(m) {
		record.CopyCommitted(cmd.Ordinal)
	}
	if err == nil && (cmd.Dropped || link.IsCopy(m)) { // The queue may be empty by now.
		sub.changePeer(func(c linkConn) { c.peer.paceTimer.Reset(0) })
	}
}

// drained sends the changes that the other broker lacks, behind the queue.
func (pe *peer) drained(c *conn, bt *batch) {
	box := &pe.link.mailbox
	if box.record.IsEmpty() {
		box.roomForCopies.Store(0)
		return
	}
	ref := c.sub.Ref()
	if ref == 0 {
		linkConn{c, pe}.sendCopiesDirectly(bt)
		return
	}
	var buffer [1]store.Delivery
	if len(c.b.store.Next(ref, c.cursor, buffer[:0])) > 0 || c.b.isFull() {
		return
	}
	copies := box.record.TakeLacking(retainedChunk(), maxCopyBytes, c.cursor, true)
	for _, d := range copies {
		bt.enqueueWithin(c.sub, d, store.Limit{})
		bt.commit.mailboxes = true
	}
	if len(copies) > 0 || box.waiting() <= 0 && !box.record.HasUnsentCopies(c.cursor) {
		box.roomForCopies.Store(int32(len(copies)))
	}
}

// sendCopiesDirectly is drained for a mailbox that is not stored.
func (c linkConn) sendCopiesDirectly(bt *batch) {
	record := c.peer.link.mailbox.record
	for c.sess.CanSend(c.sess.NextID()) && !c.isOutputFull(bt) && !c.peer.holds(bt, 1) {
		copies := record.TakeLacking(1, 1, 0, false)
		if len(copies) == 0 {
			return
		}
		d := &copies[0]
		d.QoS, d.PacketID = min(d.QoS, c.peer.maxQoS), c.sess.NextID()
		if !c.sendKept(bt, d) {
			record.Routed(d.Message, link.Refused, false)
		}
	}
}

// needsCopy reports whether a delivery from the queue is no copy, or one that must be sent.
func (pe *peer) needsCopy(d *store.Delivery) bool {
	// The other broker may know the packet id of a delivery in any other state.
	isUnsent := d.State == store.Queued && (!d.Uncertain || d.QoS < 2)
	return !isUnsent || !d.Message.Retain || !link.IsCopy(d.Message) ||
		pe.link.mailbox.record.NeedsCopy(d.Message)
}

// noteLeftChange is called for a retained message that has left. d has its Message.
func (pe *peer) noteLeftChange(bt *batch, d *store.Delivery) {
	box, name := &pe.link.mailbox, d.Message.Topic
	if _, wasDropped := box.transfer.Dropped[name]; wasDropped {
		delete(box.transfer.Dropped, name)
		box.stageTransfer(bt)
	}
	// Some brokers retain a message at QoS 2 only at its PUBREL.
	mayBeUndone := d.QoS < 2 && d.Ordinal == 0 && slices.ContainsFunc(pe.flights.All(),
		func(f link.Flight) bool { return f.QoS == 2 && f.Retain && f.Message.Topic == name })
	box.record.Left(d, mayBeUndone, bt.now)
	if d.QoS == 0 && box.o.TwoWay != nil {
		pe.recordChanged()
	}
}

// recordChanged has attend call tendRecord soon.
func (pe *peer) recordChanged() {
	select {
	case pe.recordDue <- struct{}{}:
	default:
	}
}

// noteAnswered tells the record how far the queue has been answered. The caller holds the lock of
// c.
func (c linkConn) noteAnswered() {
	record, ordinal := c.peer.link.mailbox.record, c.cursor
	if flights := c.peer.flights.All(); len(flights) > 0 && flights[0].Ordinal > 0 {
		ordinal = flights[0].Ordinal - 1
	}
	record.Answered(ordinal, time.Now())
}

// tendRecord sends what the record needs, and deletes the marks that it does not. isTick says that
// a second has passed. More PINGREQs than that would make messages in flight look unanswered.
func (c linkConn) tendRecord(isTick bool) {
	pe := c.peer
	box := &pe.link.mailbox
	c.Lock()
	c.noteAnswered()
	awaits, isUrgent := box.record.AwaitsPong(time.Now())
	isUrgent = isUrgent && !pe.flights.IsOvertakenByPong() && pe.subscribed.Load()
	mustPing := !pe.flights.AwaitsPong() && (awaits && isTick || isUrgent)
	c.Unlock()
	if mustPing {
		c.ping()
	}
	if box.record.HasLacking() {
		c.sendWaiting()
	}
	box.deleteObsoleteMarks()
}

// notePong tells the record of a PINGRESP. The caller holds the lock of c.
func (c linkConn) notePong() {
	pe := c.peer
	if pe.flights.HasDue() && c.sub.Ref() == 0 { // The other broker has read it, but refused it.
		pe.link.mailbox.record.Pinged(time.Time{})
		return
	}
	isQuiet := pe.subscribed.Load() && !pe.waiting.Load()
	pe.link.mailbox.record.Ponged(pe.link.mailbox.newest.Load(), isQuiet, time.Now())
	pe.recordChanged()
}

// repeatUnconfirmed is called if the other broker has not retained a message at QoS 0.
func (c linkConn) repeatUnconfirmed(isRefused bool) {
	c.peer.link.mailbox.record.RepeatUnconfirmed(isRefused && c.peer.maxQoS > 0)
	c.peer.recordChanged()
}

// judgeIncoming keeps a message of the other broker from replacing a change of this one. It returns
// link.Replaced for one that nobody must get. After link.Conflict, repeatWinner must follow it.
func (c linkConn) judgeIncoming(p *mqtt.Publish) link.Verdict {
	pe := c.peer
	box := &pe.link.mailbox
	if box.o.TwoWay == nil {
		return link.Accepted
	}
	arrival := link.Arrival{Topic: p.Topic, Payload: p.Payload, IsDup: p.Dup, IsOfUnio: pe.isUnio}
	if date, found := findUserProperty(&p.Properties, firstreceived.Property); found && pe.isUnio {
		at, _ := strconv.ParseInt(date, 10, 64) // Any publisher can set the property.
		arrival.ReceivedAt = at - pe.remoteClock.Lead(c.b.dates().Now, time.Now())
	}
	box.record.NoteArrival(&arrival, time.Now())
	if !p.Retain || box.record.IsEmpty() {
		return link.Accepted
	}
	c.Lock()
	c.noteAnswered()
	c.Unlock()
	verdict := box.record.Judge(&arrival, time.Now())
	if verdict == link.Conflict {
		p.Retain = false
		pe.recordChanged()
		if pe.Conflict != nil {
			pe.Conflict(string(p.Topic))
		}
	}
	return verdict
}

// repeatWinner routes the value that has won a conflict as a replay, so that clients see it last.
func (c linkConn) repeatWinner(bt *batch, loser *mqtt.Publish) {
	winner := c.peer.link.mailbox.record.Newest(string(loser.Topic))
	if winner == nil || c.b.calendar.HasExpired(winner, bt.date) {
		return
	}
	// At another QoS it could overtake the loser.
	c.load(bt, &mqtt.Publish{Topic: loser.Topic, Payload: winner.Payload, QoS: loser.QoS})
	bt.message.origin, bt.message.forwarded = store.OriginReplay, winner.Properties
	if !c.lacksCapacity(bt) {
		c.b.router.publish(bt)
	}
}
