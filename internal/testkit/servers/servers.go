//go:build e2e

package servers

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// host is the address that the servers listen on.
const host = "127.0.0.1"

// freePort returns an unused port.
func freePort(t testing.TB) string {
	t.Helper()
	return strconv.Itoa(testenv.FreePort(t))
}

// folder returns a folder for a server's data. The account that runs the server owns it. Its path
// is short, because the path of a socket must be short.
func folder(t testing.TB) string {
	t.Helper()
	dir := testenv.ShortDir(t)
	chown(t, dir)
	return dir
}

// write creates a file for a server.
func write(t testing.TB, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	chown(t, path)
	return path
}

func command(t testing.TB, dir, program string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.WaitDelay = time.Second // a process that it leaves behind may keep its output open
	cmd.Env = append(os.Environ(), "HOME="+dir, "TZ=UTC", "LC_ALL=C")
	asNobody(t, cmd)
	return cmd
}

// run runs a program until it ends. The test fails if the program fails.
func run(t testing.TB, dir, program string, args ...string) {
	t.Helper()
	if err := testenv.Talk(t, command(t, dir, program, args...)).Wait(); err != nil {
		t.Fatal(err)
	}
}

// start starts a server that runs until the test ends. It returns when the server accepts
// connections.
func start(t testing.TB, dir, port string, stop os.Signal, program string, args ...string) {
	t.Helper()
	p := testenv.Talk(t, command(t, dir, program, args...))
	t.Cleanup(func() {
		_ = p.Cmd.Process.Signal(stop) // fails if it has ended already
		if err := p.Wait(); err != nil && stop != os.Kill {
			t.Log(err)
		}
	})
	// On a busy machine RabbitMQ takes more than a minute.
	err := testenv.Poll(5*testenv.Patience, func() error {
		if !p.Running() {
			t.Fatalf("%s has ended: %v\n%s", program, p.Cmd.ProcessState, p.Text())
		}
		c, err := net.Dial("tcp", net.JoinHostPort(host, port))
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", program, err, p.Text())
		}
		return c.Close()
	})
	if err != nil {
		t.Fatal(err)
	}
}

// PostgreSQL starts a PostgreSQL server. It returns the URL for the superuser, without the
// password.
func PostgreSQL(t testing.TB) string {
	t.Helper()
	const folders = "/usr/lib/postgresql/*/bin"
	server, initdb := testenv.Program(t, "postgres", "postgresql", folders),
		testenv.Program(t, "initdb", "postgresql", folders)
	dir, port := folder(t), freePort(t)
	data := filepath.Join(dir, "data")
	run(t, dir, initdb, "-D", data, "-A", "scram-sha-256", "-U", "mqtt", "--pwfile",
		write(t, filepath.Join(dir, "pw"), Password), "-N")
	ready := testenv.Program(t, "pg_isready", "postgresql", folders)
	start(t, dir, port, os.Interrupt, server, "-D", data, "-k", dir, "-h", host, "-p", port, "-F")
	// The server listens before it can answer, so wait until it is ready.
	testenv.Eventually(t, func() error {
		return command(t, dir, ready, "-q", "-h", host, "-p", port).Run()
	})
	return fmt.Sprintf("postgres://mqtt@%s:%s/postgres?sslmode=disable", host, port)
}

// MariaDB starts a MariaDB server with one user and an empty database. It returns the URL for them,
// without the password.
func MariaDB(t testing.TB) string {
	t.Helper()
	return SecureMariaDB(t, "")
}

// SecureMariaDB is MariaDB with TLS, unless pem is empty. pem has a certificate and its key. The
// server shows this certificate, and the user needs one that it has signed.
func SecureMariaDB(t testing.TB, pem string) string {
	t.Helper()
	server, install := testenv.Program(t, "mariadbd", "mariadb-server"),
		testenv.Program(t, "mariadb-install-db", "mariadb-server")
	dir, port := folder(t), freePort(t)
	data := filepath.Join(dir, "data")
	run(t, dir, install, "--no-defaults", "--datadir="+data,
		"--auth-root-authentication-method=normal", "--skip-test-db")
	return startMySQL(t, server, dir, port, pem)
}

// startMySQL starts MySQL or MariaDB, whose data are installed in the folder data.
func startMySQL(t testing.TB, server, dir, port, pem string, more ...string) string {
	t.Helper()
	data := filepath.Join(dir, "data")
	args := []string{
		"--no-defaults", "--datadir=" + data, "--bind-address=" + host, "--port=" + port,
		"--socket=" + filepath.Join(dir, "s"), "--pid-file=" + filepath.Join(dir, "pid"),
		"--skip-name-resolve", "--innodb-flush-log-at-trx-commit=0",
	}
	require := "NONE"
	if pem != "" {
		file := write(t, filepath.Join(dir, "pem"), pem)
		args = append(args, "--ssl-ca="+file, "--ssl-cert="+file, "--ssl-key="+file)
		require = "X509"
	}
	users := write(t, filepath.Join(dir, "users.sql"),
		"CREATE DATABASE mqtt;\nCREATE USER mqtt@'%' IDENTIFIED BY '"+Password+"' REQUIRE "+require+
			";\nGRANT ALL ON *.* TO mqtt@'%' WITH GRANT OPTION;\n")
	args = append(args, more...)
	start(t, dir, port, syscall.SIGTERM, server, append(args, "--init-file="+users)...)
	return fmt.Sprintf("mysql://mqtt@%s:%s/mqtt", host, port)
}

// Redis starts a Redis server that requires Password, and returns its URL.
func Redis(t testing.TB) string {
	t.Helper()
	server := testenv.Program(t, "redis-server", "redis-server")
	dir, port := folder(t), freePort(t)
	start(t, dir, port, syscall.SIGTERM, server, "--bind", host, "--port", port, "--save", "",
		"--dir", dir, "--requirepass", Password)
	return "redis://" + net.JoinHostPort(host, port)
}

// RabbitMQ starts a RabbitMQ server, and returns its URL for the user guest, whose password is
// guest.
func RabbitMQ(t testing.TB) string {
	t.Helper()
	testenv.Program(t, "rabbitmq-server", "rabbitmq-server")
	const server = "/usr/lib/rabbitmq/bin/rabbitmq-server" // the other one passes no signals on
	names := testenv.Program(t, "epmd", "erlang-base")     // tells where the server is; it stays
	dir, port, registry := folder(t), freePort(t), freePort(t)
	for name, v := range map[string]string{
		"ERL_EPMD_PORT": registry, "ERL_EPMD_ADDRESS": host, "RABBITMQ_NODENAME": "unio@localhost",
		"RABBITMQ_NODE_IP_ADDRESS": host, "RABBITMQ_NODE_PORT": port,
		"RABBITMQ_DIST_PORT": freePort(t), "RABBITMQ_MNESIA_BASE": dir, "RABBITMQ_LOG_BASE": dir,
		"RABBITMQ_ENABLED_PLUGINS_FILE": filepath.Join(dir, "plugins"),
		"RABBITMQ_CONF_ENV_FILE":        filepath.Join(dir, "none"),
	} {
		t.Setenv(name, v)
	}
	t.Cleanup(func() { run(t, dir, names, "-port", registry, "-kill") })
	start(t, dir, port, syscall.SIGTERM, server)
	return "amqp://guest@" + net.JoinHostPort(host, port)
}
