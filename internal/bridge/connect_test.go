package bridge_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// gate is a proxy in front of a site. It reads CONNECT, and asks admit what to do with the n-th
// connection. If that returns false, the gate writes answer and closes the connection.
func gate(s *site, answer []byte, admit func(n int, bit bool) bool) config.BridgeAddress {
	s.t.Helper()
	return levelGate(s, answer, func(n int, level byte) bool { return admit(n, level&0x80 != 0) })
}

// levelGate is a gate that gives admit the protocol level, with the bridge bit.
func levelGate(s *site, answer []byte, admit func(n int, level byte) bool) config.BridgeAddress {
	s.t.Helper()
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		s.t.Fatal(err)
	}
	var all sync.WaitGroup
	s.t.Cleanup(func() { _ = l.Close(); all.Wait() })
	pass := func(near net.Conn, n int) {
		defer near.Close()
		head := make([]byte, 9) // up to the protocol level
		if _, err := io.ReadFull(near, head); err != nil || !admit(n, head[8]) {
			_, _ = io.ReadFull(near, make([]byte, max(int(head[1])-7, 0)))
			_, _ = near.Write(answer)
			return
		}
		far, err := net.Dial("tcp4", fmt.Sprint("127.0.0.1:", s.port))
		if err != nil {
			return
		}
		all.Go(func() { <-s.t.Context().Done(); _ = near.Close() })
		all.Go(func() { _, _ = io.Copy(near, far); _ = near.Close() })
		_, _ = far.Write(head)
		_, _ = io.Copy(far, near)
		_ = far.Close()
	}
	all.Go(func() {
		for n := 0; ; n++ {
			near, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() { pass(near, n) })
		}
	})
	return config.BridgeAddress{Host: "127.0.0.1", Port: uint16(l.Addr().(*net.TCPAddr).Port)}
}

// hasBit reports whether the bridge x is connected to s with the bridge bit.
func (s *site) hasBit() bool {
	session, _ := s.broker.Session("remote.x", "")
	return session.Client().Bridge
}

var both = config.BridgeTopic{Pattern: "#", In: true, Out: true, QoS: 1}

// outages say whether a broker is behind a proxy at the n-th connection.
var outages = map[string]func(n int) bool{
	"back for the second connection": func(n int) bool { return n >= 1 },
	"back for the third connection":  func(n int) bool { return n >= 2 },
	"back later":                     func(n int) bool { return n >= 7 },
	"one of two brokers is away":     func(n int) bool { return n%2 == 1 },
	"two of three brokers are away":  func(n int) bool { return n%3 == 1 },
	"three of four brokers are away": func(n int) bool { return n%4 == 1 },
}

func TestAnOutageBehindAProxyLeavesTheBridgeBit(t *testing.T) {
	t.Parallel()
	for name, up := range outages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := begin(t), begin(t)
			m := &store.Message{Topic: "r", Payload: []byte("x"), QoS: 1, Retain: true}
			if err := a.broker.Publish(m); err != nil {
				t.Fatal(err)
			}
			x := to(b, "x", 4, both)
			x.Addresses[0] = gate(b, nil, func(n int, _ bool) bool { return up(n) })
			if a.configure(x); !b.hasBit() {
				t.Error("the bridge has no bridge bit")
			}
			b.expect("r x")
		})
	}
}

func TestTheBridgeBitIsTriedAgain(t *testing.T) {
	t.Parallel()
	refusal := (&mqtt.Connack{Reason: mqtt.UnsupportedProtocolVersion}).Append(nil, mqtt.V311)
	for _, answer := range [][]byte{nil, refusal} {
		a, b := begin(t), begin(t)
		var knows atomic.Bool
		x := to(b, "x", 4, both)
		x.Addresses[0] = gate(b, answer, func(_ int, bit bool) bool { return !bit || knows.Load() })
		if a.configure(x); b.hasBit() || !a.logged("does not accept the bridge bit") {
			t.Error("no fallback, or none in the log")
		}
		knows.Store(true)
		b.drop("remote.x")
		testenv.Until(t, "the next connection", func() bool {
			return a.bridges.List()[0].Connections == 2
		})
		if !b.hasBit() {
			t.Error("the bridge has no bridge bit")
		}
	}
}

func TestAProxyWithoutABrokerIsNoReasonToLeaveTheSecondAddress(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	var tries atomic.Int64
	x := to(b, "x", 5, both)
	x.Addresses = append([]config.BridgeAddress{
		gate(b, nil, func(int, bool) bool { return tries.Add(1) > 2 }),
	}, x.Addresses...)
	a.configure(x)
	testenv.Until(t, "the way back", func() bool {
		s := a.bridges.List()[0]
		return s.State == bridge.Connected &&
			strings.HasSuffix(s.Address, fmt.Sprint(":", x.Addresses[0].Port))
	})
	if s := a.bridges.List()[0]; s.Connections != 2 {
		t.Errorf("the status is %+v", s)
	}
}

