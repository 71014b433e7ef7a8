package broker_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// otherBroker is the other broker of a Link. The test writes its packets.
type otherBroker struct {
	*client
	ended chan error // gets the result of Run
}

// accept connects the Link, reads CONNECT, and answers it.
func accept(t *testing.T, link *broker.Link, p broker.Peer, ack mqtt.Connack) *otherBroker {
	t.Helper()
	near, far := memnet.Pipe()
	r := &otherBroker{&client{t: t, nc: far, version: p.Connect.Version}, make(chan error, 1)}
	go func() { r.ended <- link.Run(t.Context(), near, p) }()
	if _, ok := r.read().(*mqtt.Connect); !ok {
		t.Fatal("no CONNECT")
	}
	r.send(&ack)
	return r
}

// leave ends the connection.
func (r *otherBroker) leave() {
	_ = r.nc.Close()
	if err := <-r.ended; err == nil {
		r.t.Error("Run returns no cause")
	}
}

// receive expects a PUBLISH.
func (r *otherBroker) receive(topic, payload string) *mqtt.Publish {
	r.t.Helper()
	p, ok := r.read().(*mqtt.Publish)
	if !ok || string(p.Topic) != topic || string(p.Payload) != payload {
		r.t.Fatalf("got %v; want %s with %s", p, topic, payload)
	}
	return p
}

// acknowledge expects an acknowledgement.
func (r *otherBroker) acknowledged(kind mqtt.Type, id uint16) {
	r.t.Helper()
	if a, ok := r.read().(*mqtt.Ack); !ok || a.Kind != kind || a.PacketID != id {
		r.t.Fatalf("got %v; want %v for %d", a, kind, id)
	}
}

// sync waits until the Link has sent what it can send now. It expects no other packet.
func (r *otherBroker) sync() {
	r.t.Helper()
	r.send(&mqtt.Ack{Kind: mqtt.PUBREL, PacketID: 777})
	r.acknowledged(mqtt.PUBCOMP, 777)
}

func openLink(t *testing.T, b *broker.Broker, o broker.MailboxOptions) *broker.Link {
	t.Helper()
	o.ID, o.Stored = "local", true
	link, err := b.OpenLink(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return link
}

var asBridge = broker.Peer{Connect: mqtt.Connect{Version: mqtt.V5, ClientID: "remote"}}

func TestANewSessionOfTheOtherBrokerHasNewPacketIDs(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	link, near := openLink(t, b, broker.MailboxOptions{}), join(t, l)
	message := &mqtt.Publish{Topic: []byte("in"), Payload: []byte("on"), QoS: 2, PacketID: 1}
	for _, present := range []bool{false, true, false} {
		r := accept(t, link, asBridge, mqtt.Connack{SessionPresent: present})
		r.send(message)
		r.acknowledged(mqtt.PUBREC, 1)
		r.leave()
	}
	near.publish("last", "", 1)
	near.expect("in on", "in on", "last ")
}

// In 3.1 CONNACK does not say whether the other broker has kept the session.
func TestALinkIn31GoesOnWithItsSession(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	link := openLink(t, b, broker.MailboxOptions{Filters: toGet(2, "out")})
	join(t, l).publish("out", "a", 2)
	p := asBridge
	p.Connect.Version = mqtt.V31
	r := accept(t, link, p, mqtt.Connack{})
	id := r.receive("out", "a").PacketID
	r.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: id})
	r.acknowledged(mqtt.PUBREL, id)
	r.leave()
	r = accept(t, link, p, mqtt.Connack{})
	r.acknowledged(mqtt.PUBREL, id) // and not PUBLISH again
	r.leave()
}

