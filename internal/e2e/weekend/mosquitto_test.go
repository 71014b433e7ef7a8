//go:build e2e

package weekend

import (
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestABridgeFromTheGuideCarriesAWeekendToMosquitto(t *testing.T) {
	t.Parallel()
	hub := start(t, testenv.Program(t, "mosquitto", "mosquitto"), "max_queued_messages 0")
	// Mosquitto grants a window of 20, with which a round trip of 200 ms would take 35 minutes.
	playWeekend(t, hub, 20*time.Millisecond)
}
