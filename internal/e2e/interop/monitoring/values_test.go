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

func TestPrometheusScrapesAValueUntilItIsStale(t *testing.T) {
	t.Parallel()
	adminPort := testenv.FreePort(t)
	c := nodetest.OnPort(t, "allow_anonymous true", "flow_file "+clitest.File(t, valueFlows),
		fmt.Sprintf("admin_listener %d 127.0.0.1", adminPort))
	c.DataDir = c.Dir
	clitest.NewNode(t, c).Start()
	n := &node{t: t, port: fmt.Sprint(c.Port), admin: fmt.Sprint("127.0.0.1:", adminPort)}
	n.key = strings.TrimSpace(run(t, "", "admin", "key", "add", "prometheus", "--scope",
		"payloads:read", "--socket", c.AdminSocket))
	p := startPrometheus(t, n, "    static_configs:",
		"    metrics_path: /metrics/flows\n    static_configs:")

	const series = `room_celsius{room="the \"big\"\nhall"} == 21.5`
	mosquittoPub := testenv.Program(t, "mosquitto_pub", "mosquitto-clients")
	var page string
	p.await(series, func() bool {
		publish := exec.Command(mosquittoPub, "-h", "127.0.0.1", "-p", n.port, "-q", "1",
			"-t", "rooms/1", "-m", `{"room": "the \"big\"\nhall", "temp": 21.5}`)
		if out, err := publish.CombinedOutput(); err != nil {
			t.Fatalf("mosquitto_pub: %v\n%s", err, out)
		}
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
