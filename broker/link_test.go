package broker_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	mqttclient "github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// linked is a Link of one broker to another one, which a test connects and disconnects.
type linked struct {
	t    *testing.T
	link *broker.Link
	to   *memnet.Listener
	peer broker.Peer

	stop context.CancelFunc
	done chan error
}

func (l *linked) connect() {
	l.t.Helper()
	nc, err := l.to.Dial()
	if err != nil {
		l.t.Fatal(err)
	}
	subscribed := make(chan []mqtt.ReasonCode, 1)
	l.peer.Ready = func(codes []mqtt.ReasonCode) { subscribed <- codes }
	ctx, stop := context.WithCancel(l.t.Context())
	l.stop, l.done = stop, make(chan error, 1)
	go func() { l.done <- l.link.Run(ctx, nc, l.peer) }()
	select {
	case <-subscribed:
	case err := <-l.done:
		l.t.Fatal(err)
	}
}

func (l *linked) disconnect() {
	l.t.Helper()
	l.stop()
	if err := <-l.done; !errors.Is(err, context.Canceled) {
		l.t.Error(err)
	}
}

// station is a client that gets all messages of a broker.
type station struct {
	*mqttclient.Client
	t   *testing.T
	got chan string
}

func join(t *testing.T, l *memnet.Listener) *station {
	t.Helper()
	nc := dial(t, l, mqtt.V5).nc
	s := &station{t: t, got: make(chan string, 1000)}
	var err error
	s.Client, err = mqttclient.Connect(t.Context(), nc, mqttclient.Options{
		Connect:   mqtt.Connect{Version: mqtt.V5, CleanStart: true},
		OnPublish: func(p *mqtt.Publish) { s.got <- fmt.Sprintf("%s %s", p.Topic, p.Payload) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	_, err = s.Subscribe(t.Context(),
		&mqtt.Subscribe{Subscriptions: []mqtt.Subscription{{Filter: "#", Options: 2}}})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// publish returns when the broker has acknowledged the message.
func (s *station) publish(topic, payload string, qos byte) {
	s.t.Helper()
	d, err := s.Publish(s.t.Context(),
		&mqtt.Publish{Topic: []byte(topic), Payload: []byte(payload), QoS: qos})
	if err != nil {
		s.t.Fatal(err)
	}
	<-d.Done()
}

// expect expects the next messages.
func (s *station) expect(want ...string) {
	s.t.Helper()
	for _, w := range want {
		if got := <-s.got; got != w {
			s.t.Fatalf("got %q, want %q", got, w)
		}
	}
}

func TestALinkCarriesMessagesBothWays(t *testing.T) {
	t.Parallel()
	for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5} {
		t.Run(v.String(), func(t *testing.T) {
			t.Parallel()
			b, here := serve(t, broker.Options{})
			_, there := serve(t, broker.Options{})
			link, err := b.OpenLink(t.Context(), broker.MailboxOptions{
				ID: "local", Stored: true,
				Filters: []store.Subscription{{Filter: "out/#", Options: 2}},
			})
			if err != nil {
				t.Fatal(err)
			}
			l := &linked{t: t, link: link, to: there, peer: broker.Peer{
				Connect:   mqtt.Connect{Version: v, ClientID: "remote", KeepAlive: 60},
				Subscribe: []mqtt.Subscription{{Filter: "in/#", Options: 2}},
			}}
			l.peer.Connect.Properties.SetSessionExpiry(store.ExpiryNever)
			near, far := join(t, here), join(t, there)
			l.connect()
			for range 3 {
				for qos := range byte(3) {
					near.publish("out/a", fmt.Sprint(qos), qos)
					near.expect(fmt.Sprint("out/a ", qos))
					far.expect(fmt.Sprint("out/a ", qos))
					far.publish("in/a", fmt.Sprint(qos), qos)
					far.expect(fmt.Sprint("in/a ", qos))
					near.expect(fmt.Sprint("in/a ", qos))
				}
				l.disconnect()
				for _, qos := range []byte{1, 2} {
					near.publish("out/b", fmt.Sprint(qos), qos)
					far.publish("in/b", fmt.Sprint(qos), qos)
				}
				near.expect("out/b 1", "out/b 2")
				far.expect("in/b 1", "in/b 2")
				if got, sent := link.Queue(); got-sent != 2 {
					t.Errorf("%d messages wait; want 2", got-sent)
				}
				l.connect()
				near.expect("in/b 1", "in/b 2")
				far.expect("out/b 1", "out/b 2")
			}
			l.disconnect()
		})
	}
}
