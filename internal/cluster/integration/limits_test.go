//go:build e2e

package integration_test

import (
	"fmt"
	"path/filepath"
	"strings"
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

func TestNodesKeepTheLimitsOfATenantTogether(t *testing.T) {
	t.Parallel()
	for _, cache := range []string{"64000000", "0"} {
		t.Run("cache "+cache, func(t *testing.T) {
			t.Parallel()
			lines := append([]string{"cluster_retained_cache " + cache}, withTenants...)
			a, b, c := three(t, lines...)
			a.addTenant("acme", "limit per=tenant retained=20 stored=10k")
			pub := a.member("acme", mqtt.Connect{ClientID: "pub"})
			var burst []mqtt.Packet
			for i := range map[string]int{"0": 20, "64000000": 30}[cache] {
				p := toRetain(fmt.Sprintf("%02d", i), 100-prefixSize-2)
				p.PacketID, burst = uint16(100+i), append(burst, p)
			}
			pub.Send(burst...)
			for i := range burst {
				if code := servertest.Expect[*mqtt.Ack](pub).Reason; code.Failed() != (i >= 20) {
					t.Fatalf("message %d of a burst: %v", i, code)
				}
			}
			refuses := func(m *machine) {
				t.Helper()
				other := m.member("acme", mqtt.Connect{ClientID: "other"})
				testenv.Until(t, "a node refuses", func() bool {
					defer retains(t, other, "new", 0, true)
					return other.PublishPacket(*toRetain("new", 1)) == mqtt.QuotaExceeded
				})
				for i := range 20 {
					retains(t, other, fmt.Sprintf("%02d", i), 100-prefixSize-2, true)
				}
			}
			refuses(b)
			awaitStored(t, "acme", 2000, a, b, c)

			for i := range 8 {
				a.offline("acme", fmt.Sprint("stored", i))
			}
			payload := strings.Repeat("x", 1000-prefixSize-1)
			testenv.Until(t, "a message is accepted",
				func() bool { return !pub.Publish("q", payload, 1).Failed() })
			// A message that is acknowledged is in all its queues.
			const stored = 2000 + 8*(1000+filterSize)
			awaitStored(t, "acme", stored, a, b, c)
			c.stop()
			awaitStored(t, "acme", stored, a, b)
			refuses(a)
			pub = b.member("acme", mqtt.Connect{ClientID: "late"})
			later := strings.ToUpper(payload)
			testenv.Until(t, "a message is refused",
				func() bool { return pub.Publish("q", later, 1) == mqtt.QuotaExceeded })
			for i := range 8 {
				sub := a.member("acme", mqtt.Connect{ClientID: fmt.Sprint("stored", i)})
				if got := string(sub.Message().Payload); got != payload {
					t.Errorf("session %d begins with another message: %.10s", i, got)
				}
			}
		})
	}
}

func TestNodesDropNothingThatStoredHasAccepted(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, withTenants...)
	a.addTenant("acme", "limit per=tenant stored=10k")
	for i := range 4 {
		b.offline("acme", fmt.Sprint("stored", i))
	}
	pub, accepted := a.member("acme", mqtt.Connect{ClientID: "pub"}), int64(0)
	for pub.Publish("q", strings.Repeat("x", 1000-prefixSize-1), 1) != mqtt.QuotaExceeded {
		accepted++
		if accepted == 100 { // far beyond the limit, and below max_queued_messages
			break
		}
	}
	awaitStored(t, "acme", 4*(1000*accepted+filterSize), a, b, c)
}

func TestNodesCountTheConnectionsOfATenant(t *testing.T) {
	t.Parallel()
	a, b, _ := three(t, withTenants...)
	a.addTenant("acme", "limit per=tenant connections=1")
	a.member("acme", mqtt.Connect{ClientID: "first"})
	testenv.Until(t, "another node refuses", func() bool {
		conn, ack := servertest.Connect(t, servertest.Addr(filepath.Join(b.dir, "tenants")),
			mqtt.Connect{
				Version: mqtt.V5, ClientID: "second", CleanStart: true, Username: "ann@acme",
				HasUsername: true, Password: []byte("secret"), HasPassword: true,
			})
		_ = conn.TrySend(&mqtt.Disconnect{})
		_, _ = conn.TryReceive() // the end, after which it does not count
		return ack.Reason == mqtt.QuotaExceeded
	})
}
