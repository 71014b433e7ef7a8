// Package sparkplug makes the broker a "Sparkplug Aware MQTT Server" (Sparkplug 3.0, 10.1.4). It
// keeps the birth messages of nodes and devices as retained messages, for applications that connect
// later. A [History] tells flows which birth a message belongs to.
package sparkplug

import (
	"bytes"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// certificates stands before the topic of a birth message.
const certificates = "$sparkplug/certificates/"

// Births copies birth messages. It should be the last Interceptor, so that it gets only messages
// that the others accept.
type Births struct {
	Broker *broker.Broker
	// Authorizer is asked whether the publisher may write the copy, and Denied is told if not.
	Authorizer broker.Authorizer
	Denied     func(broker.Access)
}

var _ broker.Selective = Births{}

// Concerns implements broker.Selective.
func (Births) Concerns(name []byte) bool {
	return topic.Match("spBv1.0/+/NBIRTH/+", name) || topic.Match("spBv1.0/+/DBIRTH/+/+", name)
}

// Intercept implements broker.Interceptor. The message itself goes on in any case.
func (b Births) Intercept(from broker.Source, p *mqtt.Publish) error {
	m := &store.Message{
		Topic: certificates + string(p.Topic), Payload: bytes.Clone(p.Payload), QoS: p.QoS,
		Properties: p.Properties.AppendForwarded(nil), Retain: true, Hops: from.Hops,
	}
	if c := from.Client; c != nil && !c.Trusted {
		a := broker.Access{
			Client: c, Action: broker.ActionPublish, Topic: []byte(m.Topic), QoS: m.QoS,
			Retain: true, Size: len(m.Payload),
		}
		if !b.Authorizer.Authorize(a) {
			b.Denied(a)
			return nil
		}
		m.ClientID, m.Username, m.Listener = c.ID, c.Username, c.StoredListener()
	}
	if b.Broker.HasRoom() {
		_ = b.Broker.Publish(m) // the topic may be too long now, or a validation refuses the copy
	}
	return nil
}
