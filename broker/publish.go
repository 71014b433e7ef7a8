package broker

import (
	"errors"
	"fmt"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// Errors that end a connection because the client sent DISCONNECT.
var (
	errDisconnect         = errors.New("client disconnected")
	errDisconnectWithWill = errors.New("client disconnected with will message")
)

// Errors of clients that send what the protocol or a limit forbids.
var (
	errTooManyInFlight = fmt.Errorf("too many messages without acknowledgement: %w",
		mqtt.ReceiveMaximumExceeded)
	errQoS            = fmt.Errorf("a message at a higher QoS: %w", mqtt.QoSNotSupported)
	errRetain         = fmt.Errorf("a message with the retain flag: %w", mqtt.RetainNotSupported)
	errSubscriptionID = fmt.Errorf("PUBLISH with a subscription identifier: %w", mqtt.ProtocolError)
	errLateExpiry     = fmt.Errorf(
		"DISCONNECT with a session expiry, which CONNECT had set to 0: %w", mqtt.ProtocolError)
)

// handle handles one packet of a connected client. frame is the whole packet. An error ends the
// connection, and a v5 client gets the error's reason code in DISCONNECT.
// [MQTT-4.9.0-3]
func (*server) handle(c *conn, frame []byte, bt *batch) error {
	switch kind := mqtt.Type(frame[0] >> 4); kind {
	case mqtt.PUBLISH:
		return c.handlePublish(frame, bt)
	case mqtt.PUBACK, mqtt.PUBREC, mqtt.PUBCOMP:
		return c.handleAck(frame, bt)
	case mqtt.PUBREL:
		return c.handlePubrel(frame, bt)
	case mqtt.SUBSCRIBE:
		return c.handleSubscribe(frame, bt)
	case mqtt.UNSUBSCRIBE:
		return c.handleUnsubscribe(frame, bt)
	case mqtt.PINGREQ:
		return c.handlePing(frame, bt)
	case mqtt.DISCONNECT:
		return c.handleDisconnect(frame)
	case mqtt.AUTH:
		var a mqtt.Auth
		if err := a.Decode(c.version, frame); err != nil {
			return err
		}
		c.reportReceived(&a)
		return c.reauthenticate(&a)
	default: // [MQTT-3.1.0-2] a second CONNECT, and what only servers send
		return fmt.Errorf("%v from a client that is connected: %w", kind, mqtt.ProtocolError)
	}
}

// handlePublish handles a PUBLISH from the client. It checks the packet, asks the hooks (admit),
// routes the message to its subscribers (Broker.publish in route.go), and notes the acknowledgement
// that the client gets (addAck). batch.finish sends the acknowledgement after the store has
// committed.
func (c *conn) handlePublish(frame []byte, bt *batch) error {
	p := &bt.publish
	refused, err := c.decodePublish(frame, bt)
	if err != nil {
		return err
	}
	if err := c.checkPublish(p); err != nil {
		return err
	}
	p.Topic = c.mount(bt, p.Topic)
	var digest uint64 // computed before an Interceptor can change p
	if p.QoS == 2 {
		digest = session.Digest(p)
		if fresh, err := c.acceptOnce(bt, digest); !fresh {
			return err
		}
	}
	if refused {
		c.dismiss(DropRefused, p.Topic)
		c.addAck(bt, p, digest, mqtt.QuotaExceeded)
		return nil
	}
	if code, taken := bt.admitFrom(c, p); code.Failed() || taken {
		if code == mqtt.ServerBusy && bt.undecided && p.QoS > 0 && c.version < mqtt.V5 {
			return ErrUndecided
		}
		c.addAck(bt, p, digest, code)
		return nil
	}
	return c.routePublish(bt, p, digest)
}

// decodePublish decodes a packet into bt.publish, and counts it. refused is as for pace.
func (c *conn) decodePublish(frame []byte, bt *batch) (refused bool, err error) {
	p := &bt.publish
	if err := p.Decode(c.version, frame); err != nil {
		return false, err
	}
	if err := c.sess.Resolve(p); err != nil {
		if errors.Is(err, mqtt.TopicAliasInvalid) {
			return false, byOption("max_topic_alias", c.ns.MaxTopicAlias, err)
		}
		return false, err
	}
	asks := c.client.Granted && c.mustConsult(c.toPublish(p))
	if bt.round != nil &&
		(asks || bt.o.mayBlock(DelaysOf(c.b).target(bt.o, c.mount(bt, p.Topic)), len(frame))) {
		return false, errMayWait
	}
	if c.Meter != nil && bt.round != nil && (chargedConn{c}).fansOut(bt, p.Topic) {
		return false, errMayWait
	}
	if p.QoS > 0 && c.mustRepeat() { // or this message would overtake the refused ones
		return false, errSendAgain
	}
	if a := c.sub.allowed.Load(); a != nil {
		if bt.round != nil && c.mayAsk(a, bt) {
			return false, errMayWait
		}
		if refused, err = c.pace(a, bt, len(frame)); err != nil {
			return false, err
		}
	}
	bt.count(publishReceived+metric(p.QoS), 1)
	bt.count(payloadReceived, int64(len(p.Payload)))
	c.client.Tenant.addMessage(UseReceived, len(p.Payload))
	c.reportReceived(p)
	if asks && !refused {
		return false, c.consultIn(bt, c.toPublish(p))
	}
	return refused, nil
}

// acceptOnce reports whether bt.publish, at QoS 2, is new. It acknowledges a duplicate.
func (c *conn) acceptOnce(bt *batch, digest uint64) (fresh bool, err error) {
	id := bt.publish.PacketID
	duplicate, err := c.sess.Accept(id, digest, int(c.owed.Load())+bt.owed)
	if err != nil {
		return false, byOption("max_inflight_messages", bt.o.MaxInflight, err)
	}
	if duplicate {
		bt.acks = append(bt.acks, ack{kind: mqtt.PUBREC, id: id})
	}
	return !duplicate, nil
}

// routePublish routes a message that admit has accepted, if there is room for it.
func (c *conn) routePublish(bt *batch, p *mqtt.Publish, digest uint64) error {
	code := mqtt.QuotaExceeded
	switch c.load(bt, p); {
	case c.hasNoRoom(bt):
		c.dismiss(DropStoreFull, p.Topic)
		if c.version < mqtt.V5 {
			c.unanswered = true
			return nil // no reason code exists before v5: the message is not acknowledged
		}
		if !c.terse && c.b.HasRoom() {
			bt.why = "a queue that takes this topic is full"
		}
	case p.QoS > 0 && c.mustRepeat(): // hasNoRoom has just found a mailbox that has room again
		return errSendAgain
	case c.overQuota(bt):
		if c.version < mqtt.V5 {
			c.unanswered = true
			return nil
		}
	default:
		code = c.route(bt)
	}
	c.addAck(bt, p, digest, code)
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
	c.sub.allowed.Load().expire(&bt.message.hasExpiry, &bt.message.expiry)
	bt.message.origin = c.ns.origin
	if bt.isReplay {
		bt.message.origin = store.OriginReplay
	}
	if p.QoS > 0 || p.Retain {
		c.b.mode.order(c, bt, p)
	}
}

// route routes bt.message, and returns the reason code for its acknowledgement.
func (c *conn) route(bt *batch) mqtt.ReasonCode {
	if c.b.publish(bt) > 0 {
		return mqtt.Success
	}
	if bt.audience() != "" { // its sessions do not exist yet
		c.dismiss(DropRefused, bt.message.topic)
		return mqtt.ImplementationSpecificError
	}
	bt.count(unrouted, 1)
	return mqtt.NoMatchingSubscribers
}

// throttle is called before each packet. Apart from the mode, it acts only on a QoS 1 PUBLISH
// that exceeds the Receive Maximum. Then it first sends the PUBACKs that the broker owes the
// client. If some of them must wait for the store, throttle waits, too. An event loop must not
// wait: there it returns hold, and the packet is handled later.
//
// The broker decides how fast PUBACKs are sent. Some clients expect them at once, so the broker
// makes such a client wait, and does not disconnect it. QoS 2 messages that the client has not
// released also count, but only the client can release them. Waiting does not help there, so the
// connection ends.
func (c *conn) throttle(frame []byte, bt *batch) (hold bool, err error) {
	if frame[0]&^(publishDup|publishQoS) == publishRetainedQoS0 {
		if hold, err := c.b.mode.mayRetain(c, bt, frame[0]&publishQoS == 0); hold || err != nil {
			return hold, err
		}
	}
	if mqtt.Type(frame[0]>>4) == mqtt.PUBLISH && frame[0]&publishQoS != 0 {
		needsOutbox := frame[0]&^publishDup != publishQoS1
		if hold, err := c.b.mode.mayRoute(c, bt, needsOutbox); hold || err != nil {
			return hold, err
		}
	}
	if frame[0]&^(publishDup|publishRetain) != publishQoS1 ||
		!c.sess.Full(int(c.owed.Load())+bt.owed) {
		return false, nil
	}
	bt.settleUp(c)
	bt.flush()
	if bt.round == nil {
		c.pause(c.throttled)
	} else if c.throttled() {
		return true, nil
	}
	if c.sess.Full(0) {
		return false, byOption("max_inflight_messages", bt.o.MaxInflight, errTooManyInFlight)
	}
	return false, nil
}

// throttled reports whether the client has reached its Receive Maximum and the broker still owes it
// PUBACKs, which must be sent first.
func (c *conn) throttled() bool { return c.owed.Load() > 0 && c.sess.Full(int(c.owed.Load())) }

// Bits in the first byte of a PUBLISH.
const (
	publishQoS1   = byte(mqtt.PUBLISH)<<4 | 1<<1
	publishDup    = 1 << 3
	publishQoS    = 3 << 1
	publishRetain = 1

	publishRetainedQoS0 = byte(mqtt.PUBLISH)<<4 | publishRetain
)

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
	case c.version < mqtt.V5 && tooLong(c, p.Topic):
		return errMountedTooLong
	default:
		return l.checkLevels(p.Topic)
	}
}

