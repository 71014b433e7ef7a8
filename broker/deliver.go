package broker

import (
	"encoding/binary"
	"runtime"

	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// frame is bt.message encoded for one kind of receiver: the same version, QoS and RETAIN flag. Most
// receivers of a message are of one kind. So the message is encoded once, and the bytes are copied
// for each receiver. At QoS 1 and 2 only the packet id is replaced.
type frame struct {
	p    []byte // without the payload if receivers share the payload
	head int    // offset at which the payload begins
	size int    // bytes of the whole packet
	id   int    // offset of the packet id
	ok   bool   // the frame is encoded
}

// frameKinds is the number of kinds of receivers: version (3.x or 5), QoS, RETAIN.
const frameKinds = 2 * 3 * 2

// frame returns bt.message as a PUBLISH for the kind of receiver that v and d describe. It encodes
// the message at the first call for each kind.
func (bt *batch) frame(v mqtt.Version, d *store.Delivery) *frame {
	k := int(d.QoS) << 1
	if v == mqtt.V5 {
		k += frameKinds / 2
	}
	if d.Retain {
		k++
	}
	f := &bt.frames[k]
	if !f.ok {
		bt.prepare(&bt.message, d)
		f.p = bt.out.AppendHead(f.p[:0], v)
		f.head, f.size = len(f.p), len(f.p)+len(bt.out.Payload)
		if len(bt.out.Payload) < netio.ShareSize {
			f.p = append(f.p, bt.out.Payload...)
		}
		f.ok, f.id = true, 0
		if d.QoS > 0 {
			f.id = mqtt.PacketIDOffset(f.p)
		}
	}
	return f
}

// hasOneReceiver reports whether bt.message has only one receiver.
func (bt *batch) hasOneReceiver() bool { return len(bt.matches.Subs)+len(bt.matches.Groups) == 1 }

// prepare sets bt.out to the PUBLISH of m for d. It leaves out what differs between receivers of
// the same kind, such as a subscription identifier.
// [MQTT-3.3.1-3, MQTT-4.3.1-1, MQTT-4.3.2-2, MQTT-4.3.3-2]
func (bt *batch) prepare(m *message, d *store.Delivery) {
	p := &bt.out
	p.Dup, p.QoS, p.Retain, p.PacketID = false, d.QoS, d.Retain, d.PacketID
	p.Topic, p.Payload, p.Forwarded = m.topic, m.payload, m.forwarded
	p.Properties.Reset()
	if m.hasExpiry {
		p.Properties.SetMessageExpiry(m.expiry)
	}
}

// send implements target. It adds bt.message to the output of the connection. If the window of the
// client or the output is full, a message at QoS 1 or 2 waits in the queue of the session, and a
// message at QoS 0 is dropped, unless the output takes it as an extra one.
func (c *conn) send(bt *batch, d *store.Delivery) DropCause {
	c.Lock()
	defer c.Unlock()
	return sendLocked(c, bt, d)
}

// sendLocked is send for a caller that holds the lock of c. It is a function of its own, because Go
// makes defer slow in a function whose returns times defers are more than 15.
func sendLocked(c *conn, bt *batch, d *store.Delivery) DropCause {
	if c.phase != session.Live {
		return c.sub.fateWhileAway()
	}
	if c.Meter != nil {
		waiting := int64(c.Buffered()) + c.sess.Outbound.Size()
		if fate := c.charges().admitDelivery(bt, waiting, d.QoS); fate != delivered {
			return fate
		}
	}
	if d.Retain && c.client.Bridge && bt.isReplaced() {
		d.Retain = false
	}
	full := c.Load() >= bt.maxBuffered()
	// Only a Link sets these: early until its handshake has ended, and held while the message must
	// wait for its turn.
	var early, held bool
	if c.ns.rewrites {
		early, held = c.ns.role.outbound(bt, d)
	}
	if d.QoS == 0 && !held {
		switch {
		case early:
			return c.sub.fateWhileAway()
		case c.dropsOverRate(bt):
			return DropRefused
		case full && !c.takesExtra(bt, d):
			return DropBufferFull
		case full:
			// Beyond a full output, a client may have as many messages at QoS 0 waiting as its
			// queue would take at QoS 1. This one counts towards that.
			defer c.countExtra(c.Buffered())
		}
	} else {
		d.PacketID = c.sess.NextID()
		if full || early || held || c.sess.Waiting() > 0 || !c.sess.CanSend(d.PacketID) ||
			c.isOverRate(bt, len(bt.message.payload)) {
			if c.b.memory.IsExhausted() {
				return DropQueueFull
			}
			d.Message = bt.kept()
			bt.grown += waitingCost
			if full {
				c.WantRoom()
			}
			return c.queueInMemory(bt, d)
		}
	}
	// A packet that may differ from those of other receivers cannot use the shared frame.
	if c.ns.rewrites || bt.o.intercepts() ||
		c.version == mqtt.V5 && (d.SubscriptionID != 0 || c.sess.UsesAliases()) {
		bt.prepare(&bt.message, d)
		if c.Output().Shares(len(bt.out.Payload)) {
			bt.out.Payload = bt.shared()
		}
		return c.transmit(bt, d)
	}
	f := bt.frame(c.version, d)
	if f.size > int(c.maxPacket) {
		c.sess.Skip(d)
		return DropTooLarge
	}
	if d.QoS > 0 {
		binary.BigEndian.PutUint16(f.p[f.id:], d.PacketID)
		c.markInFlight(bt, d, len(bt.message.payload))
	}
	if bt.shares(c) {
		bt.appendShared(c, f.p[:f.head], bt.shared())
	} else {
		bt.append(c, f.p)
	}
	c.countSent(bt, d.QoS, len(bt.message.payload))
	if o := c.b.options.Load(); o.watched {
		c.reportFrame(o, bt, d, f)
	}
	return delivered
}

// countSent counts a PUBLISH with size bytes of payload. The caller holds the lock of c.
func (c *conn) countSent(bt *batch, qos byte, size int) {
	bt.count(publishSent+metric(qos), 1)
	bt.count(payloadSent, int64(size))
	c.sess.Count().Out.Add(bt.second, 1, int64(size))
	c.client.Tenant.addMessage(UseSent, size)
}

// markInFlight records that d is in flight. The message of d is d.Message or, if that is nil,
// bt.message. The caller holds the lock of c.
func (c *conn) markInFlight(bt *batch, d *store.Delivery, size int) {
	c.sess.Sent(d, size, store.Sent)
	bt.count(inFlight, 1)
	// A shared message at QoS 1 goes to another member if the session ends without PUBACK. A stored
	// session has it in the store, and any other must keep it here.
	if !isShared(d) || d.QoS != 1 || c.sub.Ref() != 0 {
		return
	}
	if d.Message == nil {
		d.Message = bt.message.stored
	}
	if d.Message != nil {
		c.sess.Keep(d, nil, nil)
		return
	}
	var m store.Message
	bt.describeMessage(&m)
	c.sess.Keep(d, &m, bt.message.topic)
}

// reportFrame is reportSent for bt.message, which was sent as f.
func (c *conn) reportFrame(o *Options, bt *batch, d *store.Delivery, f *frame) {
	if o.Follower != nil && len(bt.message.forwarded) > 0 {
		bt.prepare(&bt.message, d)
		o.delivered(c, &bt.out)
	}
	if !c.watches(o, bt.message.topic) {
		return
	}
	frame := append(f.p[:f.head:f.head], bt.message.payload...)
	if p, err := mqtt.Decode(c.version, frame); err == nil {
		c.reportSent(p)
	}
}

// transmit sends bt.out to c, after it has added what is only for c: the topic without the mount
// point, the subscription identifier, and the topic alias. It returns delivered, or why it has sent
// nothing: the packet is larger than c accepts, or a DeliveryFunc refuses it. If the payload is
// large enough to be shared, the output refers to it, so it must not change until it is written.
// The caller holds the lock of c. [MQTT-3.3.4-5]
func (c *conn) transmit(bt *batch, d *store.Delivery) DropCause {
	p := &bt.out
	if bt.o.intercepts() && c.ns.hasClients() && !c.intercepted(bt, d.Message) {
		c.sess.Skip(d)
		return DropRefused
	}
	if !c.addressPublish(p, d) {
		c.sess.Skip(d)
		return DropTooLarge
	}
	if c.version == mqtt.V5 {
		c.applyAlias(p)
	}
	if d.QoS > 0 {
		c.markInFlight(bt, d, len(p.Payload))
	}
	bt.publishTo(c, p)
	c.ns.role.left(bt, d, len(p.Payload))
	c.countSent(bt, d.QoS, len(p.Payload))
	return delivered
}

// addressPublish sets the topic and the subscription identifier of p to those that the client of c
// must see. It reports whether p is within the client's Maximum Packet Size [MQTT-3.1.2-24, -25].
func (c *conn) addressPublish(p *mqtt.Publish, d *store.Delivery) bool {
	p.Topic = c.unmount(p.Topic)
	// For a feed, Group has the prefix that goes before each topic, or only feedGroup if none does.
	if len(d.Group) > len(feedGroup) && isFromFeed(d) {
		p.Topic = append([]byte(d.Group), p.Topic...)
		if len(p.Topic) > topic.MaxBytes {
			return false
		}
	}
	if c.client.Tenant != nil && len(p.Forwarded) > 0 && c.b.options.Load().TenantResponseTopics {
		unmountResponse(c.ns.MountPoint, p)
	}
	if p.Retain && c.client.Bridge && d.Message != nil && c.isOvertaken(d) {
		p.Retain = false
	}
	// A Link adapts the packet for the other broker, and may find that it cannot be sent.
	if !c.ns.role.prepare(p, d) {
		return false
	}
	if c.version == mqtt.V5 && d.SubscriptionID != 0 {
		p.Properties.AddSubscriptionID(d.SubscriptionID) // [MQTT-3.3.4-3]
	}
	if c.joinsBrokers {
		c.addFirstReceived(p, d.Message)
	}
	return p.Size(c.version) <= int(c.maxPacket)
}

// fits reports whether the client accepts a packet of the size that bt.message has for d.
func (c *conn) fits(bt *batch, d *store.Delivery) bool {
	if c.maxPacket == mqtt.MaxPacketSize { // the client has named no maximum
		return true
	}
	bt.prepare(&bt.message, d)
	return c.addressPublish(&bt.out, d)
}

// publishTo encodes p into the output of c. The caller holds the lock of c.
func (bt *batch) publishTo(c *conn, p *mqtt.Publish) {
	out := c.Output()
	size := p.Size(c.version)
	if n := len(p.Payload); out.Shares(n) {
		out.End(p.AppendHead(out.Begin(size-n), c.version))
		bt.addShared(out, p.Payload)
	} else {
		out.End(p.Append(out.Begin(size), c.version))
	}
	bt.countOutput(c, mqtt.PUBLISH, size)
	c.reportSent(p)
}

// applyAlias replaces the topic of p by a topic alias if the client allows it [MQTT-3.1.2-26].
// [MQTT-3.1.2-27, MQTT-3.3.2-11]
func (c *conn) applyAlias(p *mqtt.Publish) {
	// The size is checked first, because Alias assumes that the client gets each alias it returns.
	if !c.sess.UsesAliases() || p.Size(c.version)+aliasSize > int(c.maxPacket) {
		return
	}
	alias, known := c.sess.Alias(p.Topic)
	if alias == 0 {
		return
	}
	p.Properties.SetTopicAlias(alias)
	if known {
		p.Topic = nil
	}
}

// aliasSize is how many bytes a topic alias adds to a packet at most: 3 for the property, and up to
// 3 for a longer property length.
const aliasSize = 3 + 3

// pump sends the messages that wait for c, as far as the window of the client and the output have
// room. The caller holds the lock of c.
// [MQTT-3.3.4-10]
func (c *conn) pump(bt *batch) {
	if c.phase != session.Live {
		return
	}
	defer func() { // the goroutine may belong to another connection, which must go on
		if v := recover(); v != nil {
			c.b.reportPanic(c.client, v, nil)
			bt.closeAfter(c, mqtt.ImplementationSpecificError)
		}
	}()
	// A client may always get queued messages, but a Link may not be ready for them yet.
	if !c.ns.role.pumps(c, bt) {
		return
	}
	if c.sub.Ref() != 0 && !c.backlog().AwaitsSuback() {
		c.pullStored(bt)
		if c.Meter != nil {
			// To ask for nothing lets the store give up what it has read ahead.
			c.b.store.Next(c.sub.Ref(), c.cursor, nil)
		}
	}
	for d := c.sess.Front(); d != nil; d = c.sess.Front() {
		d.PacketID = c.sess.NextID()
		if d.QoS > 0 && !c.sess.CanSend(d.PacketID) || c.isOutputFull(bt) ||
			c.ns.role.holds(bt, d.QoS) ||
			c.isOverRate(bt, len(d.Message.Payload)) {
			return
		}
		isSent := c.sendKept(bt, d)
		if c.isAwaited() {
			c.noteDirectLeft(bt, d, isSent)
		}
		c.sess.Pop()
	}
	c.ns.role.drained(c, bt)
	c.sendRetained(bt)
	feedsOf(c).pump(bt)
}

// Room implements netio.Owner. It runs in a goroutine of its own when the output has room again. It
// sends what waited for that, and continues a long search for retained messages.
func (c *conn) Room() {
	// A proxy has no session here. Only the relaying of bytes waits for room.
	if c.proxy() != nil {
		c.Lock()
		defer c.Unlock()
		c.Roomy()
		c.Unpause()
		return
	}
	c.Lock()
	meter := c.Meter
	c.Unlock()
	defer meter.AwaitTurn().End()
	c.Lock()
	isSearching := c.backlog().IsLong()
	c.Unlock()
	if isSearching {
		c.b.retained.searches <- struct{}{} // limits how many processors searches use
		defer func() {
			<-c.b.retained.searches
			runtime.Gosched()
		}()
	}
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.Lock()
	defer c.Unlock()
	c.Unpause()
	// Sending goes on only when the output is at most half full.
	if c.Load() > bt.o.MaxBufferedBytes/2 {
		return
	}
	c.Roomy()
	bl := c.backlog()
	if bl == nil {
		c.pump(bt)
	} else if isSurveying := bl.Continue(&bt.search, func() { c.pump(bt) }); isSurveying {
		// A long search for retained messages has more steps, so Room must be called again.
		c.WantRoom()
		bt.markDirty(c)
	}
}

// isOutputFull reports whether the output of c is full. If so, it also asks for a call of
// Room, because something waits. The caller holds the lock of c.
func (c *conn) isOutputFull(bt *batch) bool {
	full := c.Load() >= bt.maxBuffered()
	if full {
		c.WantRoom()
	}
	return full
}

// pullStored sends the messages that wait in the store for a stored session. The caller holds the
// lock of c.
func (c *conn) pullStored(bt *batch) {
	ref := c.sub.Ref()
	for {
		window := min(c.sess.Room(), cap(bt.deliveries))
		if window == 0 || c.isOutputFull(bt) || c.Meter != nil && c.charges().postpones(bt, c) {
			return
		}
		ds := c.b.store.Next(ref, c.cursor, bt.deliveries[:0:window])
		sent, before := uint64(0), c.cursor
		for i := range ds {
			d := &ds[i]
			if d.QoS > 0 && !c.sess.CanSend(d.PacketID) || c.ns.role.holds(bt, d.QoS) ||
				d.State != store.Released && c.isOverRate(bt, len(d.Message.Payload)) {
				// The rest must wait, so this also ends the outer loop.
				window = 0
				break
			}
			c.cursor = d.Ordinal
			if c.sendStored(bt, d) {
				sent = d.Ordinal
			}
			*d = store.Delivery{}
		}
		if c.cursor != before {
			c.backlog().NoteTaken()
		}
		if len(ds) > 0 {
			c.ns.role.pulled(c.cursor)
		}
		if sent > 0 {
			bt.stage().SetSent(ref, sent)
		}
		// The store may read on only at the next call. An acknowledgement leads to one, but a
		// message that was dropped, or sent at QoS 0, gets none.
		if window == 0 || len(ds) == 0 || len(ds) < window && sent > 0 {
			return
		}
	}
}

// sendStored sends a delivery from the store. If an earlier connection has already sent it, resume
// continues from the state that it had then. It reports whether the delivery was sent for the first
// time. The caller holds the lock of c.
// [MQTT-4.3.3-6]
func (c *conn) sendStored(bt *batch, d *store.Delivery) bool {
	isNeeded := c.ns.role.resume(d)
	if d.State == store.Released { // [MQTT-4.4.0-1] PUBREL again, with the original packet id
		c.sendPubrel(bt, d)
		return false
	}
	// The ledger counts a message for its tenant only until it is first sent.
	if c.client.Tenant != nil && d.State == store.Queued {
		c.b.ledger.Dequeued(c.sub, d.Message)
	}
	sent := isNeeded && c.sendKept(bt, d)
	if c.isAwaited() {
		c.noteDirectLeft(bt, d, sent)
	}
	if !sent {
		feedsOf(c).finished(d.Ordinal, ErrNotDelivered)
	}
	ref := c.sub.Ref()
	switch {
	// Until it gets PUBREL, the client would take the next message with this id for a duplicate.
	case !sent && c.ns.hasClients() && mayHoldPacketID(d):
		bt.stage().SetSent(ref, d.Ordinal)
		bt.stage().SetReleased(ref, d.Ordinal)
		c.sendPubrel(bt, d)
	// No acknowledgement will come, so the delivery is settled now.
	case !sent || d.QoS == 0:
		bt.stage().Settle(ref, d.Ordinal)
	}
	return sent && d.State == store.Queued && d.QoS > 0
}

// mayHoldPacketID reports whether the client may have got d at QoS 2 on an earlier connection.
func mayHoldPacketID(d *store.Delivery) bool {
	return d.QoS == 2 && (d.State == store.Sent || d.Uncertain)
}

// sendPubrel continues a delivery of an earlier connection with PUBREL. The caller holds the lock
// of c.
func (c *conn) sendPubrel(bt *batch, d *store.Delivery) {
	c.sess.Sent(d, 0, store.Released)
	bt.count(inFlight, 1)
	bt.ack.Kind, bt.ack.PacketID, bt.ack.Reason = mqtt.PUBREL, d.PacketID, mqtt.Success
	bt.ack.Properties.Reset()
	bt.packet(c, &bt.ack)
}

// hasLeftBefore reports whether the delivery of d counts as started. After a crash the store only
// knows that the whole queue may have left. At QoS 2 no more than a window can have, because the
// store records each PUBREC. The caller holds the lock of c, and asks once for each delivery.
func (c *conn) hasLeftBefore(d *store.Delivery) bool {
	return d.State != store.Queued || mayHoldPacketID(d) && c.sess.CountUncertain()
}

// sendKept sends the message of d, which was kept in a queue or as a retained message. It drops the
// message if it has expired, if the client may no longer receive it, or if it is too large. It
// reports whether it has sent the message. The caller holds the lock of c.
func (c *conn) sendKept(bt *batch, d *store.Delivery) bool {
	m := d.Message
	// [MQTT-3.3.2-5, MQTT-4.3.3-7] A message expires only before its delivery has started.
	// A Direct has a Message Expiry Interval, too, and also expires with its connection.
	if !c.hasLeftBefore(d) && m.Expires != 0 &&
		(c.b.calendar.HasExpired(m, bt.date) || c.isAbandonedDirect(d)) {
		c.sess.Skip(d)
		c.b.drop(c.sub, DropExpired, m.Topic, m.ClientID)
		return false
	}
	bt.scratch = append(bt.scratch[:0], m.Topic...)
	// A message is also dropped if it matches only subscriptions that a recheck has revoked, unless
	// a running feed stands for its topic.
	if !c.mayReceive(bt, bt.scratch, len(m.Payload), d) ||
		c.sub.isRevoked(m.Topic) && !feedsOf(c).covers(m.Topic) {
		c.b.drop(c.sub, DropUnauthorized, m.Topic, m.ClientID)
		return false
	}
	bt.prepareKept(d)
	if fate := c.transmit(bt, d); fate != delivered { // the delivery then counts as finished
		c.b.drop(c.sub, fate, m.Topic, m.ClientID)
		return false
	}
	return true
}

// prepareKept returns bt.out as the PUBLISH of d.Message, whose topic is in bt.scratch.
func (bt *batch) prepareKept(d *store.Delivery) *mqtt.Publish {
	p, m := &bt.out, d.Message
	p.Dup = d.QoS > 0 && (d.State == store.Sent || d.Uncertain) // [MQTT-3.3.1-1, -2]
	p.QoS, p.Retain, p.PacketID = d.QoS, d.Retain, d.PacketID
	p.Topic, p.Payload, p.Forwarded = bt.scratch, m.Payload, m.Properties
	p.Properties.Reset()
	if m.Expires != 0 {
		p.Properties.SetMessageExpiry(bt.remaining(m))
	}
	return p
}

// wake sends what is new in the store to the sessions that it belongs to. The store calls it, see
// store.Store.
func (b *Broker) wake(owners []any) {
	bt := b.newBatch()
	defer bt.finish(nil)
	for _, o := range owners {
		if t := o.(*subscriber).target(); t != nil {
			t.fetch(bt)
		}
	}
}
