//go:build unix

package cli_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func rewrite(t *testing.T, path string, lines ...string) {
	t.Helper()
	servertest.Write(t, path, strings.Join(lines, "\n")+"\n")
}

func TestSIGHUPReloadsOrKeepsWhatWasInForce(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort(t)
	listener := fmt.Sprintf("listener %d 127.0.0.1", port)
	path := clitest.File(t, listener, "user root")
	p := clitest.Run(t, "-c", path)
	p.Await("running$")
	hello := &mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "x"}
	exchange(t, clitest.Dial(t, port, mqtt.V311), hello, "20020005")

	rewrite(t, path, listener, "allow_anonymous true", "max_qos 7", "nonsense")
	p.Signal(syscall.SIGHUP)
	p.Await(`^\d+: Reloading config\.$`)
	p.Await(`: Error: ` + path + `:3: max_qos: expected 0 to 2, not 7$`)
	p.Await(`: Error: ` + path + `:4: expected an option, not "nonsense"$`)
	p.Await(`: Error: The configuration was not reloaded`)
	exchange(t, clitest.Dial(t, port, mqtt.V311), hello, "20020005")

	rewrite(t, path, listener, "allow_anonymous true", "log_type all",
		"password_file /nowhere/passwd")
	p.Signal(syscall.SIGHUP)
	p.Await(path + `:4: password_file: the password file cannot be read`)
	exchange(t, clitest.Dial(t, port, mqtt.V311), hello, "20020005")

	rewrite(t, path, listener, "allow_anonymous true", "log_timestamp_format now", "user root",
		"listener 1 127.0.0.1")
	p.Signal(syscall.SIGHUP)
	p.Await(`Warning: listener 127\.0\.0\.1:1 is new and is not opened; this needs a restart$`)
	p.Signal(syscall.SIGUSR1)
	p.Await(`^now: All stored data was synced to disk`)
	conn := clitest.Dial(t, port, mqtt.V311)
	exchange(t, conn, hello, "20020000")

	rewrite(t, path, listener, "allow_anonymous false")
	p.Signal(syscall.SIGHUP)
	if _, err := conn.TryReceive(); err != io.EOF {
		t.Errorf("an anonymous client is still there: %v", err)
	}
	p.Await(`Client x \S+ disconnected: not authorised\. Cause: its credentials are no longer valid\.$`)
	p.Terminate()
}

func TestSIGRTMINRotatesTheLogAndDoesNotEndIt(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "log")
	p := clitest.Run(t, "-c", clitest.File(t,
		fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)), "log_dest file "+log,
		"log_dest stderr", "user root"))
	p.Await("running$")
	if err := os.Rename(log, log+".1"); err != nil {
		t.Fatal(err)
	}
	const sigRTMin = 34
	p.Signal(syscall.Signal(sigRTMin)) // a Go program cannot receive SIGRTMIN, and must ignore it
	p.Signal(syscall.Signal(sigRTMin + 1))
	awaitRotation(t, p, log)
	p.Terminate()
	text, err := os.ReadFile(log)
	if err != nil || !strings.Contains(string(text), "terminating") {
		t.Errorf("the new file has %q, %v", text, err)
	}
}

// awaitRotation waits until the broker has created a file again, and writes to the new one.
func awaitRotation(t *testing.T, p *clitest.Process, path string) {
	t.Helper()
	testenv.Eventually(t, func() error {
		_, err := os.Stat(path)
		return err
	})
	p.Signal(syscall.SIGUSR1) // the broker handles one signal after the other
	p.Await("All stored data was synced to disk")
}

func TestSIGUSR2PrintsTheSubscriptions(t *testing.T) {
	t.Parallel()
	var out testenv.Buffer
	port := testenv.FreePort(t)
	p := clitest.RunTo(t, &out, "-p", fmt.Sprint(port))
	p.Await("running$")
	conn := clitest.Dial(t, port, mqtt.V311)
	exchange(t, conn, &mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "x"},
		"20020000")
	exchange(t, conn, &mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "a/#", Options: 1}},
	}, "9003000101")
	p.Signal(syscall.SIGUSR2)
	testenv.Eventually(t, func() error {
		if text := out.String(); !strings.Contains(text, "        a\n          # (x, 1)\n") {
			return fmt.Errorf("got %q", text)
		}
		return nil
	})
	p.Terminate()
}

func TestAReloadWithoutAFileChangesNothing(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort(t)
	p := clitest.Run(t, "-v", "-p", fmt.Sprint(port))
	p.Await("running$")
	p.Signal(syscall.SIGHUP)
	p.Await("Reloading config")
	conn := clitest.Dial(t, port, mqtt.V311)
	exchange(t, conn, &mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "x"},
		"20020000")
	p.Await("Sending CONNACK to x")
	if strings.Contains(p.Text(), "Warning: listener") || strings.Contains(p.Text(), "Error") {
		t.Errorf("got\n%s", p.Text())
	}
	p.Terminate()
}

func TestTheAuditLogIsRotatedAndBelongsToTheUser(t *testing.T) {
	t.Parallel()
	dir := openFolder(t) // other users may not enter t.TempDir
	chmod(t, dir, 0o777) // the broker creates a file there after it has changed its user
	trail, port := filepath.Join(dir, "audit"), testenv.FreePort(t)
	p := clitest.Run(t, "-c", clitest.File(t, fmt.Sprintf("listener %d 127.0.0.1", port),
		"audit_log "+trail, "user nobody"))
	p.Await("running$")
	refused := &mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "x"}
	exchange(t, clitest.Dial(t, port, mqtt.V311), refused, "20020005")
	if err := os.Rename(trail, trail+".1"); err != nil {
		t.Fatal(err)
	}
	const rotate = 35 // SIGRTMIN+1
	p.Signal(syscall.Signal(rotate))
	awaitRotation(t, p, trail)
	exchange(t, clitest.Dial(t, port, mqtt.V311), refused, "20020005")
	p.Terminate()
	for _, path := range []string{trail + ".1", trail} {
		text, err := os.ReadFile(path)
		if err != nil || strings.Count(string(text), "\n") != 1 ||
			!strings.Contains(string(text), `"event":"login_failed","client":"x"`) {
			t.Errorf("%s has %q, %v", path, text, err)
		}
		if os.Geteuid() != 0 {
			continue
		}
		info, err := os.Stat(path)
		if err != nil || info.Sys().(*syscall.Stat_t).Uid == 0 {
			t.Errorf("%s is root's, %v", path, err)
		}
	}
}