// errMayWait says that handling a packet may have to wait, so an event loop must not do it. A
// goroutine then handles the packet from its beginning (catchUp).
var errMayWait = errors.New("not in an event loop")

// admit decides whether the broker accepts a message from the client. It checks the limits, and
// asks the Authorizer and the Interceptors. It returns Success, or the code that refuses the
// message. taken says that an Interceptor has taken the message, so the broker must not route it.
func (c *conn) admit(bt *batch, p *mqtt.Publish) (code mqtt.ReasonCode, taken bool) {
	o, from := c.b.options.Load(), Source{Client: c.client, Origin: c.ns.origin}
	if len(p.Topic) > topic.MaxBytes { // the topic includes the mount point
		c.dismiss(DropRefused, p.Topic)
		return mqtt.TopicNameInvalid, false
	}
	if onlyForReading(o, c, p.Topic) {
		c.dismiss(DropRefused, p.Topic)
		if p.QoS > 0 && !c.terse {
			bt.why = whyOnlyForReading
		}
		return mqtt.TopicNameInvalid, false
	}
	if Reserved(p.Topic) || c.forges(p.Topic) {
		c.dismiss(DropUnauthorized, p.Topic)
		return mqtt.NotAuthorized, false
	}
	if c.client.Tenant != nil {
		if err := o.mountResponse(c.client, &p.Properties); err != nil {
			c.dismiss(DropUnauthorized, p.Topic)
			if p.QoS > 0 && !c.terse {
				bt.why = err.Error()
			}
			return reason(err, mqtt.NotAuthorized), false
		}
	}
	if n := o.MaxMessageSize; n > 0 && len(p.Payload) > int(n) {
		c.dismiss(DropOversize, p.Topic)
		if p.QoS > 0 && c.version == mqtt.V5 && !c.terse {
			bt.why = DropOversize.String() // the code alone means "try again later" to a bridge
		}
		return mqtt.QuotaExceeded, false
	}
	a := Access{
		Client: c.client, Action: ActionPublish, Topic: p.Topic, QoS: p.QoS, Retain: p.Retain,
		Dup: p.Dup, Size: len(p.Payload),
	}
	if !bt.judged(a.Action, o.may(&a)) {
		c.dismiss(DropUnauthorized, p.Topic)
		if p.QoS > 0 {
			bt.why = c.why(o, a)
		}
		return mqtt.NotAuthorized, false
	}
	code, taken = bt.intercept(c, from, p, len(bt.handling))
	if !taken && !code.Failed() && IsControl(p.Topic) {
		// no Interceptor has taken it
		c.dismiss(DropUnauthorized, p.Topic)
		return mqtt.NotAuthorized, false
	}
	return code, taken
}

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

