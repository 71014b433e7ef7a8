//go:build e2e

package integration_test

import (
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/mqtt"
)

// A node without data takes clients with stored sessions. The others do not need it, and it gets
// data when its configuration allows that.
func TestAMachineWithoutDataTakesClients(t *testing.T) {
	t.Parallel()
	secret := cluster.NewSecret()
	a, b, c := trio(t, secret)
	front := newMachine(t, a.address(), secret)
	front.lines = []string{"cluster_data false"}
	front.start()

	front.subscribe("x")
	b.publish()
	p, present := front.ask("x", nil)
	if p, ok := p.(*mqtt.Publish); !present || !ok || string(p.Topic) != "t" {
		t.Errorf("got %+v, want the message that was sent meanwhile", p)
	}
	a.do("POST", "/nodes/rebalance", nil, nil)
	for _, m := range []*machine{a, b, c} {
		a.await(m, func(n *api.Node) bool {
			return n.Copies == 100 && n.Sessions > 30 && n.Moving == 0
		})
	}
	a.await(front, func(n *api.Node) bool { return n.Copies == 0 && n.State == "running" })

	front.stop()
	c.stop() // two of four nodes are left, but most of those with data
	a.ask("y", &mqtt.Publish{PacketID: 1, QoS: 1, Topic: []byte("t")})
	c.start()

	front.lines = nil
	front.start()
	a.await(front, func(n *api.Node) bool { return n.Copies > 0 })
	for _, m := range []*machine{front, a, b, c} {
		m.stop()
	}
}
