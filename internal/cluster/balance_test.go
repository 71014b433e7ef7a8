//go:build e2e

package cluster_test

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// After a machine has come, each one gets as many sessions. This takes some time, or begins at
// once.
func TestSessionsAreBalancedAtOnce(t *testing.T) {
	t.Parallel()
	a, b, c := trio(t, "")
	balance(a, b, c)
	for _, m := range []*machine{a, b, c} {
		m.stop()
	}
}

func balance(a, b, c *machine) {
	a.do("POST", "/nodes/rebalance", nil, nil)
	for _, m := range []*machine{a, b, c} {
		b.await(m, func(n *api.Node) bool {
			return n.Moving == 0 && n.Copies == 100 && n.Sessions >= 33 && n.Sessions <= 34
		})
	}
}

func TestADrainKeepsTheClientsOfOtherNodesConnected(t *testing.T) {
	a, b, c := trio(t, "") // not in parallel: a move that takes a second disconnects
	balance(a, b, c)
	conns := make([]*servertest.Client, 12)
	for i := range conns {
		conns[i], _ = a.connect(fmt.Sprint("device", i))
	}
	a.do("POST", "/nodes/"+a.await(c, hasAll)+"/drain", map[string]any{"seconds": 0}, nil)
	a.await(c, func(n *api.Node) bool { return n.State == "drained" })
	c.stop()
	for i, conn := range conns {
		conn.Send(new(mqtt.Pingreq))
		if _, ok := conn.Receive().(*mqtt.Pingresp); !ok {
			t.Errorf("client %d is disconnected", i)
		}
	}
}
