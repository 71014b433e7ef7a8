package broker

import (
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
)

// addAck adds the acknowledgement of a PUBLISH to the batch. The broker sends it after the commit.
// code is the result of admit and of routing. Before v5 an acknowledgement has no reason code, so a
// refused message is acknowledged like any other [MQTT-3.3.5-2 in 3.1.1].
// [MQTT-2.2.1-5, MQTT-2.3.1-6, MQTT-3.3.4-1, MQTT-4.3.2-2, -5, MQTT-4.3.3-8]
func (c *conn) addAck(bt *batch, p *mqtt.Publish, digest uint64, code mqtt.ReasonCode) {
	if code.Failed() && c.isRemoteLink() {
		c.noteRefusal(bt, p, code)
	}
	switch p.QoS {
	case 1:
		bt.acks = append(bt.acks, ack{
			kind: mqtt.PUBACK, id: p.PacketID, reason: code.In(mqtt.PUBACK),
			reasonString: bt.takeReason(),
		})
		bt.owedPubacks++
	case 2:
		if code == mqtt.NoMatchingSubscribers {
			// as in Mosquitto, which routes only after PUBREL, and does not know the subscribers
			// yet
			code = mqtt.Success
		}
		bt.acks = append(bt.acks, ack{
			kind: mqtt.PUBREC, id: p.PacketID, reason: code.In(mqtt.PUBREC),
			reasonString: bt.takeReason(),
		})
		if code.Failed() && c.version == mqtt.V5 {
			// [MQTT-4.3.3-9] the client may use the packet id again
			c.releasePacketID(bt, p.PacketID)
			return
		}
		c.sess.Receive(p.PacketID, digest)
		if c.sub.Ref() != 0 {
			bt.stage().Receive(c.sub.Ref(), p.PacketID, digest)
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
	c.releasePacketID(bt, a.PacketID)
	// [MQTT-4.3.3-11] The code is Success for an unknown packet id, too, as in Mosquitto. The
	// client sends PUBREL again if PUBCOMP was lost, and some clients take 0x92 to mean that the
	// message was not delivered.
	bt.acks = append(bt.acks, ack{kind: mqtt.PUBCOMP, id: a.PacketID})
	return nil
}

// releasePacketID forgets the packet id of a QoS 2 message from the client. An unknown id is
// ignored.
func (c *conn) releasePacketID(bt *batch, id uint16) {
	if c.sess.Release(id) && c.sub.Ref() != 0 {
		bt.stage().Release(c.sub.Ref(), id)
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
	if c.isTooLate(a) {
		return nil
	}
	out, err := c.sess.Acknowledge(a)
	if err == nil {
		c.afterAck(bt, out)
	}
	return err
}

// isTooLate reports whether an acknowledgement must be ignored, because the connection ends. If a
// write has failed, those that the client sent before it left still count, so that it does not get
// their messages again. Only PUBREC needs an answer. The caller holds the lock of c.
func (c *conn) isTooLate(a *mqtt.Ack) bool {
	return c.phase >= session.Closing && (c.Stopped() || a.Kind == mqtt.PUBREC)
}

// afterAck continues after the session has taken bt.ack. The caller holds the lock of c.
func (c *conn) afterAck(bt *batch, out session.Outcome) {
	a := &bt.ack
	if out.Done {
		bt.count(inFlight, -1)
		c.sess.NoteDone(bt.now)
		feedsOf(c).acknowledged(out.Ordinal, a.Reason)
		if c.isAwaited() {
			c.noteDirectAck(a)
		}
	}
	if ref := c.sub.Ref(); ref != 0 && out.Known {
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
		c.backlog().NoteTaken()
		c.pump(bt)
	}
}
