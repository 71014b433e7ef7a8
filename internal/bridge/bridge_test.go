package bridge_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

// site is a broker with bridges, and a client that gets all its messages.
type site struct {
	t       *testing.T
	broker  *broker.Broker
	bridges *bridge.Bridges
	port    uint16
	client  *client.Client
	got     chan string
	log     testenv.Buffer
}

// begin starts a broker that the test ends.
func begin(t *testing.T) *site {
	t.Helper()
	s := &site{t: t, broker: broker.Make(), got: make(chan string, 1000)}
	s.bridges = bridge.New(bridge.Options{
		Log: slog.New(slog.NewTextHandler(&s.log, nil)), Broker: s.broker, Keys: new(keyring.Ring),
		Alone: func(f func() error) error { return f() },
	})
	err := s.broker.Start(broker.Options{
		Interceptors: []broker.Interceptor{s.bridges.Loops},
		Events:       broker.Events{Dropped: s.bridges.Dropped},
	})
	if err != nil {
		t.Fatal(err)
	}
	l := testenv.Listen(t)
	s.port = uint16(l.Addr().(*net.TCPAddr).Port)
	brokertest.Serve(t, s.broker, l)
	t.Cleanup(func() {
		if err := s.bridges.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	s.client = s.listen("#", 2, func(p *mqtt.Publish) {
		s.got <- fmt.Sprintf("%s %s", p.Topic, p.Payload)
	})
	return s
}

// configure sets the bridges, and waits until all are connected.
func (s *site) configure(all ...config.Bridge) {
	s.t.Helper()
	s.reload(all...)
	if err := s.bridges.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.await(bridge.Connected)
}

// reload changes the bridges.
func (s *site) reload(all ...config.Bridge) {
	s.t.Helper()
	p, err := s.bridges.Prepare(&config.Config{Bridges: all})
	if err != nil {
		s.t.Fatal(err)
	}
	p.Use()
}

// await waits until all bridges are in a state.
func (s *site) await(state bridge.State) {
	s.t.Helper()
	other := func(b bridge.Status) bool { return b.State != state }
	testenv.Eventually(s.t, func() error {
		if all := s.bridges.List(); slices.ContainsFunc(all, other) {
			return fmt.Errorf("the bridges are %+v, want %v", all, state)
		}
		return nil
	})
}

// to returns a bridge to another site.
func to(s *site, name string, version byte, topics ...config.BridgeTopic) config.Bridge {
	return config.Bridge{
		Name: name, Addresses: []config.BridgeAddress{{Host: "127.0.0.1", Port: s.port}},
		Topics: topics, Version: version, TryPrivate: true, KeepAlive: 60, OutgoingRetain: true,
		RemoteClientID: "remote." + name, LocalClientID: "local." + name, ReceiveMaximum: 20,
		SessionExpiry: 0xFFFFFFFF, Notifications: true,
		NotificationTopic: "$SYS/broker/connection/remote." + name + "/state",
		Restart:           config.BridgeRestart{Base: time.Millisecond, Cap: 10 * time.Millisecond},
	}
}

func (s *site) publish(name, payload string, qos byte) {
	s.t.Helper()
	d, err := s.client.Publish(s.t.Context(),
		&mqtt.Publish{Topic: []byte(name), Payload: []byte(payload), QoS: qos})
	if err != nil {
		s.t.Fatal(err)
	}
	<-d.Done()
}

func (s *site) expect(want ...string) {
	s.t.Helper()
	for _, w := range want {
		if got := testenv.Receive(s.t, s.got); got != w {
			s.t.Fatalf("got %q, want %q", got, w)
		}
	}
}

func TestMessagesCrossOnceAndDoNotComeBack(t *testing.T) {
	t.Parallel()
	for _, version := range []byte{3, 4, 5} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			t.Parallel()
			a, b := begin(t), begin(t)
			a.configure(to(b, "x", version,
				config.BridgeTopic{
					Pattern: "#", In: true, Out: true, QoS: 2, Local: "", Remote: "a/",
				}))
			for qos := range byte(3) {
				a.publish("t", fmt.Sprint(qos), qos)
				a.expect(fmt.Sprint("t ", qos))
				b.expect(fmt.Sprint("a/t ", qos))
				b.publish("a/u", fmt.Sprint(qos), qos)
				b.expect(fmt.Sprint("a/u ", qos))
				a.expect(fmt.Sprint("u ", qos))
			}
		})
	}
}

func TestARingCarriesEachMessageOnce(t *testing.T) {
	t.Parallel()
	ring := []*site{begin(t), begin(t), begin(t)}
	for i, s := range ring {
		s.configure(to(ring[(i+1)%3], fmt.Sprint(i), 5,
			config.BridgeTopic{Pattern: "ring/#", In: true, Out: true, QoS: 2}))
	}
	for i, s := range ring {
		for n := range 5 {
			s.publish("ring/x", fmt.Sprint(i, n), byte(n%3))
			for _, r := range ring {
				r.expect(fmt.Sprint("ring/x ", fmt.Sprint(i, n)))
			}
		}
	}
	for _, s := range ring {
		s.publish("last", "", 1)
		s.expect("last ") // nothing came a second time
	}
}

