//go:build e2e

package interop

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMQTTJSScenariosSucceed(t *testing.T) {
	t.Parallel()
	testenv.NPM(t, "js")
	scenarios := map[string]string{ // by scenario: the protocol versions that support it
		"qos":        "345",
		"flood":      "345",
		"retained":   "345",
		"will":       "345",
		"session":    "345",
		"shared":     "45",
		"properties": "5",
	}
	for scenario, versions := range scenarios {
		for version := range strings.SplitSeq(versions, "") {
			t.Run(scenario+"/v"+version, func(t *testing.T) {
				t.Parallel()
				p := start(t, "node", "js/scenarios.mjs", scenario, "mqtt://"+brokerAddr, version,
					unique(scenario))
				p.await("ok")
				p.wait()
			})
		}
	}
}
