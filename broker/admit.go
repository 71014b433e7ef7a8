package broker

import (
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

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
