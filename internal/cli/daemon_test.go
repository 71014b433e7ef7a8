//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package cli_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestADaemonServesWhenItsStarterEnds(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	pid, log := filepath.Join(dir, "pid"), filepath.Join(dir, "log")
	port := testenv.FreePort(t)
	p := clitest.Run(t, "-d", "-c",
		clitest.File(t, fmt.Sprintf("listener %d 127.0.0.1", port), "allow_anonymous true",
			"user root", "pid_file "+pid, "log_dest file "+log))
	if status := p.Status(); status != exit.OK {
		t.Fatalf("status %d\n%s", status, p.Text())
	}
	text := contentOf(t, pid)
	daemon, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil || daemon == p.Cmd.Process.Pid {
		t.Fatalf("the process id's file: %q", text)
	}
	t.Cleanup(func() { _ = syscall.Kill(daemon, syscall.SIGKILL) })
	conn := clitest.Dial(t, port, mqtt.V311)
	exchange(t, conn, &mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "x"},
		"20020000")
	if err := syscall.Kill(daemon, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.TryReceive(); err == nil || os.IsTimeout(err) {
		t.Error("the client is still connected")
	}
	testenv.Eventually(t, func() error {
		if text := contentOf(t, log); !strings.HasSuffix(text, "terminating\n") {
			return fmt.Errorf("the log has %q", text)
		}
		return nil
	})
}

func TestADaemonThatCannotListenSaysSoToItsStarter(t *testing.T) {
	t.Parallel()
	busy := testenv.Listen(t)
	p := clitest.Run(t, "-d", "-c",
		clitest.File(t, fmt.Sprintf("listener %d 127.0.0.1", busy.Addr().(*net.TCPAddr).Port)))
	if status := p.Status(); status != exit.Failure {
		t.Errorf("status %d", status)
	}
	p.Await("address already in use ")
}
