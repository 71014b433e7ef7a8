//go:build e2e

package cluster_test

import (
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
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

func TestANodeIsNotDrainedWhileItProxiesClients(t *testing.T) {
	a := newMachine(t, "", "")
	b := newMachine(t, a.address(), "")
	b.more = []string{"cluster_data false"}
	a.start()
	b.start()
	b.connect("first") // a drain begins with one of them
	b.connect("second")
	id := a.await(b, func(n *api.Node) bool { return n.State == "running" })
	a.do("POST", "/nodes/"+id+"/drain", map[string]any{"seconds": 3600}, nil)
	a.await(b, func(n *api.Node) bool { return n.State == "draining" && n.Clients == 1 })
}