func TestARefusedSubscriptionIsShownAndRequestedAgain(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	b.broker.Reconfigure(broker.Options{Limits: broker.Limits{MaxSubscriptions: 1}})
	a.reload(to(b, "x", 5,
		config.BridgeTopic{Pattern: "a", In: true}, config.BridgeTopic{Pattern: "b", In: true}))
	if err := a.bridges.Start(); err != nil {
		t.Fatal(err)
	}
	if a.await(bridge.Blocked); !strings.Contains(a.bridges.List()[0].Cause, "refuses to send b") {
		t.Errorf("the status is %+v", a.bridges.List()[0])
	}
	before := b.broker.Stats().Subscriptions
	b.broker.Reconfigure(broker.Options{})
	a.await(bridge.Connected)
	if s := a.bridges.List()[0]; s.Connections != 1 {
		t.Errorf("the status is %+v", s)
	}
	if n := b.broker.Stats().Subscriptions; n != before+1 {
		t.Errorf("the remote broker has %d subscriptions, want %d", n, before+1)
	}
}

func TestASharedSubscriptionBringsMessages(t *testing.T) {
	t.Parallel()
	for _, version := range []byte{4, 5} {
		a, b := begin(t), begin(t)
		a.configure(to(b, "x", version,
			config.BridgeTopic{Pattern: "$share/g/jobs/#", In: true, QoS: 1},
			config.BridgeTopic{Pattern: "#", In: true, QoS: 1, Local: "l/", Remote: "$share/g/r/"}))
		b.publish("jobs/1", "a", 1)
		b.publish("r/2", "b", 1)
		a.expect("jobs/1 a", "l/2 b")
	}
}

func TestOnlyTheTrueStateCrossesTheBridge(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	x := to(b, "x", 4, config.BridgeTopic{Pattern: "up/#", Out: true, QoS: 1, Remote: "site/"})
	x.NotificationTopic, x.NotificationsLocalOnly = "up/state", true
	a.configure(x)
	b.expect("site/up/state 1")
	b.drop("remote.x")
	b.expect("site/up/state 1")
	a.publish("up/last", "", 1)
	for got := ""; got != "site/up/last "; {
		if got = testenv.Receive(t, b.got); got != "site/up/state 1" && got != "site/up/last " {
			t.Fatalf("got %q", got)
		}
	}
}

func TestMessagesBeyondTheLimitsAreDroppedAndOthersGoOn(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	b.broker.Reconfigure(broker.Options{Limits: broker.Limits{MaxMessageSize: 3}})
	x := to(b, "x", 5, config.BridgeTopic{Pattern: "#", Out: true, QoS: 1, Remote: "r/"})
	x.MaxPayloadSize, x.MaxTopicLength, x.MaxTopicLevels = 4, 7, 3
	a.configure(x)
	a.publish("t", "12345", 1)
	a.publish("123456", "", 1)
	a.publish("1/2/3", "", 1)
	a.publish("t", "1234", 1) // 0x97, but for ever
	a.publish("1/345", "123", 1)
	b.expect("r/1/345 123")
	testenv.Eventually(t, func() error {
		s := a.bridges.List()[0]
		if s.Dropped["too large for the client"] != 3 || s.Rejected != 1 || s.Queue != 0 ||
			!a.logged(`dropped a message on \"t\"`) {
			return fmt.Errorf("the status is %+v", s)
		}
		return nil
	})
}

// The other broker has room for three messages, and takes them as they come.
func TestMessagesWaitWhileTheOtherBrokerIsFull(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	c, err := b.broker.Consume(t.Context(), broker.MailboxOptions{
		ID: "slow", Stored: true, MaxMessages: 3, Refuse: true,
		Filters: []store.Subscription{{Filter: "t", Options: 2}},
	})
	if err != nil {
		t.Fatal(err)
	}
	a.configure(to(b, "x", 5, config.BridgeTopic{Pattern: "t", Out: true, QoS: 2}))
	for n := range 30 {
		a.publish("t", fmt.Sprint(n), 2)
		if n == 2 { // a mailbox takes more than its limit from a burst that is not stored yet
			testenv.Until(t, "the other broker has stored three messages", func() bool {
				s := a.bridges.List()[0]
				return s.MessagesOut == 3 && s.Queue == 0
			})
		}
	}
	testenv.Eventually(t, func() error {
		if s := a.bridges.List()[0]; s.State != bridge.Blocked || s.Queue != 27 || s.Retried == 0 {
			return fmt.Errorf("the status is %+v", s)
		}
		return nil
	})
	for n := 0; n < 30; {
		testenv.Receive(t, c.Ready())
		ds := c.Next(make([]store.Delivery, 0, 30))
		for _, d := range ds {
			if string(d.Message.Payload) != fmt.Sprint(n) {
				t.Fatalf("got %s; want %d", d.Message.Payload, n)
			}
			n++
		}
		if err := c.Commit(broker.Unit{Settle: ds}, func(error) {}); err != nil {
			t.Fatal(err)
		}
	}
	a.await(bridge.Connected)
	if s := a.bridges.List()[0]; s.Rejected != 0 || !a.logged("is blocked") {
		t.Errorf("the status is %+v", s)
	}
}

func (s *site) logged(part string) bool { return strings.Contains(s.log.String(), part) }
