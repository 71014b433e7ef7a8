package broker

import (
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// The connection of a Link is a conn with a peer. The code that it shares with clients calls these
// methods. On a nil peer they do what a client needs.

// isLink reports whether the connection is to another broker.
func (c *conn) isLink() bool { return c.peer != nil }

// origin returns that of the messages which come over the connection.
func (pe *peer) origin() store.Origin {
	if pe == nil {
		return store.OriginClient
	}
	return store.OriginBridge
}

// inbound changes a PUBLISH of the other broker to what this one accepts. If done is set, the
// message goes no further, and code is its acknowledgement.
func (pe *peer) inbound(c *conn, p *mqtt.Publish) (code mqtt.ReasonCode, done bool) {
	if pe.Incoming != nil && !pe.Incoming(p) {
		return mqtt.Success, true
	}
	if c.b.checkTopic(p.Topic) != nil {
		c.dismiss(DropRefused, p.Topic)
		return mqtt.TopicNameInvalid, true
	}
	p.Retain = p.Retain && !c.b.options.Load().RefuseRetained
	return mqtt.Success, false
}

// outbound lowers the QoS of a delivery. It reports whether the delivery must wait for the end of
// the handshake, and whether it must wait for its turn.
func (pe *peer) outbound(bt *batch, d *store.Delivery) (early, held bool) {
	if pe == nil {
		return false, false
	}
	return pe.gate(bt, d)
}

// gate is the part of outbound that is not inlined.
func (pe *peer) gate(bt *batch, d *store.Delivery) (early, held bool) {
	d.QoS = pe.lower(d.QoS)
	return !pe.ready, pe.holds(bt, d.QoS) || pe.MaxRate > 0 && pe.session.Waiting() > 0
}

// closing tells the other broker to publish the will. The caller holds the lock of c.
func (*peer) closing(c *conn, was session.Phase) {
	if was == session.Live && c.version == mqtt.V5 {
		c.Output().Add((&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill}).Append(nil, mqtt.V5))
	}
}

// ended lets Link.Run return.
func (pe *peer) ended() {
	if pe != nil {
		close(pe.gone)
	}
}
