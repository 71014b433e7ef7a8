//go:build unix

package cli_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestRootFollowsNoLinkInAnotherUsersFolder(t *testing.T) {
	t.Parallel()
	uid, gid := nobody(t)
	for option, status := range map[string]int{
		"pid_file": exit.Failure, "log_dest file": exit.Invalid, "audit_log": exit.Invalid,
		"--tls-keylog": exit.Failure,
	} {
		t.Run(option, func(t *testing.T) {
			t.Parallel()
			dir, target := openFolder(t), filepath.Join(openFolder(t), "target")
			rewrite(t, target, "precious")
			link := filepath.Join(dir, "link")
			if err := os.Symlink(target, link); err != nil {
				t.Fatal(err)
			}
			chown(t, dir, uid, gid)
			chown(t, link, uid, gid)
			lines := []string{
				"user nobody", fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)),
				"log_dest stderr",
			}
			var args []string
			if strings.HasPrefix(option, "--") {
				args = append(args, option, link)
			} else {
				lines = append(lines, option+" "+link)
			}
			p := clitest.Run(t, append(args, "-c", clitest.File(t, lines...))...)
			if !isRoot() { // only root must not follow links of other users
				p.Await("running$")
				p.Terminate()
				return
			}
			got := p.Status()
			if got != status || !strings.Contains(p.Text(), link+" is a link to "+target) {
				t.Errorf("status %d, want %d, and\n%s", got, status, p.Text())
			}
			if s := statOf(t, target); s.Uid != 0 || contentOf(t, target) != "precious\n" {
				t.Errorf("the file of root has %q and is %d's", contentOf(t, target), s.Uid)
			}
		})
	}
}

// In container images, the log file is often a link to standard output.
func TestALogThatIsALinkToStandardOutputOutlivesRoot(t *testing.T) {
	t.Parallel()
	dir := openFolder(t)
	log := filepath.Join(dir, "unio.log")
	if err := os.Symlink("/dev/stdout", log); err != nil {
		t.Fatal(err)
	}
	conf := filepath.Join(dir, "unio.conf")
	write(t, conf, fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)), "user nobody",
		"log_dest file "+log, "audit_log "+log)
	var out testenv.Buffer
	p := clitest.RunTo(t, &out, "-c", conf)
	await := func(text string) {
		t.Helper()
		testenv.Eventually(t, func() error {
			if !strings.Contains(out.String(), text) {
				return fmt.Errorf("no %q in\n%s\n%s", text, &out, p.Text())
			}
			return nil
		})
	}
	await(" running\n")
	p.Signal(syscall.SIGHUP)
	await("Reloading config")
	await(`"event":"reload"`)
	p.Terminate()
	if text := out.String(); strings.Contains(text, "Error") ||
		strings.Contains(text, "Warning: open") {
		t.Errorf("got\n%s", text)
	}
}

func TestTheFileOfTheProcessIDIsEmptiedWhereItCannotBeRemoved(t *testing.T) {
	t.Parallel()
	uid, _ := nobody(t)
	dir := openFolder(t)
	pid := filepath.Join(dir, "pid")
	p := clitest.Run(t, "-c", clitest.File(t,
		fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)), "user nobody", "pid_file "+pid))
	p.Await("running$")
	if got := contentOf(t, pid); got != fmt.Sprintln(p.Cmd.Process.Pid) {
		t.Errorf("the file has %q", got)
	}
	if isRoot() && int(statOf(t, pid).Uid) != uid {
		t.Errorf("the file is %d's", statOf(t, pid).Uid)
	}
	chmod(t, dir, 0o555)
	p.Terminate()
	if got := contentOf(t, pid); got != "" {
		t.Errorf("the file has %q", got)
	}
}

func TestAStartThatFailsLeavesNoLogOfRoot(t *testing.T) {
	t.Parallel()
	uid, _ := nobody(t)
	dir := openFolder(t)
	log, audit := filepath.Join(dir, "log"), filepath.Join(dir, "audit")
	p := clitest.Run(t, "-c", clitest.File(t, "user nobody",
		"listener 0 "+filepath.Join(dir, "socket"), "log_dest file "+log, "audit_log "+audit,
		"pid_file /nowhere/pid"))
	if status := p.Status(); status != exit.Failure {
		t.Errorf("status %d\n%s", status, p.Text())
	}
	for _, path := range []string{log, audit} {
		if s := statOf(t, path); isRoot() && int(s.Uid) != uid {
			t.Errorf("%s is %d's", path, s.Uid)
		}
	}
}

func TestASecondBrokerThatCannotStartLeavesTheProcessIDOfTheFirst(t *testing.T) {
	t.Parallel()
	pid := filepath.Join(t.TempDir(), "pid")
	conf := clitest.File(t, fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)), "user root",
		"pid_file "+pid)
	p := clitest.Run(t, "-c", conf)
	p.Await("running$")
	if status := clitest.Run(t, "-c", conf).Status(); status != exit.Failure {
		t.Errorf("status %d", status)
	}
	if got := contentOf(t, pid); got != fmt.Sprintln(p.Cmd.Process.Pid) {
		t.Errorf("the file has %q", got)
	}
	p.Terminate()
}

// The second broker can open its listener, and fails only when it opens the store.
func TestASecondBrokerWhoseStoreIsInUseLeavesTheProcessIDOfTheFirst(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	pid := filepath.Join(dir, "pid")
	conf := func() string {
		return clitest.File(t, fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)),
			"user root", "pid_file "+pid,
			"persistence true", "persistence_location "+dir)
	}
	p := clitest.Run(t, "-c", conf())
	p.Await("running$")
	if status := clitest.Run(t, "-c", conf()).Status(); status != exit.Failure {
		t.Errorf("status %d", status)
	}
	if got := contentOf(t, pid); got != fmt.Sprintln(p.Cmd.Process.Pid) {
		t.Errorf("the file has %q", got)
	}
	p.Terminate()
	if _, err := os.Stat(pid); !os.IsNotExist(err) {
		t.Errorf("the file was not removed: %v", err)
	}
}

func TestASecondBrokerLeavesTheSocketOfTheFirst(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(openFolder(t), "socket")
	conf := clitest.File(t, "user root", "listener 0 "+socket)
	p := clitest.Run(t, "-c", conf)
	p.Await("running$")
	second := clitest.Run(t, "-c", conf)
	status := second.Status()
	if status != exit.Failure || !strings.Contains(second.Text(), "another program listens there") {
		t.Errorf("status %d\n%s", status, second.Text())
	}
	c, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatalf("the first broker cannot be reached any more: %v", err)
	}
	_ = c.Close()
	p.Terminate()
}