// addAck adds the acknowledgement of a PUBLISH to the batch. The broker sends it after the commit.
// code is the result of admit and of routing. Before v5 an acknowledgement has no reason code, so a
// refused message is acknowledged like any other [MQTT-3.3.5-2 in 3.1.1].
// [MQTT-2.2.1-5, MQTT-2.3.1-6, MQTT-3.3.4-1, MQTT-4.3.2-2, -5, MQTT-4.3.3-8]
func (c *conn) addAck(bt *batch, p *mqtt.Publish, digest uint64, code mqtt.ReasonCode) {
	switch p.QoS {
	case 1:
		bt.acks = append(bt.acks,
			ack{kind: mqtt.PUBACK, id: p.PacketID, reason: code.In(mqtt.PUBACK), why: bt.because()})
		bt.owed++
	case 2:
		if code == mqtt.NoMatchingSubscribers {
			// as in Mosquitto, which routes only after PUBREL, and does not know the subscribers
			// yet
			code = mqtt.Success
		}
		bt.acks = append(bt.acks,
			ack{kind: mqtt.PUBREC, id: p.PacketID, reason: code.In(mqtt.PUBREC), why: bt.because()})
		if code.Failed() && c.version == mqtt.V5 {
			c.free(bt, p.PacketID) // [MQTT-4.3.3-9] the client may use the packet id again
			return
		}
		c.sess.Receive(p.PacketID, digest)
		if c.sub.ref() != 0 {
			bt.stage().Receive(c.sub.ref(), p.PacketID, digest)
		}
	}
}

