//go:build e2e

package integration_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// One node is away while an operator makes a user, rules and a bridge with a secret.
func TestAllNodesHaveWhatTheConsoleHasMade(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, "flow_allow_hosts 127.0.0.1")
	c.stop()
	for path, body := range map[string]any{
		"/users": map[string]string{
			"file": access.ConsoleFile, "name": "eve", "password": "sesame",
		},
		"/rules/console": api.ConsoleRules{Text: "deny write topic=secret\ndefault allow"},
		"/bridges/far": bridge.Definition{Topics: []string{"a out 1"}, Options: map[string]string{
			"address": "127.0.0.1:1", "remote_username": "ann", "remote_password": "t0ps3cr3t",
		}},
	} {
		testenv.Eventually(t, func() error { return a.try("PUT", path, body, nil) })
	}
	c.start()
	for _, m := range []*machine{a, b, c} {
		m.lets("eve", "sesame", mqtt.Success)
		m.lets("eve", "wrong", mqtt.NotAuthorized)
		testenv.Until(t, "each node has the rules, and the key of the bridge", func() bool {
			var r bridge.Report
			return m.guest("c").Publish("secret", "", 1) == mqtt.NotAuthorized &&
				m.try("POST", "/bridges/far/test", nil, &r) == nil &&
				strings.Contains(r.Steps, "connection refused")
		})
	}
}
