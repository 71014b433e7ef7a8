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
	a.do("POST", "/nodes/rebalance", nil, nil)
	for _, m := range []*machine{a, b, c} {
		b.await(m, func(n *api.Node) bool {
			return n.Moving == 0 && n.Copies == 100 && n.Sessions >= 33 && n.Sessions <= 34
		})
	}
	for _, m := range []*machine{a, b, c} {
		m.stop()
	}
}
