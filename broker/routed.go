package broker

import (
	"iter"

	"github.com/uniomq/unio/mqtt"
)

// Routed says where a message of a client has gone. It is valid only during the call that gets it.
type Routed struct {
	Publisher *Client
	Topic     []byte // It has the mount point.
	Payload   []byte
	QoS       byte
	// HasOthers says that a Service has got the message, or that it was passed on in the cluster.
	HasOthers bool

	broker *Broker
	batch  *batch
}

// Sessions returns the sessions at this broker that were offered the message for a subscription
// that is not shared. Their rules or their queues may have refused it.
func (r Routed) Sessions() iter.Seq[Session] {
	return func(yield func(Session) bool) {
		for _, s := range r.batch.matches.Subs {
			isOwn := s.Key == r.batch.message.from && mqtt.SubscribeOptions(s.Options).NoLocal()
			if !isOwn && !yield(Session{r.broker, s.Key}) {
				return
			}
		}
	}
}

// Groups returns the filters of the shared subscriptions at this broker that match the message.
func (r Routed) Groups() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, g := range r.batch.matches.Groups {
			if !yield(g.Shared()) {
				return
			}
		}
	}
}

// reportRouted tells the hook and the traces of c about bt.message, for which the router has just
// found this many places.
func (c *conn) reportRouted(bt *batch, places int) {
	r := Routed{
		Publisher: c.client, Topic: bt.message.topic, Payload: bt.message.payload,
		QoS: bt.message.qos, HasOthers: places > len(bt.matches.Subs)+len(bt.matches.Groups),
		broker: c.b, batch: bt,
	}
	if bt.o.Routed != nil {
		bt.o.Routed(r)
	}
	c.tracers(bt.o, func(t *Tracer) {
		if t.Routed != nil && (t.Concerns == nil || t.Concerns(r.Topic)) {
			t.Routed(r)
		}
	})
}
