package broker

import (
	"strings"

	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/broker/internal/router"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A receiver takes the messages of one kind of session. The subscriptions of feeds need none: they
// are passive, and pull their messages from a log.
type receiver = router.Receiver[*subscriber, *batch]

// The kinds of receivers are the indexes of receivers.
const (
	forClient uint32 = iota
	forTenant
	forMailbox
	forLog
)

// receivers are pointers, because a call through an interface then needs no wrapper.
var receivers = [...]receiver{
	forClient:  new(clientReceiver),
	forTenant:  new(tenantReceiver),
	forMailbox: new(mailboxReceiver),
	forLog:     new(logReceiver),
}

// newSubscriber returns a session with the receiver that its key calls for.
func newSubscriber(key string) *subscriber {
	s := &subscriber{key: key}
	switch {
	case s.Tenant() != "":
		s.receiver.Store(forTenant)
	case strings.HasPrefix(key, LogIDs):
		s.receiver.Store(forLog)
	case strings.HasPrefix(key, flowIDs):
		s.receiver.Store(forMailbox)
	}
	return s
}

// receiveAsMailbox is called before a session gets a mailbox, or a subscription with the options of
// one. A receiver that the key has called for stays.
func (s *subscriber) receiveAsMailbox() { s.receiver.CompareAndSwap(forClient, forMailbox) }

// Receiver implements router.Session.
func (s *subscriber) Receiver() receiver { return receivers[s.receiver.Load()] }

// These fates of a delivery are not a cause of a drop.
const (
	// delivered says that the message was sent, or waits for the client.
	delivered = dropCauses + iota
	// skipped says that the client must not get the message, or has gone.
	skipped
	// pending says that a step has not decided the fate, so the next one follows.
	pending
)

// outcomeOf translates the fate of a delivery for the router.
func outcomeOf(fate DropCause) router.Outcome {
	switch fate {
	case delivered:
		return router.Outcome{Result: router.Delivered}
	case skipped:
		return router.Outcome{Result: router.Skipped}
	case DropBufferFull:
		return router.Outcome{Result: router.OutputFull, Cause: uint8(fate)}
	default:
		return router.Outcome{Result: router.Lost, Cause: uint8(fate)}
	}
}

// CountLoss implements router.Work.
func (bt *batch) CountLoss(sub *subscriber, cause uint8) {
	bt.env.drop(sub, DropCause(cause), string(bt.message.topic), bt.message.clientID)
}

// clientReceiver sends a message to the connection of a client, or queues it for a stored session.
type clientReceiver struct{}

// Offer implements router.Receiver.
func (*clientReceiver) Offer(bt *batch, s match, turn router.Turn) router.Outcome {
	fate := bt.leaveToParcel(s)
	if fate == pending {
		fate = bt.sendUnlessStored(s, turn, 0)
	}
	if fate == pending {
		fate = bt.storeDelivery(s)
	}
	return outcomeOf(fate)
}

// tenantReceiver is the receiver of a tenant's client. It keeps the queue within the tenant's
// quota, and charges the tenant for what no connection pays for.
type tenantReceiver struct{}

// Offer implements router.Receiver.
func (*tenantReceiver) Offer(bt *batch, s match, turn router.Turn) router.Outcome {
	fate := bt.leaveToParcel(s)
	if fate == pending {
		fate = bt.sendUnlessStored(s, turn, 0)
	}
	if fate != pending {
		return outcomeOf(fate)
	}
	if bt.refusesDelivery(s.Key) {
		return outcomeOf(DropQueueFull)
	}
	fate = bt.storeDelivery(s)
	// A will, or a message of a flow or of the API, has no source.
	if meter := s.Key.Meter(); fate == delivered && meter != nil && bt.source == nil {
		bt.commit.charge(meter, bt.message.size())
	}
	return outcomeOf(fate)
}

// mailboxReceiver gives the messages that a mailbox wants to its Consumer or Link, or queues them.
// The options of the subscriptions also count while the mailbox is closed.
type mailboxReceiver struct{}

// Offer implements router.Receiver.
func (*mailboxReceiver) Offer(bt *batch, s match, turn router.Turn) router.Outcome {
	fate := bt.selectForMailbox(s)
	if fate != pending {
		return outcomeOf(fate)
	}
	var minQoS byte
	if s.Options&storesQoS0 != 0 {
		minQoS = 1 // The store keeps only what must be settled.
	}
	var record *link.Record
	if bt.message.retain {
		record = bt.beginChange(s, minQoS)
	}
	fate = bt.sendUnlessStored(s, turn, minQoS)
	isStored := fate == pending
	if isStored {
		fate = bt.storeDelivery(s)
	}
	if record != nil {
		bt.endChange(s.Key, record, fate, isStored)
	}
	return outcomeOf(fate)
}

// logReceiver appends the messages that a Log wants to it, whatever their QoS.
type logReceiver struct{}

// Offer implements router.Receiver.
func (*logReceiver) Offer(bt *batch, s match, turn router.Turn) router.Outcome {
	// An operator can add an ordinary subscription to a closed log, until it is opened again.
	if !isLog(s) {
		return receivers[forMailbox].Offer(bt, s, turn)
	}
	fate := bt.selectForMailbox(s)
	if fate == pending {
		fate = bt.appendToLog(s)
	}
	return outcomeOf(fate)
}

// selectForMailbox returns pending if a mailbox gets bt.message now, and otherwise its fate.
func (bt *batch) selectForMailbox(s match) DropCause {
	// Logs and flows skip a bridge's replays, and some flows skip wills and cleared topics.
	if m := &bt.message; m.mayBeNoNews() && m.isNoNewsFor(s) {
		return skipped
	}
	if fate := bt.leaveToParcel(s); fate != pending {
		return fate
	}
	if box := s.Key.mailbox.Load(); box != nil && !box.wants(bt) {
		return skipped
	}
	return pending
}

// sendUnlessStored sets bt.delivery to that of bt.message for a subscription, at minQoS or above.
// It returns pending if the delivery must go through the session's stored queue. Otherwise it gives
// the message to the session's target, and returns its fate.
// [MQTT-3.1.2-5, MQTT-3.3.1-12, -13]
func (bt *batch) sendUnlessStored(s match, turn router.Turn, minQoS byte) DropCause {
	m, sub, options := &bt.message, s.Key, mqtt.SubscribeOptions(s.Options)
	isShared := turn.Group != ""
	if m.retain && !isShared {
		bt.supersedeRetained(sub)
	}
	bt.lastResort = turn.IsLastResort
	d := &bt.delivery
	*d = store.Delivery{
		Group: turn.Group, QoS: max(bt.o.deliveryQoS(m.qos, options), minQoS),
		SubscriptionID: s.ID, Retain: m.retain && options.RetainAsPublished(),
	}
	t := sub.target()
	isStored := sub.Ref() != 0 && (d.QoS > 0 || t == nil && bt.o.QueueQoS0)
	// The store has no room, so only a connected client gets the message, at QoS 0.
	if isStored && m.unstored {
		if t == nil || sub.mailbox.Load() != nil {
			return DropStoreFull
		}
		isStored, d.QoS = false, 0
	}
	switch {
	case t == nil && !isStored:
		return sub.fateWhileAway()
	case t != nil && (isShared || !isStored): // Otherwise conn.sendKept checks later.
		if fate := t.judge(bt, d); fate != delivered {
			return fate
		}
	}
	if isStored {
		return pending
	}
	return t.send(bt, d)
}

// supersedeRetained keeps a client's running search for retained messages from sending an older
// message of the topic after bt.message. That could happen only in a cluster, where a message is
// retained after it was routed.
func (bt *batch) supersedeRetained(sub *subscriber) {
	if !bt.env.mode.inCluster() || bt.env.counters.retainedPending.Load() <= 0 {
		return
	}
	if c := sub.conn.Load(); c != nil {
		c.Lock()
		c.backlog().Supersede(bt.message.topic)
		c.Unlock()
	}
}

// storeDelivery stages bt.delivery for the stored queue of a session, and returns its fate.
func (bt *batch) storeDelivery(s match) DropCause {
	sub := s.Key
	if bt.lacksMemory(sub) || bt.takesNoMore(sub) {
		return DropQueueFull
	}
	bt.delivery.Message = bt.kept()
	bt.enqueue(sub, bt.delivery, s.Options)
	// A client's queue takes the message beyond its limit, and the trimmer drops the oldest.
	if bt.o.DropOldest && sub.mailbox.Load() == nil && s.Options&ownLimit == 0 {
		bt.addSlack(sub)
	}
	return delivered
}

// fateWhileAway returns what becomes of a message that is not queued for a session without a
// connection. A client expects to miss it, but the subscribers behind a Link do not.
func (s *subscriber) fateWhileAway() DropCause {
	if box := s.mailbox.Load(); box != nil && box.consumer == nil || s.linkRecord() != nil {
		return DropBufferFull
	}
	return skipped
}
