package broker

import "github.com/uniomq/unio/mqtt"

// throttle is called before each packet. A PUBLISH that is retained, or in a cluster at QoS 1 or 2,
// may first have to wait for earlier messages or for the routes. Otherwise throttle acts only on a
// QoS 1 PUBLISH that exceeds the Receive Maximum. Then it first sends the PUBACKs that the broker
// owes the client. If some of them must wait for the store, throttle waits, too. An event loop must
// not wait: there it returns hold, and the packet is handled later.
//
// The broker decides how fast PUBACKs are sent. Some clients expect them at once, so the broker
// makes such a client wait, and does not disconnect it. QoS 2 messages that the client has not
// released also count, but only the client can release them. Waiting does not help there, so the
// connection ends.
func (c *conn) throttle(frame []byte, bt *batch) (hold bool, err error) {
	if frame[0]&^(publishDup|publishQoS) == publishRetainedQoS0 {
		if hold, err := c.b.mode.mayRetain(c, bt); hold || err != nil {
			return hold, err
		}
		if frame[0]&publishQoS == 0 && c.awaitRetained(bt) {
			return true, nil
		}
	}
	if mqtt.Type(frame[0]>>4) == mqtt.PUBLISH && frame[0]&publishQoS != 0 {
		// A message that is retained or at QoS 2 goes through the stored outbox of its session.
		needsOutbox := frame[0]&^publishDup != publishQoS1
		if hold, err := c.b.mode.mayRoute(c, bt, needsOutbox); hold || err != nil {
			return hold, err
		}
	}
	if frame[0]&^(publishDup|publishRetain) != publishQoS1 ||
		!c.sess.Full(int(c.owedPubacks.Load())+bt.owedPubacks) {
		return false, nil
	}
	bt.commitNow(c)
	bt.flush()
	if bt.round == nil {
		c.pause(c.throttled)
	} else if c.throttled() {
		return true, nil
	}
	if c.sess.Full(0) {
		return false, byOption("max_inflight_messages", c.ownReceiveMaximum(bt.o),
			errTooManyInFlight)
	}
	return false, nil
}

// awaitRetained makes a retained message at QoS 0 wait until the client's earlier retained messages
// are acknowledged. It takes neither a stored queue nor an outbox, so it would overtake them, and
// an older value would come last. hold is as for throttle.
func (c *conn) awaitRetained(bt *batch) (hold bool) {
	if c.marks.Load()&markRetaining == 0 {
		return false
	}
	if !bt.readyToWait(c) {
		return true
	}
	c.pause(func() bool { return c.pending() > 0 })
	c.marks.And(^uint32(markRetaining))
	return false
}

// throttled reports whether the client has reached its Receive Maximum and the broker still owes it
// PUBACKs, which must be sent first.
func (c *conn) throttled() bool {
	return c.owedPubacks.Load() > 0 && c.sess.Full(int(c.owedPubacks.Load()))
}

// Bits in the first byte of a PUBLISH.
const (
	publishQoS1   = byte(mqtt.PUBLISH)<<4 | 1<<1
	publishDup    = 1 << 3
	publishQoS    = 3 << 1
	publishRetain = 1

	publishRetainedQoS0 = byte(mqtt.PUBLISH)<<4 | publishRetain
)
