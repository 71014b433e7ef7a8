package broker

import (
	"fmt"

	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// linkConn is the connection of a Link: a conn with a peer. It is the netio.Owner, so it has its
// own beginning and end. PUBLISH and its acknowledgements are the same in both directions, so they
// take the path of clients, with the methods of peer below.
type linkConn struct{ *conn }

func (c *conn) isLink() bool { return c.peer != nil }

// Begin implements netio.Owner.
func (c linkConn) Begin() error {
	rest, err := c.connectPeer()
	if err == nil && len(rest) > 0 {
		_, err = c.Received(rest, nil)
	}
	return err
}

// Received implements netio.Owner.
func (c linkConn) Received(p []byte, r netio.Round) (work func() error, err error) {
	rest := c.peer.skipped(p)
	c.b.counters.count(bytesReceived, int64(len(p)-len(rest)))
	return c.conn.Received(rest, r)
}

// Closing implements netio.Owner. It tells the other broker to publish the will.
func (c linkConn) Closing(cause error) {
	if was := c.enterClosing(cause); was == session.Live && c.version == mqtt.V5 {
		c.Output().Add((&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill}).Append(nil, mqtt.V5))
	}
}

// Gone implements netio.Owner. It lets Link.Run return.
func (c linkConn) Gone(cause error) {
	defer close(c.peer.gone)
	c.finish(cause, false)
}

// handle handles a packet of the other broker.
func (c linkConn) handle(frame []byte, bt *batch) error {
	switch mqtt.Type(frame[0] >> 4) {
	case mqtt.PUBLISH:
		return c.handlePublish(frame, bt)
	case mqtt.PUBREL:
		return c.handlePubrel(frame, bt)
	case mqtt.PUBACK, mqtt.PUBREC, mqtt.PUBCOMP:
		return c.handleAck(frame, bt)
	default:
		return c.handleAnswer(frame, bt)
	}
}

// handleAck keeps a message in flight that the other broker may accept later.
func (c linkConn) handleAck(frame []byte, bt *batch) error {
	a := &bt.ack
	if err := a.Decode(c.version, frame); err != nil && !c.peer.excuses(a, frame) {
		return err
	}
	c.reportReceived(a)
	c.Lock()
	defer c.Unlock()
	if c.phase >= session.Closing {
		return nil
	}
	if c.peer.keeps(a, bt.now) {
		c.pump(bt)
		return nil
	}
	out, err := c.sess.Acknowledge(a)
	if err != nil {
		return err
	}
	if out.Known {
		c.peer.acknowledged(a, out)
	}
	c.acknowledged(bt, out)
	return nil
}

// check is checkPublish for the other broker, which does not know the limits of this one.
func (*peer) check(p *mqtt.Publish) error {
	if err := topic.ValidName(p.Topic); err != nil {
		return fmt.Errorf("%w: %w", err, mqtt.TopicNameInvalid)
	}
	return nil
}

// inbound takes the place of admit and of routing for a PUBLISH of the other broker.
func (pe *peer) inbound(c *conn, bt *batch, p *mqtt.Publish, digest uint64) error {
	code, taken := mqtt.Success, true
	switch {
	case pe.Incoming != nil && !pe.Incoming(p):
	case c.b.checkTopic(p.Topic) != nil:
		c.dismiss(DropRefused, p.Topic)
		code = mqtt.TopicNameInvalid
	default:
		p.Retain = p.Retain && !c.b.options.Load().RefuseRetained
		code, taken = c.admit(bt, p)
	}
	if code.Failed() || taken {
		c.addAck(bt, p, digest, code)
		return nil
	}
	if p.QoS > 0 {
		return c.receive(bt, p, digest)
	}
	return c.routePublish(bt, p, digest)
}

// outbound lowers the QoS of a delivery. It reports whether the delivery must wait for the end of
// the handshake, and whether it must wait for its turn.
func (pe *peer) outbound(bt *batch, d *store.Delivery) (early, held bool) {
	d.QoS = pe.lower(d.QoS)
	return !pe.ready, pe.holds(bt, d.QoS) || pe.MaxRate > 0 && pe.session.Waiting() > 0
}
