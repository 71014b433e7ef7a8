package advise

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

const maxSubscriptions = 200 // AWS allows 50

// session is what a broker would know of the device.
type session struct {
	hello         mqtt.Connect
	subscriptions []mqtt.Subscription
	lastID        uint16
	withhold      func(mqtt.Packet) bool // true leaves a packet unanswered; may be nil
	shadows       map[string]*shadow     // by the prefix of their topics
	job           *execution             // nil outside the test of jobs
}

// greet takes the next connection, and reads its CONNECT.
func (t *trial) greet() error {
	if err := t.secure(); err != nil {
		return err
	}
	t.want = "CONNECT"
	if first := mqtt.Type(t.input[0] >> 4); first != mqtt.CONNECT {
		return fmt.Errorf("the device began with %.20q, not with CONNECT", t.input)
	}
	p, err := t.read()
	if hello, ok := p.(*mqtt.Connect); ok {
		t.hello = *hello
	}
	return err
}

// connect accepts the next connection with a new session.
func (t *trial) connect() error {
	t.session = session{shadows: map[string]*shadow{}}
	if err := t.greet(); err != nil {
		return err
	}
	t.connack(false)
	return nil
}

// reconnect hangs up, and accepts the next connection with the old session if it asks for that.
func (t *trial) reconnect() (resumed bool, err error) {
	id := t.hello.ClientID
	if err := t.greet(); err != nil {
		return false, err
	}
	resumed = !t.hello.CleanStart && t.hello.ClientID == id
	t.connack(resumed)
	return resumed, nil
}

func (t *trial) connack(present bool) {
	ack := mqtt.Connack{SessionPresent: present}
	ack.Properties.SetMaximumPacketSize(maxPacket)
	ack.Properties.SetSubscriptionIDAvailable(false)
	if t.hello.ClientID == "" {
		t.hello.ClientID = "advise"
		ack.Properties.SetAssignedClientID(t.hello.ClientID)
	}
	t.send(&ack)
}

// answer does with a packet what a broker does. It forwards no messages.
func (t *trial) answer(p mqtt.Packet) error {
	switch p := p.(type) {
	case *mqtt.Pingreq:
		t.send(&mqtt.Pingresp{})
	case *mqtt.Publish:
		if p.QoS > 0 {
			kind := [...]mqtt.Type{1: mqtt.PUBACK, 2: mqtt.PUBREC}[p.QoS]
			t.send(&mqtt.Ack{Kind: kind, PacketID: p.PacketID})
		}
		t.serveShadows(string(p.Topic), p.Payload)
		t.serveJobs(string(p.Topic), p.Payload)
	case *mqtt.Ack:
		if p.Kind == mqtt.PUBREL {
			t.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: p.PacketID})
		}
	case *mqtt.Subscribe:
		return t.subscribe(p)
	case *mqtt.Unsubscribe:
		for _, filter := range p.Filters {
			t.unsubscribe(filter)
		}
		t.send(&mqtt.Unsuback{
			PacketID: p.PacketID, Reasons: make([]mqtt.ReasonCode, len(p.Filters)),
		})
	default:
		return fmt.Errorf("the device sent %v, which a server does not expect", p.Type())
	}
	return nil
}

func (t *trial) subscribe(p *mqtt.Subscribe) error {
	ack := mqtt.Suback{PacketID: p.PacketID}
	for _, s := range p.Subscriptions {
		if topic.ValidFilter(s.Filter) != nil {
			return fmt.Errorf("the device subscribed to the invalid filter %.100q", s.Filter)
		}
		if t.unsubscribe(s.Filter); len(t.subscriptions) == maxSubscriptions {
			return fmt.Errorf("the device has more than %d subscriptions", maxSubscriptions)
		}
		t.subscriptions = append(t.subscriptions, s)
		ack.Reasons = append(ack.Reasons, mqtt.ReasonCode(min(s.Options.QoS(), 1)))
	}
	t.send(&ack)
	return nil
}

func (s *session) unsubscribe(filter string) {
	s.subscriptions = slices.DeleteFunc(s.subscriptions,
		func(old mqtt.Subscription) bool { return old.Filter == filter })
}

// covers reports whether one of the subscriptions gets a topic with this QoS.
func covers(subscriptions []mqtt.Subscription, name string, qos byte) bool {
	return slices.ContainsFunc(subscriptions, func(s mqtt.Subscription) bool {
		_, filter, _ := topic.SplitShare(s.Filter)
		return s.Options.QoS() >= qos && topic.Match(filter, name)
	})
}

// subscribesTo reports whether p subscribes to a topic.
func subscribesTo(p mqtt.Packet, name string) bool {
	s, ok := p.(*mqtt.Subscribe)
	return ok && covers(s.Subscriptions, name, 0)
}

// trigger waits for a subscription with QoS 1, and returns a topic that it gets.
func (t *trial) trigger() (name string, err error) {
	what := "a subscription with QoS 1 outside $aws"
	if t.topic != "" {
		what = fmt.Sprintf("a subscription to %q with QoS 1", t.topic)
	}
	fill := strings.NewReplacer("+", "advise", "#", "advise")
	err = t.await(what, func(mqtt.Packet) bool {
		for _, s := range t.subscriptions {
			_, filter, _ := topic.SplitShare(s.Filter)
			name = cmp.Or(t.topic, fill.Replace(filter))
			if (t.topic != "" || !strings.HasPrefix(name, "$")) && topic.ValidName(name) == nil &&
				covers([]mqtt.Subscription{s}, name, 1) {
				return true
			}
		}
		return false
	})
	return name, err
}

// publish sends a message as JSON. It returns false if the message is above the device's Maximum
// Packet Size.
func (t *trial) publish(name string, qos byte, message fields) bool {
	payload, _ := json.Marshal(message) // fields has only what JSON can express
	p := mqtt.Publish{Topic: []byte(name), QoS: qos, Payload: payload}
	if qos > 0 {
		t.lastID = t.lastID%math.MaxUint16 + 1
		p.PacketID = t.lastID
	}
	limit := &t.hello.Properties
	if limit.Has(mqtt.PropMaximumPacketSize) &&
		int64(p.Size(t.hello.Version)) > int64(limit.MaximumPacketSize) {
		return false
	}
	t.send(&p)
	return true
}

// fields is a JSON object.
type fields = map[string]any

// thingTopic returns the prefix of the topics of the device's thing.
func (t *trial) thingTopic() (string, error) {
	name := cmp.Or(t.thing, t.hello.ClientID)
	if !thingName.MatchString(name) || len(name) > 128 {
		return "", fmt.Errorf("the client id %.100q is not a thing's name: give it with --thing", name)
	}
	return "$aws/things/" + name, nil
}
