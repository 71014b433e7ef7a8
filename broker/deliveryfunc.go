package broker

import (
	"bytes"
	"cmp"
	"time"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A DeliveryFunc decides about each message that a client is about to get, whether it was just
// published, waited in a queue or was retained. It may change p. If it returns false, the client
// does not get the message, and the broker counts a drop with DropRefused.
//
// Each client gets a copy of its own, so a change concerns only this client. p.Topic has the mount
// point of the client's listener. The function may set the fields Topic, Payload and Properties to
// memory of its own, which must stay as it is until the next call. It must not change the bytes
// that they have at first. What it changes in other fields has no effect.
//
// If a client does not acknowledge a message, the broker sends it again on the next connection, and
// asks again. The lock of a connection is held, and the goroutine may be an event loop. So the
// function must not wait, and must not call the broker.
type DeliveryFunc func(to *Client, p *mqtt.Publish) bool

// intercepts reports whether an option looks at or changes each outgoing message. Each receiver
// then needs a packet of its own.
func (o *Options) intercepts() bool {
	return len(o.Deliveries) > 0 || o.Delivering != nil || o.Timestamp || o.Sender != nil
}

// intercepted asks Options.Deliveries about bt.out, which is about to be sent to c. If it returns
// false, the client must not get the message. The caller holds the lock of c. If m is nil, the
// message is bt.message.
// It also adds the user properties of Options.Timestamp and Options.Sender, and reports the message
// to Options.Delivering.
func (c *conn) intercepted(bt *batch, m *store.Message) (ok bool) {
	defer func() { // the goroutine may belong to another connection, which must go on
		if v := recover(); v != nil {
			c.b.reportPanic(c.client, v, nil)
			bt.closeAfter(c, mqtt.ImplementationSpecificError)
			ok = false
		}
	}()
	p := &bt.out
	hasExpiry, expiry := p.Properties.Has(mqtt.PropMessageExpiry), p.Properties.MessageExpiry
	if err := p.Properties.DecodeForwarded(p.Forwarded); err != nil {
		return false // impossible: the broker has encoded them
	}
	if hasExpiry {
		p.Properties.SetMessageExpiry(expiry)
	}
	if bt.o.Timestamp && c.version == mqtt.V5 {
		bt.stamp(cmp.Or(m, bt.message.stored))
	}
	if bt.o.Sender != nil && c.version == mqtt.V5 {
		bt.nameSender(m)
	}
	was := *p
	for _, f := range bt.o.Deliveries {
		if !f(c.client, p) {
			return false
		}
	}
	p.Dup, p.QoS, p.Retain, p.PacketID = was.Dup, was.QoS, was.Retain, was.PacketID
	if report := bt.o.Delivering; report != nil && m != nil {
		report(c.client, p, m.ClientID, m.Username)
	} else if report != nil {
		report(c.client, p, bt.message.clientID, bt.message.username)
	}
	hasExpiry, expiry = p.Properties.Has(mqtt.PropMessageExpiry), p.Properties.MessageExpiry
	bt.changed = p.Properties.AppendForwarded(bt.changed[:0])
	p.Forwarded = bt.changed
	p.Properties.Reset()
	if hasExpiry {
		p.Properties.SetMessageExpiry(expiry)
	}
	if n := len(p.Payload); c.Output().Shares(n) &&
		(len(was.Payload) == 0 || &p.Payload[0] != &was.Payload[0]) {
		p.Payload = bytes.Clone(p.Payload) // the output keeps it until it is written
	}
	return true
}

// stamp adds the time of arrival to bt.out, if it is known. m is nil for a message of this batch.
func (bt *batch) stamp(m *store.Message) {
	at := bt.date
	if m != nil {
		at = m.Accepted
	}
	if at != 0 {
		bt.out.Properties.AddUser("timestamp", time.UnixMilli(at).UTC().Format(time.RFC3339))
	}
}
