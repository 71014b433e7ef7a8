//go:build e2e

package servers

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// The servers in this file speak HTTP. Each function returns HOST:PORT.

// InfluxDB starts an InfluxDB 1 that requires a user, and has none yet.
func InfluxDB(t testing.TB) string {
	t.Helper()
	server, dir, port := testenv.Program(t, "influxd", "influxdb"), folder(t), freePort(t)
	start(t, dir, port, os.Kill, server, "-config", write(t, filepath.Join(dir, "conf"),
		fmt.Sprintf(`reporting-enabled = false
reporting-disabled = true
bind-address = "%[1]s:%[2]s"
meta = { dir = "meta" }
data = { dir = "data", wal-dir = "wal" }
http = { bind-address = "%[1]s:%[3]s", auth-enabled = true, log-enabled = false }
`, host, freePort(t), port)))
	return net.JoinHostPort(host, port)
}

// VictoriaMetrics starts a VictoriaMetrics with the user mqtt.
func VictoriaMetrics(t testing.TB) string {
	t.Helper()
	server, port := testenv.Program(t, "victoria-metrics", "victoria-metrics"), freePort(t)
	address := net.JoinHostPort(host, port)
	start(t, folder(t), port, os.Kill, server, "-httpListenAddr", address, "-storageDataPath",
		"data", "-httpAuth.username", "mqtt", "-httpAuth.password", Password)
	return address
}

// ClickHouse starts a ClickHouse with the user mqtt.
func ClickHouse(t testing.TB) string {
	t.Helper()
	server := testenv.Program(t, "clickhouse-server", "clickhouse-server")
	dir, port := folder(t), freePort(t)
	start(t, dir, port, os.Kill, server, "--config-file", write(t, filepath.Join(dir, "config.xml"),
		fmt.Sprintf(`<yandex><listen_host>%s</listen_host><http_port>%s</http_port>
<path>%s/</path><mark_cache_size>1000000</mark_cache_size><logger><level>error</level></logger>
<profiles><default/></profiles><quotas><default/></quotas>
<users><mqtt><password>%s</password><networks><ip>::/0</ip></networks>
<profile>default</profile><quota>default</quota></mqtt></users></yandex>
`, host, port, dir, Password)))
	return net.JoinHostPort(host, port)
}

// SOCKS starts a proxy for SOCKS 5 with the user mqtt.
func SOCKS(t testing.TB) string {
	t.Helper()
	server, port := testenv.Program(t, "microsocks", "microsocks"), freePort(t)
	start(t, folder(t), port, os.Kill, server, "-i", host, "-p", port, "-u", "mqtt", "-P", Password)
	return net.JoinHostPort(host, port)
}
