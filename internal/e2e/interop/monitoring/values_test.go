//go:build e2e

package monitoring

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const valueFlows = `
[connector.prom]
type = "prometheus"

[flow.rooms]
sql = "SELECT payload.room AS room, payload.temp AS temp FROM 'rooms/#'"

[[flow.rooms.action]]
connector = "prom"
metric = "room_celsius"
value = "${temp}"
labels = {room = "${room}"}
stale_after = "5s"
`

// startWithFlows starts a broker, and a Prometheus that scrapes the series of its flows.
func startWithFlows(t *testing.T, flows string) (*node, *prometheus) {
	t.Helper()
	adminPort := testenv.FreePort(t)
	c := nodetest.OnPort(t, "allow_anonymous true", "flow_file "+clitest.File(t, flows),
		fmt.Sprintf("admin_listener %d 127.0.0.1", adminPort))
	c.DataDir = c.Dir
	clitest.NewNode(t, c).Start()
	n := &node{t: t, port: fmt.Sprint(c.Port), admin: fmt.Sprint("127.0.0.1:", adminPort)}
	n.key = strings.TrimSpace(run(t, "", "admin", "key", "add", "prometheus", "--scope",
		"payloads:read", "--socket", c.AdminSocket))
	return n, startPrometheus(t, n, "    static_configs:",
		"    metrics_path: /metrics/flows\n    static_configs:")
}

func (n *node) publish(topic, payload string) {
	n.t.Helper()
	publish := exec.Command(testenv.Program(n.t, "mosquitto_pub", "mosquitto-clients"),
		"-h", "127.0.0.1", "-p", n.port, "-q", "1", "-t", topic, "-m", payload)
	if out, err := publish.CombinedOutput(); err != nil {
		n.t.Fatalf("mosquitto_pub: %v\n%s", err, out)
	}
}

func TestPrometheusScrapesAValueUntilItIsStale(t *testing.T) {
	t.Parallel()
	n, p := startWithFlows(t, valueFlows)
	const series = `room_celsius{room="the \"big\"\nhall"} == 21.5`
	var page string
	p.await(series, func() bool {
		n.publish("rooms/1", `{"room": "the \"big\"\nhall", "temp": 21.5}`)
		page = n.get("/metrics/flows")
		return p.finds(series) && strings.Contains(page, "room_celsius")
	})
	check := exec.Command(testenv.Program(t, "promtool", "prometheus"), "check", "metrics")
	check.Stdin = strings.NewReader(page)
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s\n%s", err, out, page)
	}
	p.await("no stale series", func() bool { return !p.finds("room_celsius") })
}

const counterFlows = `
[connector.prom]
type = "prometheus"

[flow.front]
sql = "SELECT payload FROM 'front'"
[[flow.front.action]]
connector = "prom"
metric = "opened_total"
kind = "counter"
value = "${payload}"
stale_after = "3s"

[flow.back]
sql = "SELECT payload FROM 'back'"
[[flow.back.action]]
connector = "prom"
metric = "opened_total"
kind = "counter"
value = "${payload}"
stale_after = "12s"
`

func TestPrometheusComputesTheIncreaseOfRareAndSharedCounters(t *testing.T) {
	t.Parallel()
	n, p := startWithFlows(t, counterFlows)
	p.await("the broker", func() bool { return p.finds("up == 1") })
	// This is increase() without its extrapolation.
	const growth = "max_over_time(opened_total[5m]) - min_over_time(opened_total[5m])"
	n.publish("front", "1")
	p.await("the first event", func() bool { return p.finds("increase(opened_total[5m]) >= 1") })
	n.publish("back", "100")
	p.await("no stale series", func() bool {
		return p.finds(growth+" == 101") && !p.finds("opened_total")
	})
	n.publish("front", "1")
	p.await("the last event", func() bool { return p.finds(growth + " == 102") })
	if p.finds("resets(opened_total[5m]) > 0") {
		t.Error("the counter has fallen, so increase() counts its rest again")
	}
}
