//go:build e2e

package integration_test

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// visit connects a client, and returns the answer. Before MQTT 5.0 its session is stored.
func (m *machine) visit(
	id string, v mqtt.Version, expiry uint32,
) (*servertest.Client, mqtt.Connack) {
	m.t.Helper()
	p := mqtt.Connect{Version: v, ClientID: id, CleanStart: v == mqtt.V5 && expiry == 0}
	if expiry > 0 {
		p.Properties.SetSessionExpiry(expiry)
	}
	return servertest.Connect(m.t, m.Addrs()[0], p)
}

// A client that connects to the wrong node is told where its session is. If it comes back, it is
// served. The same is true for one whose node is drained.
func TestAClientIsSentToItsSession(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "", "")
	b, c := newMachine(t, a.address(), ""), newMachine(t, a.address(), "")
	all := map[string]*machine{"a.example:1883": a, "b.example:1883": b, "c.example:1883": c}
	for name, m := range all {
		m.more = []string{"server_reference " + name}
	}
	for _, m := range []*machine{a, b, c} {
		m.start()
		defer m.stop()
	}
	for _, m := range []*machine{b, c} {
		a.await(m, hasAll)
	}

	var id string
	var home *machine
	n := 0 // most sessions are at a, and b knows its address soon
	testenv.Until(t, "a client is sent to another machine", func() bool {
		n++
		id = fmt.Sprint("client", n)
		conn, ack := b.visit(id, mqtt.V5, 3600)
		_ = conn.Close()
		if ack.Reason == mqtt.UseAnotherServer {
			home = all[string(ack.Properties.ServerReference)]
		}
		return home != nil
	})
	if home == b {
		t.Fatal("the client is sent to the same machine")
	}
	for _, m := range []*machine{home, b} { // it is served at its second attempt, also by b
		for _, v := range []mqtt.Version{mqtt.V5, mqtt.V311} {
			var ack mqtt.Connack
			for range 10 { // the session may move
				var conn *servertest.Client
				conn, ack = m.visit(id, v, 3600*uint32(v/mqtt.V5))
				_ = conn.Close()
				if ack.Reason != mqtt.UseAnotherServer {
					break
				}
			}
			if ack.Reason != mqtt.Success {
				t.Errorf("a client of version %d that comes back gets %v", v, ack.Reason)
			}
		}
	}

	number := b.await(home, hasAll)
	drain := func() {
		b.do("POST", "/nodes/"+number+"/drain", map[string]any{"seconds": 0}, nil)
	}
	// every node serves such a client
	guest := func(wanted func(*mqtt.Connack) bool) (conn *servertest.Client) {
		testenv.Eventually(t, func() error {
			var ack mqtt.Connack
			conn, ack = home.visit("guest", mqtt.V5, 0)
			if !wanted(&ack) {
				_ = conn.Close()
				return fmt.Errorf("the machine answers %v", ack.Reason)
			}
			return nil
		})
		return conn
	}
	elsewhere := func(p *mqtt.Properties) bool {
		m := all[string(p.ServerReference)]
		return m != nil && m != home
	}
	drain()
	_ = guest(func(ack *mqtt.Connack) bool {
		return ack.Reason == mqtt.ServerMoved && elsewhere(&ack.Properties)
	}).Close()
	b.do("POST", "/nodes/"+number+"/resume", nil, nil)
	there := guest(func(ack *mqtt.Connack) bool { return ack.Reason == mqtt.Success })
	defer there.Close()
	drain()
	d, ok := there.Receive().(*mqtt.Disconnect)
	if !ok || d.Reason != mqtt.ServerMoved || !elsewhere(&d.Properties) {
		t.Errorf("the client of a drained machine gets %+v", d)
	}
}