// handlePubrel handles a PUBREL, with which the client releases the packet id of a QoS 2 message.
// [MQTT-3.7.2-1, MQTT-4.3.3-13]
func (c *conn) handlePubrel(frame []byte, bt *batch) error {
	a := &bt.ack
	if err := a.Decode(c.version, frame); err != nil {
		return err
	}
	c.reportReceived(a)
	c.free(bt, a.PacketID)
	// [MQTT-4.3.3-11] The code is Success for an unknown packet id, too, as in Mosquitto. The
	// client sends PUBREL again if PUBCOMP was lost, and some clients take 0x92 to mean that the
	// message was not delivered.
	bt.acks = append(bt.acks, ack{kind: mqtt.PUBCOMP, id: a.PacketID})
	return nil
}

// free forgets the packet id of a QoS 2 message from the client. An unknown id is ignored.
func (c *conn) free(bt *batch, id uint16) {
	if c.sess.Release(id) && c.sub.ref() != 0 {
		bt.stage().Release(c.sub.ref(), id)
	}
}

// handleAck handles the client's PUBACK, PUBREC or PUBCOMP for a message that the broker sent. Then
// it sends messages that waited until fewer were in flight.
// [MQTT-3.6.2-1]
func (c *conn) handleAck(frame []byte, bt *batch) error {
	a := &bt.ack
	if err := a.Decode(c.version, frame); err != nil {
		return err
	}
	c.reportReceived(a)
	c.Lock()
	defer c.Unlock()
	if c.phase >= session.Closing {
		return nil
	}
	out, err := c.sess.Acknowledge(a)
	if err == nil {
		c.acknowledged(bt, out)
	}
	return err
}

