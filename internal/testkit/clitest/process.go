// Package clitest helps to test the command unio. It runs the command as a process of its own, or
// inside the test's process. A package that starts processes has a TestMain that calls [Main].
package clitest

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// Deadline is how long a test waits for something.
const Deadline = testenv.Patience

// Process is a running command. Tests can read its standard error.
type Process struct {
	*testenv.Process
	t *testing.T
}

// Run starts the command. If it still runs at the end of the test, it is killed.
func Run(t *testing.T, args ...string) *Process {
	t.Helper()
	return RunTo(t, nil, args...)
}

// RunTo is like [Run], but writes the command's standard output to w.
func RunTo(t *testing.T, w io.Writer, args ...string) *Process {
	t.Helper()
	cmd := exec.Command(Binary, args...)
	cmd.Stdout = w
	return Launch(t, cmd)
}

// Launch is like [Run], but for any program.
func Launch(t *testing.T, cmd *exec.Cmd) *Process {
	t.Helper()
	isolate(t, cmd)
	return &Process{Process: testenv.Start(t, cmd), t: t}
}

// File writes a configuration and returns its path. Every user may read it, because a broker that
// root starts becomes another user.
func File(t *testing.T, lines ...string) string {
	t.Helper()
	dir := t.TempDir()
	path := filepath.Join(dir, "unio.conf")
	err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
	if err == nil {
		err = os.Chmod(filepath.Dir(dir), 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Dial connects a client to a port of this machine. The client has sent nothing yet.
func Dial(t *testing.T, port int, v mqtt.Version) *servertest.Client {
	t.Helper()
	return servertest.Dial(t, servertest.Addr(fmt.Sprint("127.0.0.1:", port)), v)
}

// Terminate ends the process with SIGTERM, as an operator does. The test fails unless the exit
// status is 0.
func (p *Process) Terminate() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	if status := p.Status(); status != exit.OK {
		p.t.Errorf("status %d\n%s", status, p.Text())
	}
}
