package integration_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// TestEachEndHasItsReasonAndItsSide ends connections in different ways. The timeline says why, and
// who has done it.
func TestEachEndHasItsReasonAndItsSide(t *testing.T) {
	t.Parallel()
	d := start(t, func(cfg *config.Config) {
		l := &cfg.Listeners[0]
		l.ACLFile = l.Path + ".acl"
		servertest.Write(t, l.ACLFile, "topic readwrite open/#\n")
		cfg.MaxSubscriptions = 1
	})
	d.connect("kicked")
	d.do("POST", "/client/disconnect", nil, nil, "id", "kicked")
	d.connect("twice")
	d.connect("twice")
	_ = d.connect("gone").Close()
	silent, _ := servertest.Connect(t, d.Addrs()[0],
		mqtt.Connect{Version: mqtt.V5, ClientID: "silent", KeepAlive: 1})
	if p, ok := silent.Receive().(*mqtt.Disconnect); !ok {
		t.Errorf("the silent client got %v", p)
	}
	denied := d.connect("denied")
	denied.Send(&mqtt.Publish{PacketID: 9, QoS: 1, Topic: []byte("secret")})
	denied.Receive()
	for i, filter := range []string{"open/1", "open/2"} {
		denied.Send(&mqtt.Subscribe{
			PacketID: uint16(i + 1), Subscriptions: []mqtt.Subscription{{Filter: filter}},
		})
		denied.Receive()
	}
	for _, want := range []struct{ client, event, cause, by string }{
		{"kicked", "disconnected", "administrative_action", "broker"},
		{"twice", "disconnected", "taken_over", "broker"},
		{"gone", "disconnected", "closed", "network"},
		{"silent", "disconnected", "keep_alive", "broker"},
		{"denied", "denied", "publish", ""},
		{"denied", "limited", "subscribe", ""},
	} {
		var found struct {
			Items []struct{ Cause, By, Reason string }
		}
		// the end of a connection is told a moment later
		testenv.Until(t, want.client+" is "+want.event, func() bool {
			d.do("GET", "/timeline", nil, &found, "client", want.client, "event", want.event)
			return len(found.Items) > 0
		})
		e := found.Items[0]
		if e.Cause != want.cause || e.By != want.by || e.Reason == "" {
			t.Errorf("%s: %+v; want %+v", want.client, e, want)
		}
	}
}

// TestTheLongestNamesFitIntoARequest uses a client id and a topic of 65,535 bytes that must all be
// escaped.
func TestTheLongestNamesFitIntoARequest(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	name := strings.Repeat("%/", 32767) + "/"
	conn := d.connect(name)
	d.do("PUT", "/client/subscription", map[string]any{"filter": name, "qos": 0}, nil, "id", name)
	d.do("GET", "/client", nil, nil, "id", name)
	d.do("GET", "/subscriptions", nil, nil, "topic", name)
	d.do("POST", "/publish", map[string]any{"topic": name, "text": "x", "retain": true}, nil)
	if p, ok := conn.Receive().(*mqtt.Publish); !ok || len(p.Topic) != 65535 {
		t.Errorf("got %v", p.Type())
	}
	d.do("GET", "/retained/message", nil, nil, "topic", name)
	d.do("DELETE", "/client", nil, nil, "id", name)
}
