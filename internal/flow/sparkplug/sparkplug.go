// Package sparkplug makes the broker a "Sparkplug Aware MQTT Server" (Sparkplug 3.0, 10.1.4). It
// keeps the birth messages of nodes and devices as retained messages, for applications that connect
// later. A [History] tells flows which birth a message belongs to.
package sparkplug

import (
	"bytes"
	"context"
	"iter"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// certificates stands before the topic of a birth message.
const certificates = "$sparkplug/certificates/"

// Certificates returns the retained copies of the births that a filter matches, by the topics of
// the births. The filter begins with mount, which is the prefix of a tenant or empty.
func Certificates(from broker.Retained, mount, filter string) iter.Seq2[string, *store.Message] {
	copies := mount + certificates + "#"
	if prefix, rest, found := strings.Cut(filter, "spBv1.0/"); found {
		copies = prefix + certificates + "spBv1.0/" + rest
	}
	return func(yield func(string, *store.Message) bool) {
		for m := range from.Match(copies, "") {
			name := strings.Replace(m.Topic, certificates, "", 1)
			if (Births{}).Concerns([]byte(name)) && topic.Match(filter, name) && !yield(name, m) {
				return
			}
		}
	}
}

// Births copies birth messages. It should be the last Interceptor, so that it gets only messages
// that the others accept.
type Births struct{ Broker *broker.Broker }

var _ broker.Blocking = Births{}

// MayBlock implements broker.Blocking. An ACL service may have to be asked about the copy.
func (Births) MayBlock() bool { return true }

// Concerns implements broker.Selective.
func (Births) Concerns(name []byte) bool {
	_, name = broker.SplitTenant(name)
	return topic.Match("spBv1.0/+/NBIRTH/+", name) || topic.Match("spBv1.0/+/DBIRTH/+/+", name)
}

// Intercept implements broker.Interceptor. The message itself goes on in any case.
func (b Births) Intercept(from broker.Source, p *mqtt.Publish) error {
	tenant, name := broker.SplitTenant(string(p.Topic))
	m := &store.Message{
		Topic:   broker.TenantPrefix(tenant) + certificates + name,
		Payload: bytes.Clone(p.Payload), QoS: p.QoS,
		Properties: p.Properties.AppendForwarded(nil), Retain: true, Hops: from.Hops,
	}
	if c := from.Client; c != nil && !c.Trusted {
		if !b.mayCopy(from, m) {
			return nil
		}
		m.ClientID, m.Username, m.Listener = c.ID, c.Username, c.StoredListener()
	}
	if b.Broker.HasRoom() {
		_ = b.Broker.Publish(m) // the topic may be too long now, or a validation refuses the copy
	}
	return nil
}

// mayCopy reports whether the publisher of a birth may write its copy.
func (b Births) mayCopy(from broker.Source, m *store.Message) bool {
	ctx, mayWait := from.MayWait()
	if !mayWait { // an earlier Interceptor has changed the topic; only a cached answer counts
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(context.Background())
		cancel()
	}
	return b.Broker.Visit(from.Client).Authorize(ctx, broker.Access{
		Action: broker.ActionPublish, Topic: []byte(m.Topic), QoS: m.QoS, Retain: true,
		Size: len(m.Payload),
	}) == nil
}
