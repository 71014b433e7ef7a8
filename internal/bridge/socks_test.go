//go:build e2e

package bridge_test

import (
	"io"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/testkit/servers"
)

func TestMessagesCrossASOCKSProxy(t *testing.T) {
	t.Parallel()
	proxy := servers.SOCKS(t)
	a, b := begin(t), begin(t)
	x := to(b, "x", 4, config.BridgeTopic{Pattern: "t", Out: true, QoS: 1})
	x.Proxy, x.ProxyPassword = "socks5://mqtt@"+proxy, servers.Password
	a.configure(x)
	a.publish("t", "out", 1)
	b.expect("t out")
	x.ProxyPassword = "wrong"
	if err := bridge.Test(t.Context(), &x, io.Discard); err == nil {
		t.Error("the bridge connects with a wrong password for the proxy")
	}
}
