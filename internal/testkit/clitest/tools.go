package clitest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/cli"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// StartBroker runs a broker until the end of the test, and returns its port.
func StartBroker(t *testing.T) string {
	t.Helper()
	port := strconv.Itoa(testenv.FreePort(t))
	Run(t, "-p", port).Await("running$")
	return port
}

// Unio runs the command in the test's process. The status is -1 if the command does not end.
func Unio(args ...string) (status int, stdout, stderr string) {
	b := inBackground(args)
	select {
	case <-b.finished:
		return b.status, b.out.String(), b.errs.String()
	case <-time.After(longestCommand):
		return -1, b.out.String(), b.errs.String() + "the command does not end\n"
	}
}

// longestCommand is longer than Deadline, because some commands wait while a cluster moves data.
const longestCommand = 3 * Deadline

// ExpectRun runs the command in the test's process, and compares its exit status and output.
func ExpectRun(t *testing.T, wantStatus int, wantOut, wantErr string, args ...string) {
	t.Helper()
	status, out, errs := Unio(args...)
	if status != wantStatus || out != wantOut || errs != wantErr {
		t.Errorf("%q:\nstatus %d, want %d\nstdout %q\n  want %q\nstderr %q\n  want %q",
			args, status, wantStatus, out, wantOut, errs, wantErr)
	}
}

// Background is a command that runs in a goroutine of the test's process.
type Background struct {
	t         *testing.T
	out, errs testenv.Buffer
	status    int // set before finished is closed
	finished  chan struct{}
}

// InBackground starts the command in a goroutine.
func InBackground(t *testing.T, args ...string) *Background {
	b := inBackground(args)
	b.t = t
	return b
}

func inBackground(args []string) *Background {
	b := &Background{finished: make(chan struct{})}
	go func() {
		defer close(b.finished)
		b.status = cli.Main(version, args, &b.out, &b.errs)
	}()
	return b
}

// WaitFor waits until standard output contains a text.
func (b *Background) WaitFor(text string) {
	b.t.Helper()
	b.await(&b.out, text)
}

// WaitForStderr is WaitFor for standard error.
func (b *Background) WaitForStderr(text string) {
	b.t.Helper()
	b.await(&b.errs, text)
}

func (b *Background) await(in fmt.Stringer, text string) {
	b.t.Helper()
	testenv.Eventually(b.t, func() error {
		if !strings.Contains(in.String(), text) {
			return fmt.Errorf("no %q; stdout %q, stderr %q", text, b.out.String(), b.errs.String())
		}
		return nil
	})
}

// Result waits until the command has ended. It leaves out the lines that the flag -d prints.
func (b *Background) Result() (status int, stdout, stderr string) {
	b.t.Helper()
	testenv.Receive(b.t, b.finished)
	var lines []string
	for line := range strings.Lines(b.out.String()) {
		if !strings.HasPrefix(line, "Client ") && !strings.HasPrefix(line, "Subscribed ") {
			lines = append(lines, line)
		}
	}
	return b.status, strings.Join(lines, ""), b.errs.String()
}

// Command prepares a run of the command. If input is not empty, that file is its standard input.
func Command(t *testing.T, input string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := testenv.Command(t, Binary, args...)
	if input != "" {
		f, err := os.Open(input)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		cmd.Stdin = f
	}
	return cmd
}

// Links creates links to the command with the names of Mosquitto's programs, and returns their
// folder.
func Links(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{
		"mosquitto", "mosquitto_pub", "mosquitto_sub", "mosquitto_rr", "mosquitto_ctrl",
		"mosquitto_passwd",
	} {
		if err := os.Symlink(Binary, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// PlainWarning is the warning that unio ctrl prints to standard error before it connects without
// TLS.
const PlainWarning = "Warning: without TLS, others on the network can read all data, including passwords.\n\n"
