//go:build e2e

package interop

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMosquittoClientsAndCurlUseLimitsPresenceAndHTTP(t *testing.T) {
	t.Parallel()
	needMosquitto(t)
	web := fmt.Sprint(testenv.FreePort(t))
	rules := testenv.WriteFile(t, filepath.Join(t.TempDir(), "rules"),
		"default allow\ndeny write topic=other\nlimit messages=100/s")
	port := startSite(t, "allow_anonymous true", "rules_file "+rules,
		"presence true", "message_timestamp true",
		"listener "+web+" 127.0.0.1", "protocol http_api", "http_topics true").port
	subscribe := func(id, filter string) *process {
		p := start(t, "stdbuf", "-oL", "mosquitto_sub", "-h", "127.0.0.1", "-p", port, "-V", "5",
			"-d", "-q", "1", "-i", id, "-t", filter, "-F", "got %p %P")
		p.await("Subscribed")
		return p
	}
	for topic, status := range map[string]string{"own": "204", "other": "403"} {
		start(t, "curl", "-s", "--noproxy", "*", "-w", "%{http_code}\n", "-d", "posted",
			"http://127.0.0.1:"+web+"/topics/"+topic+"?retain=true").await(status)
	}
	watcher := subscribe("watcher", "$SYS/broker/connection/client/device/state")
	device := subscribe("device", "own")
	device.await("got posted timestamp:20")
	watcher.await("got 1 ")

	var lines strings.Builder
	for i := range 200 {
		fmt.Fprintln(&lines, i)
	}
	run(t, lines.String(), "mosquitto_pub", "-h", "127.0.0.1", "-p", port, "-l", "-q", "1",
		"-t", "own")
	for i := range 200 {
		device.await(fmt.Sprintf("got %d ", i))
	}
	device.Kill()
	watcher.await("got 0 ")
}