// A request and its response cross the bridge in opposite directions, under other names.
func TestResponseTopicsAndExpiryAreKept(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	a.configure(to(b, "x", 5,
		config.BridgeTopic{Pattern: "ask/#", Out: true, QoS: 1, Remote: "site/"},
		config.BridgeTopic{Pattern: "answer/#", In: true, QoS: 1, Remote: "site/"}))
	got := make(chan string, 1)
	b.listen("site/ask/#", 1, func(p *mqtt.Publish) {
		props := &p.Properties
		got <- fmt.Sprintf("%s %s, expires soon: %v", props.ResponseTopic, props.CorrelationData,
			props.MessageExpiry > 50 && props.MessageExpiry <= 100)
	})
	p := &mqtt.Publish{Topic: []byte("ask/x"), QoS: 1}
	p.Properties.ResponseTopic, p.Properties.CorrelationData = []byte("answer/x"), []byte("7")
	p.Properties.Set(mqtt.PropResponseTopic)
	p.Properties.Set(mqtt.PropCorrelationData)
	p.Properties.SetMessageExpiry(100)
	if _, err := a.client.Publish(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	if there := <-got; there != "site/answer/x 7, expires soon: true" {
		t.Errorf("the other broker has got %s", there)
	}
	b.publish("site/answer/x", "yes", 1)
	a.expect("ask/x ", "answer/x yes")
}

// listen connects one more client, which gets the messages of a filter.
func (s *site) listen(
	filter string, qos mqtt.SubscribeOptions, got func(*mqtt.Publish),
) *client.Client {
	s.t.Helper()
	nc, err := net.Dial("tcp4", fmt.Sprintf("127.0.0.1:%d", s.port))
	if err != nil {
		s.t.Fatal(err)
	}
	c, err := client.Connect(s.t.Context(), nc, client.Options{
		Connect: mqtt.Connect{Version: mqtt.V5, CleanStart: true}, OnPublish: got,
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close() })
	_, err = c.Subscribe(s.t.Context(),
		&mqtt.Subscribe{Subscriptions: []mqtt.Subscription{{Filter: filter, Options: qos}}})
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

func (s *site) drop(id string) {
	s.t.Helper()
	if !s.broker.Disconnect(id, mqtt.AdministrativeAction) {
		s.t.Errorf("%s is not connected", id)
	}
}

func TestACleanSessionForgetsWhatWaits(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	x := to(b, "x", 4, config.BridgeTopic{Pattern: "t", Out: true, QoS: 1})
	x.LocalCleanSession = true
	a.configure(x)
	for n := range 3 {
		a.publish("t", fmt.Sprint(n), 1)
		a.expect(fmt.Sprint("t ", n))
		b.expect(fmt.Sprint("t ", n))
		b.drop("remote.x")
		testenv.Until(t, "the next connection", func() bool {
			return a.bridges.List()[0].Connections >= int64(n+2)
		})
	}
}

// awaitEnd waits until a client is not connected. Its broker notices the end of a connection a
// moment later than the other side.
func (s *site) awaitEnd(id string) {
	s.t.Helper()
	testenv.Until(s.t, "the end of "+id, func() bool {
		session, ok := s.broker.Session(id, "")
		return !ok || session.Client() == nil
	})
}

func TestAReloadTouchesOnlyWhatHasChanged(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	topic := func(name string) config.BridgeTopic {
		return config.BridgeTopic{Pattern: name, Out: true, QoS: 1}
	}
	stays, changes, goes := to(b, "stays", 4, topic("a")), to(b, "changes", 4, topic("b")),
		to(b, "goes", 4, topic("c"))
	a.configure(stays, changes, goes)
	since := a.bridges.List()[0].Since
	changes.Topics, changes.ReloadNow = []config.BridgeTopic{topic("d")}, true
	a.reload(stays, changes, to(b, "comes", 4, topic("e")))
	a.await(bridge.Connected)
	list := a.bridges.List()
	if len(list) != 3 || list[0].Since != since {
		t.Errorf("the bridges are %+v", list)
	}
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		a.publish(name, "x", 1)
		a.expect(name + " x")
		if name != "b" && name != "c" { // before the next one: they take different bridges
			b.expect(name + " x")
		}
	}
	if a.broker.Disconnect("local.goes", nil) {
		t.Error("local.goes is still connected")
	}
	b.awaitEnd("remote.goes")
	stays.KeepAlive = 30 // lazily: from the next connection on
	a.reload(stays)
	if list := a.bridges.List(); len(list) != 1 || list[0].Since != since {
		t.Errorf("the bridges are %+v", list)
	}
}

func TestALazyBridgeConnectsWhenMessagesWait(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	x := to(b, "x", 5, config.BridgeTopic{Pattern: "t", Out: true, QoS: 1})
	x.Start, x.Threshold, x.IdleTimeout = config.StartLazy, 2, time.Millisecond
	a.reload(x)
	if err := a.bridges.Start(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		a.await(bridge.Idle)
		a.publish("t", "1", 1)
		a.publish("t", "2", 1)
		a.expect("t 1", "t 2")
		b.expect("t 1", "t 2")
	}
}

func TestTheOtherBrokerMayHaveLimits(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	b.broker.Reconfigure(broker.Options{Limits: broker.Limits{
		RefuseRetained: true, MaxPacketSize: 1000,
	}})
	x := to(b, "x", 5, config.BridgeTopic{Pattern: "t/#", Out: true, QoS: 2})
	x.Notifications = false // their will is retained
	a.configure(x)
	d, err := a.client.Publish(t.Context(), &mqtt.Publish{
		Topic: []byte("t/retained"), Payload: []byte("1"), QoS: 2, Retain: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	<-d.Done()
	a.publish("t/large", string(make([]byte, 2000)), 1)
	a.publish("t/last", "2", 1)
	b.expect("t/retained 1", "t/last 2")
	s := a.bridges.List()[0]
	if s.Dropped["too large for the client"] != 1 || s.Failures != 0 {
		t.Errorf("the status is %+v", s)
	}
}