// acknowledged continues after the session has taken bt.ack. The caller holds the lock of c.
func (c *conn) acknowledged(bt *batch, out session.Outcome) {
	a := &bt.ack
	if out.Done {
		bt.count(inFlight, -1)
		feedsOf(c).acknowledged(out.Ordinal, a.Reason)
	}
	if ref := c.sub.ref(); ref != 0 && out.Known {
		if !out.Done {
			// After PUBREL the client may forget the packet id, so the broker must never send the
			// message again. PUBREL therefore waits until the store has noted this.
			bt.stage().SetReleased(ref, out.Ordinal)
			bt.acks = append(bt.acks, ack{kind: mqtt.PUBREL, id: a.PacketID})
			return
		}
		bt.stage().Settle(ref, out.Ordinal)
	}
	if out.Pubrel {
		bt.ack = mqtt.Ack{Kind: mqtt.PUBREL, PacketID: a.PacketID}
		bt.packet(c, &bt.ack)
	}
	if out.Done {
		c.taken()
		c.pump(bt)
	}
}

// errSendAgain ends the connection of a client before v5 that waits for the acknowledgement of a
// refused message. It sends the message again only on a new connection, and may send no other one
// until then.
var errSendAgain = fmt.Errorf("there is room again for the messages that were refused, and only "+
	"a new connection makes the client repeat them: %w", mqtt.QuotaExceeded)

// mustRepeat reports whether there is room again for messages that got no acknowledgement.
func (c *conn) mustRepeat() bool {
	return c.unanswered && c.b.HasRoom() && c.b.fullMailboxes.Load() == 0 &&
		!c.sub.allowed.Load().stillRefuses()
}

func (c *conn) handlePing(frame []byte, bt *batch) error {
	var p mqtt.Pingreq
	if err := p.Decode(c.version, frame); err != nil {
		return err
	}
	c.reportReceived(&p)
	if c.mustRepeat() {
		return errSendAgain
	}
	if len(bt.acks) > 0 {
		// PINGRESP follows the answers of this batch; if there are none, it need not wait for the
		// store
		bt.acks = append(bt.acks, ack{kind: mqtt.PINGRESP})
		return nil
	}
	c.Lock()
	defer c.Unlock()
	if c.phase < session.Closing {
		bt.packet(c, &mqtt.Pingresp{}) // [MQTT-3.12.4-1]
	}
	return nil
}

// handleDisconnect handles a DISCONNECT. It always returns an error, which ends the connection. The
// client may change its Session Expiry Interval here.
func (c *conn) handleDisconnect(frame []byte) error {
	var p mqtt.Disconnect
	if err := p.Decode(c.version, frame); err != nil {
		return err
	}
	if c.b.options.Load().watched {
		reported := p // only this copy is allocated
		c.reportReceived(&reported)
	}
	if !fromClient(p.Reason) {
		// [MQTT-3.14.2-1]
		return fmt.Errorf("DISCONNECT with the reason code 0x%02X: %w", byte(p.Reason),
			mqtt.ProtocolError)
	}
	if p.Properties.Has(mqtt.PropSessionExpiry) {
		if c.expiry == 0 && p.Properties.SessionExpiry != 0 {
			// [MQTT-3.14.2.2.2] CONNECT said that the session ends with the connection; this cannot
			// change now
			return errLateExpiry
		}
		c.Lock() // for Traced.Connect
		c.expiry = min(p.Properties.SessionExpiry, c.b.options.Load().maxSessionExpiry())
		c.expiry = c.sub.allowed.Load().lower(CapSessionExpiry, c.expiry)
		c.Unlock()
	}
	if p.Reason != mqtt.NormalDisconnection {
		return errDisconnectWithWill // [MQTT-3.14.4-3] only 0x00 discards the will
	}
	return errDisconnect
}

// fromClient reports whether a client may send the reason code in DISCONNECT.
func fromClient(r mqtt.ReasonCode) bool {
	switch r {
	case mqtt.NormalDisconnection, mqtt.DisconnectWithWill, mqtt.UnspecifiedError,
		mqtt.MalformedPacket, mqtt.ProtocolError, mqtt.ImplementationSpecificError,
		mqtt.TopicNameInvalid, mqtt.ReceiveMaximumExceeded, mqtt.TopicAliasInvalid,
		mqtt.PacketTooLarge, mqtt.MessageRateTooHigh, mqtt.QuotaExceeded, mqtt.AdministrativeAction,
		mqtt.PayloadFormatInvalid:
		return true
	default:
		return false
	}
}
