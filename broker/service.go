package broker

import (
	"slices"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A Service has one stored mailbox for each shard, and gets requests by their topics, without a
// subscription. A request is stored in one mailbox before it is acknowledged, also at QoS 0, and
// goes to subscribers as usual. So a [Consumer] of that mailbox can keep its state in the same
// shard, and change it in a [Unit].
//
// Open each mailbox with Stored and Refuse, in [Broker.RunOnOne]. All brokers of a cluster need the
// same Services. There a request waits until its mailbox has been opened once. Without a cluster it
// is dropped before that.
type Service struct {
	name      string
	shardOf   func(topic []byte) (byte, bool)
	mailboxes [store.Shards]string
}

// NewService returns a Service for [Options.Services]. shardOf is asked about the topics that begin
// with $, and must be fast.
func NewService(name string, shardOf func(topic []byte) (shard byte, isRequest bool)) *Service {
	s := &Service{name: name, shardOf: shardOf}
	for i := range s.mailboxes {
		s.mailboxes[i] = store.KeyIn(byte(i), "$service/"+name+"/")
	}
	return s
}

// Mailbox returns MailboxOptions.ID for a shard.
func (s *Service) Mailbox(shard byte) string { return s.mailboxes[shard] }

func (o *Options) serviceNames() (names []string) {
	for _, s := range o.Services {
		names = append(names, s.name)
	}
	return names
}

// request returns the mailbox that a message to a topic is for, or "".
func (o *Options) request(topic []byte) (mailbox string, shard byte) {
	if topic[0] == '$' {
		for _, s := range o.Services {
			if shard, ok := s.shardOf(topic); ok {
				return s.mailboxes[shard], shard
			}
		}
	}
	return "", 0
}

// IsRequest reports whether a message to a topic is for the mailbox of a [Service] in a shard.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) IsRequest(topic string, shard byte) bool {
	id, in := b.options.Load().request([]byte(topic))
	return id != "" && in == shard
}

// offerToService passes bt.message to its Service, and reports whether it has one.
func (r *messageRouter) offerToService(bt *batch) bool {
	m := &bt.message
	id, shard := bt.o.request(m.topic)
	switch {
	case id == "" || bt.arrival != nil && !bt.arrival.Shards.Has(shard):
		return false
	// In a cluster the owner of the shard stores the request when the Parcel arrives.
	case bt.parcel != nil && !m.unstored:
		bt.parcel.Shards.Add(shard)
		return true
	}
	switch sub := r.findSession(id); {
	case m.unstored:
		r.loseFrom(id, DropStoreFull, string(m.topic), m.clientID)
	// The mailbox was never opened, or is full. A request at QoS 1 or 2 is stored even then,
	// because the broker has accepted it.
	case sub == nil || sub.Ref() == 0 || m.qos == 0 && sub.isRefusing():
		r.loseFrom(id, DropQueueFull, string(m.topic), m.clientID)
	default:
		bt.enqueue(sub, store.Delivery{Message: bt.kept(), QoS: 1}, ownLimit)
	}
	return true
}

// postponeRequests moves the shards of an Arrival to missing whose mailbox does not exist yet.
func (m *member) postponeRequests(o *Options, a *Arrival, missing *store.ShardSet) {
	for _, msg := range slices.Concat([]*store.Message{a.Message}, a.more()) {
		id, shard := o.request([]byte(msg.Topic))
		if id == "" || msg.QoS == 0 || !a.Shards.Has(shard) {
			continue
		}
		if sub := m.sessions.Find(id); sub == nil || sub.Ref() == 0 {
			a.Shards.Remove(shard)
			missing.Add(shard)
		}
	}
}

// Answer sends a message at QoS 0 to one connection of this broker, which needs no subscription.
// The topic has the mount point. The Authorizer decides, but no other hook and no trace gets the
// payload, so it may be a secret. Answer reports whether it has sent the message.
func (b *Broker) Answer(to *Client, topic string, payload []byte) bool {
	c := b.sessions.connOfClient(to)
	if c == nil {
		return false
	}
	bt := b.newBatch()
	defer bt.finish(nil)
	p := mqtt.Publish{Topic: c.unmount([]byte(topic)), Payload: payload}
	c.Lock()
	defer c.Unlock()
	cause := DropUnauthorized
	switch {
	case c.phase != session.Live:
		return false
	case !c.mayReceiveDirectly(bt, []byte(topic), len(payload), 0):
	case p.Size(c.version) > int(c.maxPacket):
		cause = DropTooLarge
	case c.Load() >= bt.maxBuffered():
		cause = DropBufferFull
	default:
		out := c.Output()
		out.End(p.Append(out.Begin(p.Size(c.version)), c.version))
		bt.countOutput(c, mqtt.PUBLISH, p.Size(c.version))
		c.countSent(bt, 0, len(payload))
		p.Payload = nil
		c.reportSent(&p)
		return true
	}
	b.drop(c.sub, cause, topic, "")
	return false
}
