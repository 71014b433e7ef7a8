package broker

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// TestRoundWritesOnceForSeveralPublishers has two clients publish to the same subscriber in one
// round. A third client sends so much that the broker writes at once.
func TestRoundWritesOnceForSeveralPublishers(t *testing.T) {
	var r round
	b, dial := serveSockets(t, Options{Interceptors: []Interceptor{patient(func() {
		if len(r.dirty) > 0 {
			t.Error("somebody waits for an Interceptor")
		}
	})}}, false) // a SocketListener would register its connections with a loop before CONNACK
	connect := func(id string) (net.Conn, *conn) {
		nc := dial()
		exchange(t, nc, &mqtt.Connect{ClientID: id, CleanStart: true})
		for _, c := range b.connections.list() {
			if c.client.RemoteAddr.String() == nc.LocalAddr().String() {
				return nc, c
			}
		}
		t.Fatalf("no connection of %s", id)
		return nil, nil
	}
	sub, to := connect("sub")
	exchange(t, sub,
		&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "t"}}})

	publish := func(id, topic, payload string) {
		// does what an event loop does after a read; the client sends nothing
		nc, c := connect(id)
		// from then on the loop can see what this goroutine has written
		t.Cleanup(func() { c.Close(mqtt.NormalDisconnection) })
		exchange(t, nc, &mqtt.Pingreq{}) // after the answer of a loop, the connection is ready
		// This takes the lock: now this goroutine can see what the loop has written.
		c.Writing()
		if _, err := c.Received(
			(&mqtt.Publish{Topic: []byte(topic), Payload: []byte(payload)}).Append(nil, mqtt.V5),
			&r); err != nil {
			t.Fatal(err)
		}
	}
	publish("first", "t", "a")
	publish("second", "t", "b")
	if len(r.dirty) != 1 || r.dirty[0] != to {
		t.Fatalf("%d connections to flush", len(r.dirty))
	}
	long := strings.Repeat("c", roundBytes)
	publish("third", "t", long)
	if len(r.dirty) != 0 || r.bytes != 0 {
		t.Errorf("%d connections to flush after %d bytes", len(r.dirty), roundBytes)
	}
	publish("fourth", "t", "d")
	publish("fifth", "patience", "")
	for _, want := range []string{"a", "b", long, "d"} {
		if m, ok := next(t, sub).(*mqtt.Publish); !ok || string(m.Payload) != want {
			t.Errorf("no message %.10s: %+v", want, m)
		}
	}
}

// patient is an Interceptor that is slow for one topic.
type patient func()

func (patient) Concerns(topic []byte) bool { return string(topic) == "patience" }

func (p patient) Intercept(Source, *mqtt.Publish) error {
	p()
	return nil
}

// serveSockets starts a broker, which ends with the test, and returns it with a function that
// connects to it. The broker listens with a SocketListener if accepts is true, and else with a
// listener of package net.
func serveSockets(
	t *testing.T, o Options, accepts bool, before ...func(*Broker),
) (b *Broker, dial func() net.Conn) {
	t.Helper()
	b = newBroker(t, o)
	l := testenv.Listen(t)
	if accepts {
		var err error
		l, err = SocketListener(l.(*net.TCPListener), func() bool { return true })
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, f := range before {
		f(b)
	}
	serveOn(t, b, l)
	return b, func() net.Conn {
		nc := testenv.Dial(t, l.Addr().String())
		_ = nc.SetDeadline(time.Now().Add(20 * time.Second))
		return nc
	}
}

// TestConnectionsWorkWithoutEventLoops has no event loops, as if the system had refused to make
// them. Connections must work and end as usual.
func TestConnectionsWorkWithoutEventLoops(t *testing.T) {
	_, dial := serveSockets(t, Options{}, true, func(b *Broker) { b.engine.Loops = -1 })
	first := dial()
	exchange(t, first, &mqtt.Connect{ClientID: "id", CleanStart: true})
	exchange(t, first,
		&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "t"}}})
	exchange(t, first, &mqtt.Pingreq{})
	second := dial()
	exchange(t, second, &mqtt.Connect{ClientID: "id"})
	if d, ok := next(t, first).(*mqtt.Disconnect); !ok || d.Reason != mqtt.SessionTakenOver {
		t.Errorf("the first one got %+v", d)
	}
	exchange(t, second, &mqtt.Pingreq{})
	dial() // sends nothing; Shutdown must not wait for it
}

// TestNoAcknowledgementFollowsDisconnect has an Interceptor disconnect a client while the broker
// handles its message, which the store keeps.
func TestNoAcknowledgementFollowsDisconnect(t *testing.T) {
	var b *Broker
	var sent []mqtt.Packet // the lock of the connection guards it
	b, dial := serveSockets(t, Options{
		Interceptors: []Interceptor{patient(func() {
			b.Disconnect("id", mqtt.AdministrativeAction)
		})},
		Events: Events{Sent: func(_ *Client, p mqtt.Packet) { sent = append(sent, p) }},
	}, true)
	nc := dial()
	exchange(t, nc, &mqtt.Connect{ClientID: "id", CleanStart: true})
	p := mqtt.Publish{
		Topic: []byte("patience"), QoS: 1, PacketID: 1, Retain: true, Payload: []byte("x"),
	}
	if _, err := nc.Write(p.Append(nil, mqtt.V5)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(nc); err != nil {
		t.Fatal(err)
	}
	if err := b.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, ok := sent[len(sent)-1].(*mqtt.Disconnect); !ok {
		t.Errorf("the last packet is %T; want DISCONNECT", sent[len(sent)-1])
	}
}