func TestALostSessionIsNotForgottenBeforeAllIsSentAgain(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	link := openLink(t, b, broker.MailboxOptions{Filters: toGet(2, "out")})
	join(t, l).publish("out", "a", 2)
	r := accept(t, link, asBridge, mqtt.Connack{})
	id := r.receive("out", "a").PacketID
	r.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: id})
	r.acknowledged(mqtt.PUBREL, id)
	r.leave()
	p := asBridge
	p.Announce = &mqtt.Publish{Topic: []byte("state"), QoS: 1}
	var ack mqtt.Connack // a new session
	ack.Properties.SetReceiveMaximum(1)
	r = accept(t, link, p, ack)
	r.receive("state", "")
	r.sync()
	r.leave() // nothing was sent yet
	r = accept(t, link, asBridge, mqtt.Connack{SessionPresent: true})
	r.receive("out", "a")
	r.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: id})
	r.acknowledged(mqtt.PUBREL, id)
	r.leave()
	r = accept(t, link, asBridge, mqtt.Connack{SessionPresent: true})
	r.acknowledged(mqtt.PUBREL, id)
	r.leave()
}

func TestAFullMailboxTakesMessagesAgainAfterOthersHaveExpired(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	link := openLink(t, b,
		broker.MailboxOptions{Filters: toGet(1, "out"), MaxMessages: 1, Refuse: true})
	old := &store.Message{Topic: "out", QoS: 1, Expires: time.Now().UnixMilli()}
	inject(t, b, old)
	r := accept(t, link, asBridge, mqtt.Connack{})
	r.sync()
	if err := b.Publish(&store.Message{Topic: "out", QoS: 1, Payload: []byte("a")}); err != nil {
		t.Error(err)
	}
	r.receive("out", "a")
	r.leave()
}

func TestTheOtherBrokerChoosesTheKeepAlive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, broker.Options{})
		var ack mqtt.Connack
		ack.Properties.SetServerKeepAlive(4)
		r := accept(t, openLink(t, b, broker.MailboxOptions{}), asBridge, ack)
		if err := r.nc.SetReadDeadline(time.Now().Add(4 * time.Second)); err != nil {
			t.Fatal(err)
		}
		if p, ok := r.read().(*mqtt.Pingreq); !ok {
			t.Errorf("got %v; want PINGREQ", p)
		}
		r.leave()
	})
}

// TestALinkSurvivesWhatItsBrokerDoesNotAccept has the other broker send messages that it would send
// again on each connection.
func TestALinkSurvivesWhatItsBrokerDoesNotAccept(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{Limits: broker.Limits{
		RefuseRetained: true, MaxTopicLevels: 2,
	}})
	r := accept(t, openLink(t, b, broker.MailboxOptions{}), asBridge, mqtt.Connack{})
	for i, p := range []mqtt.Publish{{Topic: []byte("a"), Retain: true}, {Topic: []byte("a/b/c")}} {
		p.QoS, p.PacketID = 1, uint16(i+1)
		r.send(&p)
		r.acknowledged(mqtt.PUBACK, p.PacketID)
	}
	b.SetRoom(0)
	r.send(&mqtt.Publish{Topic: []byte("a"), Payload: []byte("x"), Retain: true})
	r.sync()
	r.leave()
}

// TestRetainedMessagesReachABrokerThatKeepsTheSession has messages that no queue has.
func TestRetainedMessagesReachABrokerThatKeepsTheSession(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	retain := func(topic string, qos byte) {
		t.Helper()
		err := b.Publish(&store.Message{
			Topic: topic, Payload: []byte("x"), QoS: qos, Retain: true,
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	retain("new", 1)
	link := openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "old/#")})
	accept(t, link, asBridge, mqtt.Connack{}).leave()
	retain("old/0", 0)
	retain("old/1", 1)
	r := accept(t, link, asBridge, mqtt.Connack{SessionPresent: true})
	r.send(&mqtt.Ack{Kind: mqtt.PUBREL, PacketID: 7})
	r.receive("old/1", "x")
	r.receive("old/0", "x")
	r.acknowledged(mqtt.PUBCOMP, 7)
	r.leave()
	link.Close(false)
	link = openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "old/#", "new")})
	r = accept(t, link, asBridge, mqtt.Connack{SessionPresent: true})
	r.send(&mqtt.Ack{Kind: mqtt.PUBREL, PacketID: 7})
	r.receive("old/1", "x")
	r.receive("old/0", "x")
	r.receive("new", "x")
	r.acknowledged(mqtt.PUBCOMP, 7)
	r.leave()
}

