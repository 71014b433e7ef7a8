package broker

import (
	"github.com/uniomq/unio/broker/internal/delay"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// admit decides whether the broker accepts a message from the client, if there is room for it. It
// returns Success, or the code that refuses the message. taken says that an Interceptor has taken
// the message, so the broker must not route it. A delay moves from the topic of p to bt.delay.
func (c *conn) admit(bt *batch, p *mqtt.Publish) (code mqtt.ReasonCode, taken bool) {
	bt.delay = delay.None
	if bt.o.delays != nil { // The hooks judge a delayed message as if it were published now.
		var err error
		p.Topic, bt.delay, err = bt.o.delays.Split(p.Topic)
		if err != nil {
			return c.refuseDelayed(bt, p, err), false
		}
	}
	o := c.b.options.Load()
	if code := c.checkMessage(bt, o, p); code.Failed() {
		return code, false
	}
	a := Access{
		Client: c.client, Action: ActionPublish, Topic: p.Topic, QoS: p.QoS, Retain: p.Retain,
		Dup: p.Dup, Size: len(p.Payload),
	}
	if !bt.judged(a.Action, o.may(&a)) {
		c.dropIncoming(DropUnauthorized, p.Topic)
		if p.QoS > 0 {
			bt.reasonString = c.denialReason(o, a)
		}
		return mqtt.NotAuthorized, false
	}
	from := Source{Client: c.client, Origin: c.ns.origin}
	code, taken = bt.intercept(c, from, p, len(bt.handling))
	switch {
	case taken || code.Failed():
		return code, taken
	case IsControl(p.Topic): // Commands never reach subscribers.
		c.dropIncoming(DropUnauthorized, p.Topic)
		return mqtt.NotAuthorized, false
	}
	return mqtt.Success, false
}

// checkMessage counts a drop, and returns its code, if no right could allow the topic or the size
// of a message. It mounts the Response Topic of a tenant's client.
func (c *conn) checkMessage(bt *batch, o *Options, p *mqtt.Publish) mqtt.ReasonCode {
	if len(p.Topic) > topic.MaxBytes { // the topic includes the mount point
		c.dropIncoming(DropRefused, p.Topic)
		return mqtt.TopicNameInvalid
	}
	if c.isOnlyForReading(o, p.Topic) {
		c.dropIncoming(DropRefused, p.Topic)
		if p.QoS > 0 && !c.terse {
			bt.reasonString = whyOnlyForReading
		}
		return mqtt.TopicNameInvalid
	}
	// No client may publish below $SYS, $share or $flow/results, apart from the state of bridges.
	// Below a mount point it must not imitate the broker's own topics either.
	if Reserved(p.Topic) || c.forges(p.Topic) {
		c.dropIncoming(DropUnauthorized, p.Topic)
		return mqtt.NotAuthorized
	}
	if c.client.Tenant != nil {
		if err := o.mountResponse(c.client, &p.Properties); err != nil {
			c.dropIncoming(DropUnauthorized, p.Topic)
			if p.QoS > 0 && !c.terse {
				bt.reasonString = err.Error()
			}
			return reason(err, mqtt.NotAuthorized)
		}
	}
	if n := o.MaxMessageSize; n > 0 && int64(len(p.Payload)) > int64(n) {
		c.dropIncoming(DropOversize, p.Topic)
		if p.QoS > 0 && c.wantsReasons() {
			// the code alone means "try again later" to a bridge
			bt.reasonString = DropOversize.String()
		}
		return mqtt.QuotaExceeded
	}
	return mqtt.Success
}
