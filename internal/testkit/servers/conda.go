//go:build e2e

package servers

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// Conda is the folder of an environment with servers of conda-forge, as `make sinks` creates it.
type Conda string

func (c Conda) program(t testing.TB, name string) string {
	t.Helper()
	path := filepath.Join(string(c), "bin", name)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v: make sinks installs it", err)
	}
	return path
}

// MySQL is SecureMariaDB for MySQL.
func (c Conda) MySQL(t testing.TB, pem string) string {
	t.Helper()
	server, dir := c.program(t, "mysqld"), folder(t)
	run(t, dir, server, "--no-defaults", "--initialize-insecure", "--datadir="+dir+"/data")
	return startMySQL(t, server, dir, freePort(t), pem, "--mysqlx=OFF")
}

// MinIO starts a MinIO with the key mqtt and a bucket. It returns HOST:PORT, and the folder of the
// bucket. The secret is Password twice, because it needs 8 characters.
func (c Conda) MinIO(t testing.TB, bucket string) (address, objects string) {
	t.Helper()
	dir, port := folder(t), freePort(t)
	address = net.JoinHostPort(host, port)
	run(t, dir, "mkdir", "-p", "data/"+bucket)
	start(t, dir, port, os.Kill, "env", "MINIO_ROOT_USER=mqtt", "MINIO_BROWSER=off",
		"MINIO_ROOT_PASSWORD="+Password+Password, "MINIO_UPDATE=off", "MINIO_CI_CD=on",
		c.program(t, "minio"), "server", "--address", address, "data")
	awaitOK(t, address+"/minio/health/cluster")
	return address, filepath.Join(dir, "data", bucket)
}

// OpenSearch starts an OpenSearch without users, and returns HOST:PORT.
func (c Conda) OpenSearch(t testing.TB) string {
	t.Helper()
	c.program(t, "opensearch")
	dir, port := folder(t), freePort(t)
	// it writes into its own folder
	run(t, dir, "cp", "-r", filepath.Join(string(c), "libexec", "opensearch"), "home")
	run(t, dir, "mkdir", "-p", "home/plugins")
	start(t, dir, port, os.Kill, "env", "OPENSEARCH_JAVA_HOME="+string(c)+"/lib/jvm",
		"OPENSEARCH_TMPDIR="+dir, "OPENSEARCH_JAVA_OPTS=-Xms512m -Xmx512m -XX:TieredStopAtLevel=1",
		"home/bin/opensearch", "-Ediscovery.type=single-node", "-Enetwork.host="+host,
		"-Ehttp.port="+port, "-Etransport.port="+freePort(t),
		"-Ecluster.routing.allocation.disk.threshold_enabled=false")
	address := net.JoinHostPort(host, port)
	awaitOK(t, address+"/_cluster/health?wait_for_status=yellow")
	return address
}

func awaitOK(t testing.TB, page string) {
	t.Helper()
	testenv.Until(t, page, func() bool {
		res, err := http.Get("http://" + page)
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	})
}
