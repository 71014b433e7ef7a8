//go:build e2e

package cluster_test

import (
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestNodesCountConnectionsTogether(t *testing.T) {
	t.Parallel()
	a, b, _ := three(t)
	rules := api.ConsoleRules{Text: "default allow\nlimit per=user connections=1"}
	testenv.Eventually(t, func() error { return a.try("PUT", "/rules/console", rules, nil) })
	first := a.guest("first")
	answers := func(want mqtt.ReasonCode) func() bool {
		return func() bool {
			conn, ack := servertest.Connect(t, b.Addrs()[0],
				mqtt.Connect{Version: mqtt.V5, ClientID: "second", CleanStart: true})
			_ = conn.Close()
			return ack.Reason == want
		}
	}
	testenv.Until(t, "another node refuses", answers(mqtt.QuotaExceeded))
	_ = first.Close()
	testenv.Until(t, "it accepts again", answers(mqtt.Success))
}
