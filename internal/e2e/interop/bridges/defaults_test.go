//go:build e2e && unix

package bridges

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// without starts the broker again, without a line of its configuration.
func (n *node) without(line string) {
	n.t.Helper()
	n.Lines = slices.DeleteFunc(n.Lines, func(l string) bool { return l == line })
	n.crash()
}

func TestMoreWaitsForABridgeThanForAClient(t *testing.T) {
	t.Parallel()
	const count = 1100
	b := begin(t, mosquitto)
	w := newWire(t, b)
	w.Cut(true)
	a := begin(t, unio, section(w.Port(), "topic out/# out 1")...)
	a.without("max_queued_messages 0")
	near, far := a.join("none", 0), b.join("out/#", 1)
	for n := range count {
		near.publish("out/x", fmt.Sprint(n), 1)
	}
	a.crash()
	w.Cut(false)
	for n := range count {
		far.expect(fmt.Sprint("out/x ", n))
	}
}

// Before 5.0 Mosquitto acknowledges what exceeds its limit, and discards it.
func TestMosquittoWithASmallWindowGetsAllMessages(t *testing.T) {
	t.Parallel()
	const count = 60
	b := begin(t, mosquitto, "max_inflight_messages 1")
	w := newWire(t, b)
	w.Cut(true)
	a := begin(t, unio, section(w.Port(), "topic out/# out 2")...)
	near, far := a.join("none", 0), b.join("out/#", 1)
	for n := range count {
		near.publish("out/x", fmt.Sprint(n), byte(min(n%3+1, 2)))
	}
	w.Cut(false)
	for n := range count {
		far.expect(fmt.Sprint("out/x ", n))
	}
}

// Mosquitto refuses it with a reason code that PUBACK and PUBREC must not have.
func TestAMessageThatIsTooLargeForMosquittoHoldsNoOthers(t *testing.T) {
	t.Parallel()
	b := begin(t, mosquitto, "message_size_limit 5")
	a := begin(t, unio, section(b.Port, "bridge_protocol_version mqttv50", "topic out/# out 2",
		"topic $share/sites/jobs/# in 1")...)
	near, far := a.join("jobs/#", 1), b.join("out/#", 2)
	a.awaitBridge()
	for qos := byte(1); qos <= 2; qos++ {
		near.publish("out/x", "too large", qos)
		near.publish("out/x", "small", qos)
		far.expect("out/x small")
	}
	far.publish("jobs/1", "x", 1)
	near.expect("jobs/1 x")
}

func TestBridgesAreListedWithoutPersistence(t *testing.T) {
	t.Parallel()
	b, socket := begin(t, mosquitto), filepath.Join(t.TempDir(), "a")
	a := begin(t, unio, append([]string{"admin_listener off", "admin_listener 0 " + socket},
		section(b.Port, "topic out/# out 1")...)...)
	a.DataDir, a.Lines = "", append(a.Lines, "persistence_location DIR/")
	a.crash()
	for _, flags := range [][]string{{"-c", a.File()}, {"--socket", socket}} {
		testenv.Eventually(t, func() error {
			list := exec.Command(pathOf(t, unio), append([]string{"bridge", "list"}, flags...)...)
			if out, err := list.CombinedOutput(); !strings.Contains(string(out), " connected ") {
				return fmt.Errorf("%s (%w)", out, err)
			}
			return nil
		})
	}
}
