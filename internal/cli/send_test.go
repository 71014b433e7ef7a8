//go:build linux

package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// sender returns a function that runs "unio signal" and returns its exit status and output. The
// program has a name of its own, so that it finds no brokers of other tests.
func sender(t *testing.T) (program string, run func(args ...string) (int, string)) {
	t.Helper()
	dir, err := os.MkdirTemp(filepath.Dir(clitest.Binary), "") // a hard link needs its file system
	if err != nil {
		t.Fatal(err)
	}
	program = filepath.Join(dir, fmt.Sprint("unio", os.Getpid()))
	if err := os.Link(clitest.Binary, program); err != nil {
		t.Fatal(err)
	}
	return program, func(args ...string) (int, string) {
		cmd := testenv.Command(t, program, append([]string{"signal"}, args...)...)
		out, _ := cmd.CombinedOutput() // the exit status has the error
		return cmd.ProcessState.ExitCode(), string(out)
	}
}

func TestSignalTellsTheBrokerWhatToDo(t *testing.T) {
	t.Parallel()
	program, run := sender(t)
	dir := openFolder(t)
	start := func(name string) (*clitest.Process, string) {
		conf := filepath.Join(dir, name+".conf")
		write(t, conf, "user root", "listener 0 "+filepath.Join(dir, name+".sock"),
			"allow_anonymous true",
			"pid_file "+filepath.Join(dir, name+".pid"), "log_dest stderr")
		p := clitest.Launch(t, exec.Command(program, "-c", conf))
		p.Await("running$")
		return p, conf
	}
	expect := func(status int, text string, args ...string) {
		t.Helper()
		got, out := run(args...)
		if got != status || !strings.Contains(out, text) || text == "" && out != "" {
			t.Errorf("%q: status %d, want %d, and %q, want %q", args, got, status, out, text)
		}
	}
	expect(exit.Failure, "no broker is running", "config-reload")
	expect(exit.Invalid, "expected an argument SIGNAL")
	expect(exit.Invalid, `unknown argument "twice"`, "config-reload", "twice")
	expect(exit.Invalid, `"x" for "-p, --pid" flag: must be an integer`, "-p", "x", "config-reload")
	one, conf := start("one")
	expect(exit.OK, "", "config-reload")
	one.Await("Reloading config")
	expect(exit.OK, "", "log-rotate")
	two, _ := start("two")
	pid := strconv.Itoa(two.Cmd.Process.Pid)
	expect(exit.Invalid, "choose one with -p PID, or all with -a", "shutdown")
	expect(exit.Invalid, `expected config-reload, log-rotate, shutdown or tree-print, not "stop"`,
		"-a", "stop")
	expect(exit.OK, "", "-p", pid, "config-reload")
	two.Await("Reloading config")
	expect(exit.OK, "", "-c", conf, "shutdown")
	if status := one.Status(); status != exit.OK {
		t.Errorf("status %d", status)
	}
	expect(exit.Failure, "is not running: there is no pid_file", "-c", conf, "shutdown")
	write(t, filepath.Join(dir, "one.pid"), strconv.Itoa(os.Getpid()))
	expect(exit.Failure, fmt.Sprintf("process %d, which", os.Getpid()), "-c", conf, "shutdown")
	expect(exit.OK, "", "-a", "shutdown")
	if status := two.Status(); status != exit.OK {
		t.Errorf("status %d", status)
	}
	expect(exit.Failure, "there is no process "+pid, "-p", pid, "shutdown")
	expect(exit.Failure, "has no pid_file", "-c",
		clitest.File(t, fmt.Sprint("listener ", testenv.FreePort(t))), "shutdown")
}
