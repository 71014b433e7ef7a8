package bridge

import (
	"bytes"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// incoming changes a message of the other broker to what it is here. It returns false if no topic
// line asks for the message. The other broker may still have subscriptions from an earlier time.
func (b *bridge) incoming(p *mqtt.Publish) bool {
	name, ok := b.place(p)
	if !ok {
		b.status.ignored.add(string(p.Topic))
		return false
	}
	if b.cfg.Notifications && name == b.cfg.NotificationTopic {
		return false // an earlier state of this bridge, such as its will
	}
	if isJob(b.cfg.Topics, string(p.Topic)) {
		b.loops.readmit(p)
	}
	p.Topic = []byte(name)
	if props := &p.Properties; props.Has(mqtt.PropResponseTopic) {
		props.ResponseTopic = []byte(b.topics.responseIn(string(props.ResponseTopic)))
	}
	b.status.messagesIn.Add(1)
	b.status.bytesIn.Add(int64(len(p.Payload)))
	return true
}

// place returns the topic that a message of the other broker gets here, if there is one.
func (b *bridge) place(p *mqtt.Publish) (name string, ok bool) {
	name, ok = b.topics.in(string(p.Topic))
	return name, ok && (!b.cfg.reach.Confined || !broker.IsControl([]byte(name)))
}

// hasNoPlace reports whether a message of the other broker is lost here.
func (b *bridge) hasNoPlace(p *mqtt.Publish) bool {
	_, ok := b.place(p)
	return !ok
}

// newOutgoing returns a function that changes a message to what it is at the other broker. The
// function uses its memory again for each message.
func newOutgoing(b *bridge) func(p *mqtt.Publish) {
	var name, forwarded []byte
	var props mqtt.Properties
	lines := slices.Concat(b.topics, b.former)
	return func(p *mqtt.Publish) {
		if there, ok := lines.out(string(p.Topic)); ok {
			name = append(name[:0], there...)
			p.Topic = name
		}
		if b.version() == mqtt.V5 && len(p.Forwarded) > 0 &&
			props.DecodeForwarded(p.Forwarded) == nil && props.Has(mqtt.PropResponseTopic) {
			props.ResponseTopic = []byte(b.topics.responseOut(string(props.ResponseTopic)))
			forwarded = props.AppendForwarded(forwarded[:0])
			p.Forwarded = forwarded
		}
		p.Retain = p.Retain && b.cfg.OutgoingRetain
	}
}

// noteConflict counts a retained message of the other broker that has lost against a local one.
func (b *bridge) noteConflict(name string) {
	if b.status.conflicts.Add(1) == 1 {
		b.warn("both brokers have changed the retained message of %q, and both now have the value of "+
			"this one. Further conflicts are only counted", name)
	}
}

// fits reports whether a message to the other broker is within the limits of the bridge.
func (b *bridge) fits(p *mqtt.Publish) bool {
	name := p.Topic
	if rest, ok := bytes.CutPrefix(name, []byte("$aws/rules/")); ok { // AWS's Basic Ingest
		_, name, _ = bytes.Cut(rest, []byte{'/'})
	}
	within := func(n, limit int) bool { return limit == 0 || n <= limit }
	return within(len(p.Payload), b.cfg.MaxPayloadSize) &&
		within(len(name), b.cfg.MaxTopicLength) &&
		within(bytes.Count(name, []byte{'/'})+1, b.cfg.MaxTopicLevels)
}

// withoutOwnState returns the Match for a mailbox with these filters, or nil if it needs none. The
// bridge does not carry the news that it is not connected: that is wrong whenever it arrives.
func (b *bridge) withoutOwnState(
	filters []store.Subscription,
) func(*store.Message, *broker.Memo) bool {
	state, reason := b.cfg.NotificationTopic, b.cfg.NotificationTopic+"/reason"
	covers := func(s store.Subscription) bool {
		return topic.Match(s.Filter, state) || topic.Match(s.Filter, reason)
	}
	if !b.cfg.Notifications || !slices.ContainsFunc(filters, covers) {
		return nil
	}
	return func(m *store.Message, _ *broker.Memo) bool {
		return m.Topic != reason && (m.Topic != state || string(m.Payload) != "0")
	}
}

// notify publishes at this broker whether the bridge is connected, as Mosquitto does, and why not.
func (b *bridge) notify(connected bool, cause string) {
	if !b.cfg.Notifications {
		return
	}
	state := "0"
	if connected {
		state = "1"
	}
	b.publish(b.cfg.NotificationTopic, state)
	b.publish(b.cfg.NotificationTopic+"/reason", cause)
}

// publish publishes a retained message at this broker.
func (b *bridge) publish(name, payload string) {
	err := b.broker.Publish(&store.Message{
		Topic: name, Payload: []byte(payload), QoS: 1, Retain: true, Origin: store.OriginBridge,
	})
	if err != nil {
		b.log.Warn("Bridge " + b.cfg.Name + ": its state cannot be published on " + name + ": " +
			err.Error() + ".")
	}
}

// hide removes what this machine has published about a bridge that another one runs now, so that
// nobody reads it here. The topics below $SYS have other messages on each machine, and no client is
// told. All other topics are those of the whole cluster, and the other machine has the bridge's.
func (b *bridge) hide(name string) {
	if b.cfg.Notifications {
		hide(b.broker, name)
	}
}

func hide(b *broker.Broker, name string) {
	if strings.HasPrefix(name, "$SYS/") {
		b.SetRetained(&store.Message{Topic: name})
	}
}
