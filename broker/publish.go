package broker

import (
	"errors"
	"fmt"

	"github.com/uniomq/unio/broker/internal/delay"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Errors of clients that send what the protocol or a limit forbids.
var (
	errTooManyInFlight = fmt.Errorf("too many messages without acknowledgement: %w",
		mqtt.ReceiveMaximumExceeded)
	errQoS            = fmt.Errorf("a message at a higher QoS: %w", mqtt.QoSNotSupported)
	errRetain         = fmt.Errorf("a message with the retain flag: %w", mqtt.RetainNotSupported)
	errSubscriptionID = fmt.Errorf("PUBLISH with a subscription identifier: %w", mqtt.ProtocolError)
)

// handlePublish handles a PUBLISH from the client. It only notes the acknowledgement: batch.finish
// sends that when the store has committed.
func (c *conn) handlePublish(frame []byte, bt *batch) error {
	p := &bt.publish
	isOverLimit, err := c.receivePublish(frame, bt)
	if err != nil {
		return err
	}
	if err := c.checkPublish(p); err != nil {
		return err
	}
	p.Topic = c.mountTopic(bt, p.Topic)
	var digest uint64 // It is computed before an Interceptor can change p.
	if p.QoS == 2 {
		digest = session.Digest(p)
		if fresh, err := c.acceptOnce(bt, digest); !fresh {
			return err
		}
	}
	if isOverLimit {
		c.dropIncoming(DropRefused, p.Topic)
		c.addAck(bt, p, digest, mqtt.QuotaExceeded)
		return nil
	}
	isResent := takeResentMark(p)
	code, taken := c.admit(bt, p)
	// Before 5.0 a refusal looks like success. So if no decision could be made, the connection
	// ends, and the client sends the message again.
	if code == mqtt.ServerBusy && bt.undecided && p.QoS > 0 && c.version < mqtt.V5 {
		return ErrUndecided
	}
	if code.Failed() || taken {
		c.addAck(bt, p, digest, code)
		return nil
	}
	if bt.delay != delay.None {
		return c.routePublish(bt, p, digest)
	}
	if c.isAwaited() {
		c.noteDirectAnswer(bt, p)
	}
	if isResent {
		return c.routeResent(bt, p, digest)
	}
	return c.routePublish(bt, p, digest)
}

// receivePublish decodes a packet into bt.publish, and does all that may have to wait. On an event
// loop it returns errMayWait instead, before anything is counted. isOverLimit says that the
// client's Allowance refuses the message.
func (c *conn) receivePublish(frame []byte, bt *batch) (isOverLimit bool, err error) {
	p := &bt.publish
	if err := p.Decode(c.version, frame); err != nil {
		return false, err
	}
	if err := c.sess.Resolve(p); err != nil {
		return false, c.explainAlias(err)
	}
	// A client whose rights come from its login's backend may need an answer for this topic first.
	needsBackend := c.client.Granted && c.mustConsult(c.toPublish(bt.o, p))
	isOnLoop := bt.round != nil
	if isOnLoop && (needsBackend || c.publishMayWait(bt, len(frame))) {
		return false, errMayWait
	}
	if p.QoS > 0 && c.mustRepeat() { // Otherwise this message would overtake the refused ones.
		return false, errSendAgain
	}
	if limits := c.sub.limits.Load(); limits != nil {
		isOverLimit, err = limits.pace(bt, c.version, len(frame))
		if err != nil {
			return false, err
		}
	}
	bt.count(publishReceived+metric(p.QoS), 1)
	bt.count(payloadReceived, int64(len(p.Payload)))
	if p.QoS > 0 {
		bt.owedBytes += len(frame)
	}
	c.client.Tenant.addMessage(UseReceived, len(p.Payload))
	c.reportReceived(p)
	if needsBackend && !isOverLimit {
		return false, c.consultIn(bt, c.toPublish(bt.o, p))
	}
	return isOverLimit, nil
}

// explainAlias names the option behind an error about a topic alias.
func (c *conn) explainAlias(err error) error {
	if errors.Is(err, mqtt.TopicAliasInvalid) {
		return byOption("max_topic_alias", c.ns.MaxTopicAlias, err)
	}
	return err
}

// publishMayWait reports whether bt.publish, a packet of size bytes, is no work for an event loop:
// an Interceptor may block, a tenant's message has many subscribers, or another node must be asked
// for the retained message that it replaces.
func (c *conn) publishMayWait(bt *batch, size int) bool {
	name := bt.publish.Topic
	if bt.o.mayBlock(bt.o.delays.Target(c.mountTopic(bt, name)), size) || c.mayLookUpCopy(bt) {
		return true
	}
	if c.Meter != nil && c.charges().limitsFanOut() &&
		c.charges().fansOut(c.b.router.countMatches(bt, c.mountTopic(bt, name))) {
		return true
	}
	limits := c.sub.limits.Load()
	return limits != nil && c.mayLookUpRetained(limits, bt)
}

// acceptOnce reports whether bt.publish, at QoS 2, is new. It acknowledges a duplicate.
func (c *conn) acceptOnce(bt *batch, digest uint64) (fresh bool, err error) {
	id := bt.publish.PacketID
	duplicate, err := c.sess.Accept(id, digest, int(c.owedPubacks.Load())+bt.owedPubacks)
	if err != nil {
		return false, byOption("max_inflight_messages", c.ownReceiveMaximum(bt.o), err)
	}
	if duplicate {
		bt.acks = append(bt.acks, ack{kind: mqtt.PUBREC, id: id})
	}
	return !duplicate, nil
}

// routePublish routes a message that admit has accepted, if there is room for it.
func (c *conn) routePublish(bt *batch, p *mqtt.Publish, digest uint64) error {
	if p.QoS > 0 && c.isRemoteLink() && c.followsRefused(p) {
		c.dropIncoming(DropRefused, p.Topic)
		c.addAck(bt, p, digest, mqtt.QuotaExceeded)
		return nil
	}
	if err := c.postpone(bt, p); err != nil {
		code := c.refuseDelayed(bt, p, err)
		if full, ok := errors.AsType[*resources.NoRoomError](err); ok {
			c.refuseForNow(bt, p, digest, code, full.Lasts)
		} else {
			c.addAck(bt, p, digest, code)
		}
		return nil
	}
	c.load(bt, p)
	if c.lacksCapacity(bt) {
		c.dropIncoming(DropStoreFull, p.Topic)
		// If memory and the store have room, a full mailbox is the cause.
		if c.wantsReasons() && c.b.HasRoom() {
			bt.reasonString = "a queue that takes this topic is full"
		}
		c.refuseForNow(bt, p, digest, mqtt.QuotaExceeded, nil)
		return nil
	}
	if p.QoS > 0 && c.mustRepeat() { // lacksCapacity has just found a mailbox that has room again
		return errSendAgain
	}
	if lasts := c.overQuota(bt); lasts != nil {
		c.refuseForNow(bt, p, digest, mqtt.QuotaExceeded, lasts)
	} else if code := c.route(bt); code.Failed() {
		c.refuseForNow(bt, p, digest, code, nil)
	} else {
		c.addAck(bt, p, digest, code)
		isUnretained := bt.message.unstored || !bt.message.retain && bt.delay == delay.None
		if p.Retain && isUnretained && c.isRemoteLink() {
			c.reportUnretained(bt, deliveredValue)
		}
	}
	return nil
}

// load makes p, which the client has sent, the message that the batch routes.
func (c *conn) load(bt *batch, p *mqtt.Publish) {
	bt.message = message{
		from: c.sub, clientID: c.client.ID, username: c.client.Username,
		listener: c.client.Listener, publisher: c.client,
	}
	if p.Retain || c.client.Tenant != nil || bt.o.Sender != nil { // Otherwise it is the bare name.
		bt.message.listener = c.publishedListener(bt.o, p.Retain)
	}
	bt.load(p)
	c.sub.limits.Load().expire(&bt.message.hasExpiry, &bt.message.expiry)
	bt.message.origin = c.ns.origin
	if bt.isReplay {
		bt.message.origin = store.OriginReplay
	}
	if p.QoS > 0 || p.Retain {
		c.b.mode.order(c, bt, p)
	}
	if p.QoS > 0 && p.Retain {
		c.marks.Or(markRetaining)
	}
}

// route routes bt.message, and returns the reason code for its acknowledgement.
func (c *conn) route(bt *batch) mqtt.ReasonCode {
	places := c.b.router.publish(bt)
	// A topic with an audience is only for certain sessions, such as the log of delayed messages.
	if places == 0 && bt.audience() != "" { // its sessions do not exist yet
		c.dropIncoming(DropRefused, bt.message.topic)
		return mqtt.ImplementationSpecificError
	}
	if bt.o.Routed != nil || len(bt.o.tracers) > 0 {
		c.reportRouted(bt, places)
	}
	if places > 0 {
		return mqtt.Success
	}
	bt.count(unrouted, 1)
	return mqtt.NoMatchingSubscribers
}

// checkPublish returns an error for a PUBLISH that the protocol or the broker's limits forbid. The
// error ends the connection.
func (c *conn) checkPublish(p *mqtt.Publish) error {
	l := c.b.options.Load()
	switch {
	case p.QoS > byte(c.ns.MaxQoS):
		return byOption("max_qos", c.ns.MaxQoS, errQoS) // [MQTT-3.2.2-11]
	case p.Retain && l.RefuseRetained:
		return byOption("retain_available", false, errRetain) // [MQTT-3.2.2-14]
	case len(p.Properties.SubscriptionIDs) > 0:
		return errSubscriptionID // [MQTT-3.3.4-6]
	case c.version < mqtt.V5 && tooLong(c.ns, p.Topic):
		return errMountedTooLong
	default:
		return l.checkLevels(p.Topic)
	}
}

// errMayWait says that handling a packet may have to wait, so an event loop must not do it. A
// goroutine then handles the packet from its beginning (catchUp).
var errMayWait = errors.New("not in an event loop")

// load copies the fields of p to bt.message, which is the message that the batch routes.
func (bt *batch) load(p *mqtt.Publish) {
	m := &bt.message
	m.topic, m.payload, m.qos, m.retain = p.Topic, p.Payload, p.QoS, p.Retain
	m.forwarded, m.hasExpiry, m.stored = nil, false, nil
	if !p.Properties.Empty() {
		bt.forwarded = p.Properties.AppendForwarded(bt.forwarded[:0])
		m.forwarded = bt.forwarded
		m.hasExpiry, m.expiry = p.Properties.Has(mqtt.PropMessageExpiry), p.Properties.MessageExpiry
	}
}