// TestALinkInMemoryKeepsTheMaximumQoS has messages that are in no queue of the store.
func TestALinkInMemoryKeepsTheMaximumQoS(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	publish := func(payload string, retain bool) {
		t.Helper()
		err := b.Publish(&store.Message{
			Topic: "out", Payload: []byte(payload), QoS: 2, Retain: retain,
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	publish("retained", true)
	link, err := b.OpenLink(t.Context(),
		broker.MailboxOptions{ID: "local", Filters: toGet(2, "out")})
	if err != nil {
		t.Fatal(err)
	}
	var ack mqtt.Connack
	ack.Properties.SetMaximumQoS(1)
	r := accept(t, link, asBridge, ack)
	if p := r.receive("out", "retained"); p.QoS != 1 {
		t.Errorf("the retained message is at QoS %d", p.QoS)
	}
	publish("new", false)
	if p := r.receive("out", "new"); p.QoS != 1 {
		t.Errorf("the new message is at QoS %d", p.QoS)
	}
	r.leave()
}

// TestTheAnnouncementIsOneOfTheMessagesInFlight has another broker that accepts only one.
func TestTheAnnouncementIsOneOfTheMessagesInFlight(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	link := openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "out")})
	inject(t, b, &store.Message{Topic: "out", QoS: 1})
	var ack mqtt.Connack
	ack.Properties.SetReceiveMaximum(1)
	for _, qos := range []byte{0, 1, 2} {
		p := asBridge
		p.Announce = &mqtt.Publish{Topic: []byte("state"), Payload: []byte("1"), QoS: qos}
		r := accept(t, link, p, ack)
		id := r.receive("state", "1").PacketID
		switch qos {
		case 1:
			r.sync()
			r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: id})
		case 2:
			r.sync()
			r.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: id})
			r.acknowledged(mqtt.PUBREL, id)
			r.sync()
			r.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: id})
		}
		r.receive("out", "")
		r.leave()
	}
}

// TestTheAnnouncementNeedsNoRoom has another broker whose Receive Maximum is reached by a message
// of the connection before.
func TestTheAnnouncementNeedsNoRoom(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	link := openLink(t, b, broker.MailboxOptions{Filters: toGet(2, "out")})
	join(t, l).publish("out", "a", 2)
	var ack mqtt.Connack
	ack.Properties.SetReceiveMaximum(1)
	r := accept(t, link, asBridge, ack)
	r.receive("out", "a")
	r.leave()
	p := asBridge
	p.Announce = &mqtt.Publish{Topic: []byte("state"), Payload: []byte("1"), QoS: 1}
	ack.SessionPresent = true
	r = accept(t, link, p, ack)
	if m := r.receive("state", "1"); m.QoS != 0 {
		t.Errorf("the announcement is at QoS %d", m.QoS)
	}
	r.receive("out", "a")
	r.leave()
}

// With max_queued_messages 0, Debian's Mosquitto 2.0.11 disconnects after each denied message.
func TestARefusedAnnouncementDoesNotEndEachConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, broker.Options{})
		link := openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "out")})
		connect := func() *otherBroker {
			p := asBridge
			p.Announce = &mqtt.Publish{Topic: []byte("state"), Payload: []byte("1"), QoS: 1}
			return accept(t, link, p, mqtt.Connack{SessionPresent: true})
		}
		for _, endsAtRefusal := range []bool{true, false, true} {
			inject(t, b, &store.Message{Topic: "out", QoS: 1})
			r := connect()
			state, m := r.receive("state", "1"), r.receive("out", "")
			r.send(&mqtt.Ack{
				Kind: mqtt.PUBACK, PacketID: state.PacketID, Reason: mqtt.NotAuthorized,
			})
			if endsAtRefusal {
				synctest.Wait()
				r.leave()
				r = connect()
				m = r.receive("out", "")
			}
			r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: m.PacketID})
			synctest.Wait()
			r.leave()
		}
	})
}

func TestRetainedMessagesOfALinkOutliveItsConnection(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{
		Limits: broker.Limits{CheckRetainSource: true},
		Authorizer: authorizer(func(a broker.Access) bool {
			return a.Action != broker.ActionPublish
		}),
	})
	r := accept(t, openLink(t, b, broker.MailboxOptions{}), asBridge, mqtt.Connack{})
	r.send(&mqtt.Publish{
		Topic: []byte("a"), Payload: []byte("x"), Retain: true, QoS: 1, PacketID: 1,
	})
	r.acknowledged(mqtt.PUBACK, 1)
	r.leave()
	c, _ := connect(t, l, clean("c"))
	c.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "a"}}},
		&mqtt.Pingreq{})
	c.read()
	if p, ok := c.read().(*mqtt.Publish); !ok {
		t.Errorf("got %v; want the retained message", p)
	}
}

func TestAMessageThatMatchesTwiceWaitsOnce(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	link := openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "out/#", "out/a")})
	inject(t, b, &store.Message{Topic: "out/a", QoS: 1})
	if got, sent := link.Queue(); got-sent != 1 {
		t.Errorf("%d messages wait; want 1", got-sent)
	}
}

func TestALinkEndsWithoutAnswersToItsSubscriptions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, broker.Options{})
		p := asBridge
		p.Subscribe = []mqtt.Subscription{{Filter: "in"}}
		r := accept(t, openLink(t, b, broker.MailboxOptions{}), p, mqtt.Connack{})
		r.read()
		select {
		case err := <-r.ended:
			if !strings.Contains(err.Error(), "did not respond to SUBSCRIBE") {
				t.Errorf("Run returns %v", err)
			}
		case <-time.After(10 * time.Minute):
			t.Error("still connected")
			r.leave()
		}
	})
}

// TestAnswersInAnyOrder has another broker that answers the second SUBSCRIBE first.
func TestAnswersInAnyOrder(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	p := asBridge
	for i := range 10 {
		p.Subscribe = append(p.Subscribe, mqtt.Subscription{Filter: strconv.Itoa(i)})
	}
	p.Unsubscribe = []string{"x"}
	codes := make(chan []mqtt.ReasonCode, 1)
	p.Ready = func(c []mqtt.ReasonCode) { codes <- c }
	r := accept(t, openLink(t, b, broker.MailboxOptions{}), p, mqtt.Connack{})
	u := r.read().(*mqtt.Unsubscribe)
	first, second := r.read().(*mqtt.Subscribe), r.read().(*mqtt.Subscribe)
	r.send(&mqtt.Suback{PacketID: second.PacketID, Reasons: []mqtt.ReasonCode{1, 2}},
		&mqtt.Suback{PacketID: first.PacketID, Reasons: make([]mqtt.ReasonCode, 8)},
		&mqtt.Unsuback{PacketID: u.PacketID, Reasons: make([]mqtt.ReasonCode, 1)})
	select {
	case c := <-codes:
		if want := append(make([]mqtt.ReasonCode, 8), 1, 2); !slices.Equal(c, want) {
			t.Errorf("got %v", c)
		}
	case err := <-r.ended:
		t.Fatal(err)
	}
	r.leave()
}

// The answer to a message may come back by one of the subscriptions. So no message leaves before
// the other broker has them.
func TestMessagesLeaveBeforeTheSubscriptionsAreAnswered(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	for _, stored := range []bool{false, true} {
		link, err := b.OpenLink(t.Context(), broker.MailboxOptions{
			ID: strconv.FormatBool(stored), Stored: stored, Filters: toGet(1, "out"),
		})
		if err != nil {
			t.Fatal(err)
		}
		p := asBridge
		p.Subscribe = []mqtt.Subscription{{Filter: "in"}}
		r := accept(t, link, p, mqtt.Connack{})
		s, ok := r.read().(*mqtt.Subscribe)
		if !ok {
			t.Fatal("no SUBSCRIBE")
		}
		r.sync()
		near := join(t, l)
		for qos := range byte(2) {
			near.publish("out", "early", qos)
			r.receive("out", "early")
		}
		r.send(&mqtt.Suback{PacketID: s.PacketID, Reasons: make([]mqtt.ReasonCode, 1)})
		r.sync()
		r.leave()
	}
}
